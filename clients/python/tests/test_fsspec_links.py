"""A data set or a model with symbolic links is read and copied whole, or the call fails."""

import contextlib
import datetime
import os
import pickle
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import fsspec
import pandas
import pytest

from tests.conftest import Replica


@pytest.fixture
def fs(replica: Replica) -> Any:
    return fsspec.filesystem("safefile", address=replica.address)


def part(path: Path, first: int) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    pandas.DataFrame({"row": range(first, first + 3)}).to_parquet(path)
    return path


def link(path: Path, target: str | Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.symlink_to(target)


def hugging_face(top: Path) -> str:
    """Each file of a revision is a relative link to a blob."""
    repository = top / "hub/datasets--shop--sales"
    for at, digest in enumerate(("403450e2", "7cb18dc9", "9e1f2a07")):
        part(repository / "blobs" / digest, 3 * at)
        link(repository / f"snapshots/2439f60e/data/train-0000{at}-of-00003.parquet", f"../../../blobs/{digest}")
    (repository / "refs").mkdir()
    (repository / "refs/main").write_text("2439f60e")
    return "hub/datasets--shop--sales/snapshots/2439f60e/data"


def dvc(top: Path) -> str:
    """With `cache.type symlink`, each file of the workspace is an absolute link to a read-only file of the cache."""
    for at, digest in enumerate(("22/a1a2931c", "de/7371b011", "ec/1d2935f8")):
        cached = part(top / "project/.dvc/cache/files/md5" / digest, 3 * at)
        cached.chmod(0o444)
        link(top / f"project/data/year={2024 + at}/part.parquet", cached)
    return "project/data"


def linked_partition(top: Path) -> str:
    """One partition is a link to a directory, and the data set is deployed."""
    part(top / "sales.releases/1/year=2026/a.parquet", 0)
    part(top / "archive/2025/a.parquet", 3)
    part(top / "archive/other", 6)
    link(top / "archive/2025/b.parquet", "../other")
    link(top / "sales.releases/1/year=2025", "../../archive/2025")
    link(top / "sales", "sales.releases/1")
    return "sales"


LAYOUTS = pytest.mark.parametrize("layout", [hugging_face, dvc, linked_partition])
ROWS = list(range(9))


def rows(path: str | Path, **options: Any) -> list[int]:
    url = path if isinstance(path, Path) else f"safefile://{path}"
    return sorted(pandas.read_parquet(url, storage_options=options or None)["row"])


def has_links(top: Path) -> bool:
    return any(each.is_symlink() for each in (top, *top.rglob("*")))


@LAYOUTS
def test_pandas_reads_all_rows(
    fs: Any, replica: Replica, folder: str, tmp_path: Path, layout: Callable[[Path], str]
) -> None:
    fs.mkdir(folder)
    path = f"{folder}/{layout(replica.volume / folder)}"
    assert rows(path, **fs.storage_options) == ROWS
    walked = [f"{top}/{name}" for top, _, names in fs.walk(path) for name in names]
    assert sorted(walked) == fs.find(path) == fs.glob(f"{path}/**/*.parquet")
    assert [fs.size(each) for each in walked] == [(replica.volume / each).stat().st_size for each in walked]
    with fs.open(walked[0]) as file, pickle.loads(pickle.dumps(file)) as copy:  # noqa: S301
        assert copy.read() == (replica.volume / walked[0]).read_bytes()

    fs.get(path, str(tmp_path), recursive=True)
    fs.cp(path, f"{folder}/copy", recursive=True)
    for tree in (tmp_path / Path(path).name, replica.volume / folder / "copy"):
        assert (rows(tree), has_links(tree)) == (ROWS, False)

    fs.client.snapshots.create(folder, folder)
    now = datetime.datetime.now(datetime.UTC)
    for each in walked:
        (replica.volume / each).resolve().unlink()
    for point in ({"snapshot": folder}, {"as_of": now}):
        assert rows(path, **fs.storage_options, **point) == ROWS


@LAYOUTS
@pytest.mark.parametrize("is_atomic", [False, True])
def test_put_sends_all_rows(
    fs: Any, replica: Replica, folder: str, tmp_path: Path, layout: Callable[[Path], str], is_atomic: bool
) -> None:
    source = tmp_path / layout(tmp_path)
    with fs.transaction if is_atomic else contextlib.nullcontext():
        fs.put(str(source), folder, recursive=True)
    shutil.rmtree(tmp_path)
    assert (rows(folder, **fs.storage_options), has_links(replica.volume / folder)) == (ROWS, False)


@pytest.mark.parametrize("target", ["nothing", "b.parquet", "../../../outside", "../../.safefile/format", "OUTSIDE"])
def test_a_link_that_cannot_be_followed_fails_the_read(
    fs: Any, replica: Replica, folder: str, tmp_path: Path, target: str
) -> None:
    fs.mkdir(folder)
    for name in ("a", "c"):
        part(replica.volume / folder / f"set/{name}.parquet", 0)
    link(replica.volume / folder / "set/b.parquet", part(tmp_path / "outside", 3) if target == "OUTSIDE" else target)
    calls: Any = (
        lambda: rows(f"{folder}/set", **fs.storage_options),
        lambda: fs.get(f"{folder}/set", str(tmp_path / "got"), recursive=True),
        lambda: fs.cp(f"{folder}/set", f"{folder}/copy", recursive=True),
    )
    for call in calls:
        with pytest.warns(RuntimeWarning, match="b.parquet"), pytest.raises(OSError, match="symbolic link") as raised:
            call()
        assert not isinstance(raised.value, FileNotFoundError)
    for tree in (tmp_path / "got", replica.volume / folder / "copy"):
        assert sorted(os.listdir(tree)) == ["a.parquet", "c.parquet"]


def test_put_sends_the_rest_and_fails_for_a_dangling_link(fs: Any, folder: str, tmp_path: Path) -> None:
    link(tmp_path / "a", "nothing")
    (tmp_path / "b").touch()
    with pytest.raises(OSError, match="symbolic link"):
        fs.put(str(tmp_path), folder, recursive=True)
    assert fs.find(folder) == [f"{folder}/b"]


def test_links_to_each_other_s_directories_end(fs: Any, replica: Replica, folder: str, tmp_path: Path) -> None:
    fs.mkdir(folder)
    for top in (tmp_path, replica.volume / folder):
        link(top / "a/to-b", "../b")
        link(top / "b/to-a", "../a")
        (top / "b/file").touch()
    with pytest.warns(RuntimeWarning, match="not entered"):
        assert fs.find(f"{folder}/a") == [f"{folder}/a/to-b/file", f"{folder}/a/to-b/to-a"]
    with pytest.warns(RuntimeWarning, match="not entered"):
        assert [top for top, _, _ in fs.walk(f"{folder}/a")] == [f"{folder}/a", f"{folder}/a/to-b"]
    with pytest.warns(RuntimeWarning, match="not entered"):
        fs.put(str(tmp_path / "a"), f"{folder}/put", recursive=True)
    assert fs.find(f"{folder}/put") == [f"{folder}/put/to-b/file"]


def test_a_change_acts_on_the_link_and_not_on_its_target(fs: Any, folder: str) -> None:
    fs.pipe({f"{folder}/{name}": b"" for name in ("one/a.tmp", "two/b", "set/c.tmp")})
    for name, target in {"set/current": "../one", "set/next": "../two", "set/other": "../one"}.items():
        fs.client.link(f"{folder}/{name}", target)
    fs.rm(f"{folder}/set/**/*.tmp")
    fs.mv(f"{folder}/set/next", f"{folder}/set/current")
    assert fs.find(f"{folder}/set") == [f"{folder}/set/current/b", f"{folder}/set/other/a.tmp"]
    fs.rm(f"{folder}/set/other", recursive=True)
    fs.rm(f"{folder}/set", recursive=True, maxdepth=3)
    assert fs.find(folder) == [f"{folder}/one/a.tmp", f"{folder}/two/b"]


@pytest.mark.parametrize("way", ["put", "get", "cp"])
def test_a_file_that_a_link_leads_to_stays_private(
    fs: Any, replica: Replica, folder: str, tmp_path: Path, way: str
) -> None:
    top, copy = tmp_path if way == "put" else replica.volume / folder, f"{folder}-copy"
    for name in ("private/key", "private/open/page", "public/page"):
        if way == "put":
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            (top / name).touch(0o644)
        else:
            fs.pipe_file(f"{folder}/{name}", b"")
    (top / "private").chmod(0o700)
    for name, to in {"key": "private/key", "open": "private/open", "page": "public/page"}.items():
        link(top / "site" / name, f"../{to}")
    target = tmp_path / "got" if way == "get" else replica.volume / copy
    (tmp_path / "got").mkdir(0o755)
    fs.mkdir(copy)
    source = f"{top}/site/" if way == "put" else f"{folder}/site/"
    with pytest.warns(RuntimeWarning, match="private directory"):
        getattr(fs, way)(source, str(target) if way == "get" else copy, recursive=True)
    assert [(target / name).stat().st_mode & 0o777 for name in ("key", "open", "page")] == [0o600, 0o700, 0o644]
