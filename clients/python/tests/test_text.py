import pytest

from safefile import Client, Transaction, TreeTransaction


def test_text_is_written_as_utf_8(real: Client, folder: str) -> None:
    # Below 1 MiB in characters, above it in bytes.
    real.write(f"{folder}/a", "ä" * 600_000)
    real.append(f"{folder}/a", "ö")
    real.transaction(Transaction().write(f"{folder}/b", "ü").append(f"{folder}/a", "ß"))
    real.change_tree(TreeTransaction().write(f"{folder}/c", "é"))
    assert [real.read(f"{folder}/{name}")[0].decode() for name in "abc"] == ["ä" * 600_000 + "öß", "ü", "é"]


def test_the_name_of_a_file_is_not_uploaded_as_its_content(real: Client, folder: str) -> None:
    with pytest.raises(TypeError, match="use write for text"):
        real.upload(folder, "video.mp4")  # type: ignore[arg-type]
