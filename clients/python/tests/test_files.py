import errno
import io
import os
import pickle
import zipfile
from collections.abc import Callable
from pathlib import PurePosixPath

import pytest

from safefile import Client, SafefileError, TreeTransaction
from tests.conftest import Replica

LARGE = os.urandom(3 * 1024 * 1024 + 5)


def test_text_and_lines(real: Client, folder: str) -> None:
    path = PurePosixPath(folder, "ü.txt")
    with real.open(path, "w", encoding="utf-16") as draft:
        print("één", "twee", sep="\n", file=draft)
    assert draft.result is not None
    assert draft.result.file.revision == 1
    with real.open(path, "a", encoding="utf-16") as draft:
        draft.write("drie")
    with real.open(path, encoding="utf-16") as file:
        assert list(file) == ["één\n", "twee\n", "drie"]
    with real.open(path, encoding="utf-16", revision=1) as file:
        assert file.read() == "één\ntwee\n"
    with real.open(path) as file, pytest.raises(UnicodeDecodeError):
        file.read()
    assert real.stat(PurePosixPath()).path == ""


@pytest.mark.parametrize("data", [b"", LARGE], ids=len)
def test_reading_seeks_and_stays_with_its_content(real: Client, folder: str, data: bytes) -> None:
    with real.open(folder, "wb") as draft:
        draft.write(data)
    with real.open(folder, "rb") as file:
        assert b"".join(iter(lambda: file.read(100_000), b"")) == data
        real.write(folder, b"replaced")
        for offset, size in [(2_000_000, 10), (262_140, 10), (1_000_000, 1_500_000), (len(data) + 1, 1), (5, -1)]:
            assert file.seek(offset) == offset
            assert file.read(size) == data[offset : None if size < 0 else offset + size]
        assert file.seek(0, io.SEEK_END) == file.size == len(data)


def test_a_file_without_history_that_changes_is_no_mixture(real: Client, replica: Replica, folder: str) -> None:
    (replica.volume / folder).write_bytes(LARGE)
    with real.open(folder, "rb") as file:
        assert file.read(300_000) == LARGE[:300_000]
        (replica.volume / folder).write_bytes(LARGE[1:])
        file.seek(3_000_000)
        with pytest.raises(SafefileError, match="changed by another program"):
            file.read()


@pytest.mark.parametrize("mode", ["w", "wb"])
def test_only_a_clean_close_commits(real: Client, folder: str, mode: str) -> None:
    half = b"half" if "b" in mode else "half"
    real.write(folder, b"whole")

    def in_a_block() -> None:
        with real.open(folder, mode) as file:
            file.write(half)
            file.flush()
            raise KeyError

    def with_finally() -> None:
        file = real.open(folder, mode)
        try:
            file.write(half)
            raise KeyError
        finally:
            file.close()

    with pytest.raises(KeyError):
        in_a_block()
    with pytest.warns(RuntimeWarning, match="during an exception"), pytest.raises(KeyError):
        with_finally()
    with pytest.warns(RuntimeWarning, match="never closed"):
        real.open(folder, mode).write(half)
    assert real.read(folder)[0] == b"whole"
    try:
        raise KeyError
    except KeyError:
        file = real.open(folder, mode)
        file.write(half)
        file.close()
    assert real.read(folder)[0] == b"half"


def test_conditions_hold_at_the_close(real: Client, folder: str) -> None:
    new = real.open(folder, "x")
    real.write(folder, b"rival")
    with pytest.raises(FileExistsError):
        new.close()
    with real.open(folder, "r+") as file:
        assert file.read() == "rival"
    with real.open(folder, "r+b") as draft:
        draft.write(b"R")
        draft.truncate(7)
    assert (real.read(folder)[0], real.stat(folder).revision) == (b"Rival\0\0", 2)
    file = real.open(folder, "r+")
    file.write("late")
    real.write(folder, b"rival")
    with pytest.raises(SafefileError) as raised:
        file.close()
    assert raised.value.reason == "PRECONDITION_FAILED"
    with pytest.raises(SafefileError) as raised, real.open(f"{folder}-x/ruled.json", "w") as file:
        file.write("no JSON")
    assert raised.value.reason == "CONTENT_REJECTED"


def test_appending(real: Client, folder: str) -> None:
    for data in (b"", b"", b"small", LARGE):
        with real.open(folder, "ab") as file:
            file.write(data)
    data, info = real.read(folder)
    assert (data == b"small" + LARGE, info.revision) == (True, 3)


def test_a_library_that_seeks(real: Client, folder: str) -> None:
    with real.open(folder, "wb") as draft, zipfile.ZipFile(draft, "w") as archive:
        archive.writestr("large", LARGE)
    with real.open(folder, "rb") as file, zipfile.ZipFile(file) as archive:
        assert archive.read("large") == LARGE


def test_errors_are_those_of_local_files(real: Client, folder: str) -> None:
    real.write(f"{folder}/a", b"")
    real.link(f"{folder}/link", PurePosixPath("a"))
    cases: list[tuple[Callable[[], object], type[OSError], int]] = [
        (lambda: real.open(f"{folder}/none"), FileNotFoundError, errno.ENOENT),
        (lambda: real.read_revision(f"{folder}/a", 9), FileNotFoundError, errno.ENOENT),
        (lambda: real.write(f"{folder}/a", b"", if_revision=0), FileExistsError, errno.EEXIST),
        (lambda: real.open(folder), IsADirectoryError, errno.EISDIR),
        (lambda: real.write(f"{folder}/a/b", b""), NotADirectoryError, errno.ENOTDIR),
        (lambda: real.open(f"{folder}/link"), OSError, errno.ELOOP),
        (lambda: real.change_tree(TreeTransaction().remove(folder)), OSError, errno.ENOTEMPTY),
    ]
    for call, kind, number in cases:
        with pytest.raises(kind) as raised:
            call()
        error = pickle.loads(pickle.dumps(raised.value))  # noqa: S301
        assert (error.errno, str(error), error.filename.startswith(folder)) == (number, error.message, True)
        assert isinstance(error, SafefileError)
        assert not isinstance(error.having("UNKNOWN"), OSError)
