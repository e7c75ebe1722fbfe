"""No failure harms a local file or commits half a file, and no option is ignored."""

import asyncio
import contextlib
import inspect
import os
import pickle
import sys
from pathlib import Path
from typing import Any

import fsspec
import grpc
import pandas
import pyarrow
import pyarrow.fs
import pyarrow.parquet
import pytest
from fsspec.callbacks import Callback

from safefile import Client, SafefileError, TreeTransaction, aio
from safefile.errors import Details, error_of
from tests.conftest import Replica

TABLE = pyarrow.table({"sold": [3, 5]})


@pytest.fixture
def fs(replica: Replica) -> Any:
    return fsspec.filesystem("safefile", address=replica.address)


def test_a_failed_parquet_file_spares_the_local_one(
    fs: Any, folder: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    fs.mkdir(folder)
    Path(folder).write_text("the only copy")
    with pytest.raises(IsADirectoryError):
        pandas.DataFrame({"a": [1]}).to_parquet(f"safefile://{folder}", storage_options=fs.storage_options)
    for each in (fs, pyarrow.fs.PyFileSystem(pyarrow.fs.FSSpecHandler(fs)), fsspec.filesystem("simplecache", fs=fs)):
        with pytest.raises(IsADirectoryError):
            pyarrow.parquet.write_table(TABLE, folder, filesystem=each)
    with pytest.raises(TypeError):
        pyarrow.parquet.write_table(TABLE, Path(folder), filesystem=fs)
    assert Path(folder).read_text() == "the only copy"
    # pyarrow still removes a local file that it has begun itself.
    with pytest.raises(pyarrow.ArrowException):
        pyarrow.parquet.write_table(TABLE, "own", compression="none of them")
    assert os.listdir() == [folder]


def test_a_private_tree_stays_private_on_its_way_there_and_back(fs: Any, folder: str, tmp_path: Path) -> None:
    (tmp_path / "sent").mkdir(0o700)
    for name, mode in {"key": 0o600, "page": 0o644}.items():
        (tmp_path / "sent" / name).touch(mode)
    fs.put(str(tmp_path / "sent"), folder, recursive=True)
    fs.get(folder, str(tmp_path / "got"), recursive=True)
    for name, mode in {"": 0o700, "key": 0o600, "page": 0o644}.items():
        assert fs.info(f"{folder}/{name}")["mode"] == mode
        assert (tmp_path / "got" / name).stat().st_mode & 0o777 == mode
    with fs.transaction:
        fs.put_file(str(tmp_path / "sent" / "key"), f"{folder}/copy")
        fs.pipe_file(f"{folder}/piped", b"")
    assert [fs.info(f"{folder}/{name}")["mode"] for name in ("copy", "piped")] == [0o600, 0o644]


def test_a_tree_gets_the_modes_of_its_source_after_a_private_one(fs: Any, folder: str, tmp_path: Path) -> None:
    site, target = tmp_path / "site", f"{folder}/above/site"
    site.mkdir(0o700)
    (site / "page").touch(0o600)
    fs.put(str(site), target, recursive=True)
    assert fs.info(f"{folder}/above")["mode"] == 0o755
    fs.rm(target, recursive=True)
    site.chmod(0o1755)
    (site / "page").chmod(0o644)
    fs.put(str(site), target, recursive=True)
    fs.get(target, str(tmp_path / "got"), recursive=True)
    assert [(tmp_path / "got" / name).stat().st_mode & 0o7777 for name in ("", "page")] == [0o1755, 0o644]


def test_get_replaces_a_local_file_as_a_whole(fs: Any, folder: str, tmp_path: Path) -> None:
    def fail(_: object, value: int) -> None:
        if value:
            raise ConnectionError

    fs.pipe(folder, b"new")
    local, link = tmp_path / "local", tmp_path / "link"
    local.write_text("old")
    local.chmod(0o640)
    link.symlink_to("local")
    with pytest.raises(ConnectionError):
        fs.get_file(folder, str(link), callback=Callback(hooks={"fail": fail}))
    assert (local.read_text(), sorted(os.listdir(tmp_path))) == ("old", ["link", "local"])
    fs.get(folder, str(link))
    assert (local.read_text(), local.stat().st_mode & 0o777, link.is_symlink()) == ("new", 0o640, True)
    reading, writing = os.pipe()
    with open(reading, "rb") as pipe:
        fs.get_file(folder, f"/dev/fd/{writing}")
        os.close(writing)
        assert pipe.read() == b"new"


def test_get_of_a_tree_follows_links_and_skips_pipes(fs: Any, replica: Replica, folder: str, tmp_path: Path) -> None:
    fs.pipe({f"{folder}/a": b"a", f"{folder}/z": b"z"})
    fs.client.link(f"{folder}/latest", "a")
    os.mkfifo(replica.volume / folder / "pipe")
    for name, source, recursive in (("tree", folder, True), ("glob", f"{folder}/*", False)):
        with pytest.warns(RuntimeWarning, match="was skipped") as warned:
            fs.get(source, str(tmp_path / name), recursive=recursive)
        assert (len(warned), sorted(os.listdir(tmp_path / name))) == (1, ["a", "latest", "z"])
        assert ((tmp_path / name / "latest").is_symlink(), (tmp_path / name / "latest").read_text()) == (False, "a")


def test_get_of_a_tree_writes_through_no_local_link(fs: Any, folder: str, tmp_path: Path) -> None:
    for name in ("other", "copy"):
        (tmp_path / name).mkdir()
    (tmp_path / "other" / "a").write_text("mine")
    (tmp_path / "copy" / "directory").symlink_to("../other")
    (tmp_path / "copy" / "file").symlink_to("../other/a")
    fs.pipe({f"{folder}/directory/a": b"new", f"{folder}/file": b"new"})
    fs.get(f"{folder}/", str(tmp_path / "copy"), recursive=True)
    texts = [(tmp_path / name).read_text() for name in ("other/a", "copy/directory/a", "copy/file")]
    assert texts == ["mine", "new", "new"]


@pytest.mark.parametrize("way", ["put", "transaction", "get"])
def test_what_is_private_stays_so_in_an_open_directory(
    fs: Any, replica: Replica, folder: str, tmp_path: Path, way: str
) -> None:
    source, target = (replica.volume / folder, tmp_path) if way == "get" else (tmp_path, replica.volume / folder)
    fs.pipe({f"{folder}/{name}": b"" for name in (("new", "old", "sub/a") if way == "get" else ("old",))})
    (tmp_path / "old").touch(0o644)
    if way != "get":
        (source / "sub").mkdir(0o755)
        for name in ("new", "sub/a"):
            (source / name).touch(0o644)
    source.chmod(0o700)
    target.chmod(0o755)
    atomic = fs.transaction if way == "transaction" else contextlib.nullcontext()
    call, paths = (fs.get, (f"{folder}/", str(target))) if way == "get" else (fs.put, (f"{source}/", folder))
    with pytest.warns(RuntimeWarning, match="private directory") as warned, atomic:
        call(*paths, recursive=True)
    modes = [(target / name).stat().st_mode & 0o777 for name in ("", "new", "old", "sub", "sub/a")]
    assert (modes, len(warned)) == ([0o755, 0o600, 0o600, 0o700, 0o644], 3)


def test_the_copy_of_a_private_directory_is_private(fs: Any, folder: str) -> None:
    fs.makedirs(f"{folder}/keys", mode=0o700)
    fs.pipe(f"{folder}/keys/a", b"")
    fs.cp(f"{folder}/keys", f"{folder}/copy", recursive=True)
    assert [fs.info(f"{folder}/{name}")["mode"] for name in ("copy", "copy/a")] == [0o700, 0o644]


def test_an_exit_within_a_block_names_what_it_drops(fs: Any, folder: str) -> None:
    def in_file() -> None:
        with fs.open(folder, "w") as file:
            file.write("all done")
            sys.exit(0)

    def in_transaction() -> None:
        with fs.transaction:
            fs.pipe(folder, b"all done")
            sys.exit(0)

    for program in (in_file, in_transaction):
        with pytest.warns(RuntimeWarning, match=f"{folder} was never"), pytest.raises(SystemExit):
            program()
    assert not fs.exists(folder)


def test_a_dropped_writer_commits_nothing(fs: Any, folder: str) -> None:
    fs.pipe(folder, b"whole")
    writer = pyarrow.parquet.ParquetWriter(folder, TABLE.schema, filesystem=fs)
    writer.write_table(TABLE)
    with pytest.warns(RuntimeWarning, match="never closed"):
        del writer
    assert fs.cat(folder) == b"whole"


@pytest.mark.parametrize("cache", ["simplecache", "filecache"])
def test_a_cache_commits_only_a_block_that_ends_cleanly(fs: Any, folder: str, cache: str) -> None:
    cached = fsspec.filesystem(cache, fs=fs)
    fs.pipe(folder, b"whole")
    url = f"{cache}::safefile://{folder}"
    ways: Any = (lambda: cached.open(folder, "wb"), lambda: fsspec.open(url, "wb", safefile=fs.storage_options))
    for opened in ways:
        with pytest.warns(RuntimeWarning, match="nothing was written"), contextlib.suppress(KeyError), opened() as file:  # noqa: PT031
            file.write(b"half")
            raise KeyError
        assert (fs.cat(folder), cached.cat(folder)) == (b"whole", b"whole")
    try:
        raise KeyError
    except KeyError:
        with cached.open(folder, "wb") as file:
            file.write(b"report")
    assert fs.cat(folder) == b"report"
    with pytest.raises(NotImplementedError, match="simplecache"):
        fsspec.filesystem("blockcache", fs=fs).open(folder)


def test_an_open_file_keeps_its_content_in_a_pickle(fs: Any, replica: Replica, folder: str) -> None:
    fs.pipe(folder, b"first")
    with fs.open(folder) as file:
        file.read(2)
        pickled = pickle.dumps(file)
    assert pickle.loads(pickled).read() == b"rst"  # noqa: S301
    fs.pipe(folder, b"second")
    assert pickle.loads(pickled).read() == b"rst"  # noqa: S301
    (replica.volume / folder).write_text("from outside")
    with fs.open(folder) as file:
        pickled = pickle.dumps(file)
    (replica.volume / folder).write_text("again")
    with pytest.raises(SafefileError, match="has changed"):
        pickle.loads(pickled)  # noqa: S301


def test_options_are_honoured_or_refused(fs: Any, folder: str, tmp_path: Path) -> None:
    a, b, new = (f"{folder}/{name}" for name in ("a", "b", "new"))
    fs.pipe({a: b"a", b: b"b"})
    (tmp_path / "file").touch()
    before = fs.find(folder, withdirs=True, detail=True)
    for call in (fs.cp, fs.mv):
        with pytest.raises(FileExistsError):
            call(a, b, if_revision=0)
        with pytest.raises(FileExistsError), fs.transaction:
            call(a, b, if_revision=0)
        with pytest.raises(TypeError, match="validate_only"), fs.transaction:
            call(a, b, validate_only=True)
    changes: Any = (
        lambda **options: fs.cp(a, b, **options),
        lambda **options: fs.cp(folder, new, recursive=True, **options),
        lambda **options: fs.mv(a, b, **options),
        lambda **options: fs.mkdir(new, **options),
        lambda **options: fs.touch(a, truncate=False, **options),
        lambda **options: fs.put(str(tmp_path), new, recursive=True, **options),
    )
    for change in changes:
        change(validate_only=True)
        with pytest.raises(TypeError, match="takes no dry_run"):
            change(dry_run=True)
    with pytest.raises(ValueError, match="append"):
        fs.pipe(a, b"more", mode="append")
    with pytest.raises(TypeError, match="takes no etag"):
        fs.cat(a, etag="e")
    assert fs.find(folder, withdirs=True, detail=True) == before
    fs.mkdir(new, mode=0o700)
    assert (fs.info(new)["mode"], fs.cat(a, block_size=1)) == (0o700, b"a")
    with fs.open(a, default_cache="none", max_concurrency=2, blocksize=1) as file:
        assert file.read() == b"a"


def test_every_call_refuses_an_option_that_it_lacks(real: Client, replica: Replica, folder: str) -> None:
    async def refuse_all(client: Any) -> int:
        parts = (client.locks, client.captures, client.snapshots, client.tree_jobs, client.history, TreeTransaction())
        count = 0
        for part in (client, *parts):
            for name, function in inspect.getmembers(type(part), inspect.isfunction):
                if name[0] != "_" and any("Unpack" in str(each) for each in function.__annotations__.values()):
                    count += 1
                    with pytest.raises(TypeError, match="takes no if_revison"):
                        await getattr(part, name)(if_revison=0)
        return count

    async def refuse_both() -> None:
        async with aio.Client(replica.address) as client:
            assert await refuse_all(client) == await refuse_all(real) > 70

    asyncio.run(refuse_both())
    assert inspect.iscoroutinefunction(aio.Client.write)


def test_the_second_try_of_pandas_reports_the_refusal(replica: Replica) -> None:
    try:
        raise error_of(grpc.StatusCode.UNAUTHENTICATED, "wrong token", Details(reason="UNAUTHENTICATED"))
    except PermissionError:
        with pytest.raises(PermissionError, match="wrong token"):
            fsspec.filesystem("safefile", address=replica.address, anon=True)
    with pytest.raises(ValueError, match="anon"):
        fsspec.filesystem("safefile", address=replica.address, anon=True)
