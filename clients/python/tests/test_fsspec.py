import errno
import gzip
import os
import pickle
from pathlib import Path
from typing import Any

import fsspec
import pandas
import pyarrow
import pyarrow.dataset
import pyarrow.parquet
import pytest

from safefile import SafefileError
from tests.conftest import Replica


@pytest.fixture
def fs(replica: Replica) -> Any:
    return fsspec.filesystem("safefile", address=replica.address)


def contents(fs: Any, folder: str) -> dict[str, bytes]:
    return {name.removeprefix(f"{folder}/"): fs.cat_file(name) for name in fs.find(folder)}


def test_pandas(fs: Any, folder: str) -> None:
    url, options = f"safefile://{folder}/a.parquet", fs.storage_options
    frame = pandas.DataFrame({"number": range(60_000), "noise": [os.urandom(24).hex() for _ in range(60_000)]})
    frame.to_parquet(url, storage_options=options)
    assert fs.size(url) > 2_000_000
    assert pandas.read_parquet(url, storage_options=options).equals(frame)
    frame.head(2).to_parquet(url, storage_options=options)
    old = pandas.read_parquet(f"{url}?version_id=1", storage_options={**options, "version_aware": True})
    assert old.equals(frame)
    frame.head(9).to_csv(f"safefile://{folder}/a.csv.gz", index=False, storage_options=options)
    assert pandas.read_csv(f"safefile://{folder}/a.csv.gz", storage_options=options).equals(frame.head(9))


def test_pyarrow_writes_a_data_set_as_one_operation(fs: Any, folder: str) -> None:
    table = pyarrow.table({"shop": ["a", "b", "c"], "sold": [1, 2, 3]})
    with fs.transaction:
        pyarrow.parquet.write_to_dataset(table, folder, partition_cols=["shop"], filesystem=fs)
    assert len({fs.client.stat(name).operation_id for name in fs.find(folder)}) == 1
    read = pyarrow.dataset.dataset(folder, filesystem=fs, partitioning="hive").to_table()
    assert read.sort_by("shop").to_pydict() == table.to_pydict()


def test_a_writer_that_fails_leaves_the_file_alone(fs: Any, folder: str) -> None:
    class Unwritable:
        def __str__(self) -> str:
            raise KeyError

    fs.pipe(folder, b"whole")
    frame = pandas.DataFrame({"a": ["fine", Unwritable()]})
    with pytest.warns(RuntimeWarning, match="nothing was written"), pytest.raises(KeyError):
        frame.to_csv(f"safefile://{folder}", chunksize=1, storage_options=fs.storage_options)
    assert fs.cat(folder) == b"whole"


def test_a_transaction_is_all_or_nothing(fs: Any, folder: str, tmp_path: Path) -> None:
    before = {"gone": b"1", "moved": b"2", "log": b"3", "old/a": b"4"}
    fs.pipe({f"{folder}/{name}": data for name, data in before.items()})
    (tmp_path / "local").write_bytes(b"put")

    def change(**condition: int) -> None:
        fs.pipe(f"{folder}/new", b"draft", **condition)
        fs.pipe(f"{folder}/new", b"new")
        fs.put(str(tmp_path / "local"), f"{folder}/put")
        fs.rm(f"{folder}/gone")
        fs.rm(f"{folder}/old", recursive=True)
        fs.mv(f"{folder}/moved", f"{folder}/there")
        with fs.open(f"{folder}/log", "a") as file:
            file.write("+")
        assert contents(fs, folder) == before

    with pytest.raises(SafefileError, match="revision"), fs.transaction:
        change(if_revision=5)
    with pytest.raises(ValueError, match="cannot build on that"), fs.transaction:  # noqa: PT012
        change()
        fs.cp(f"{folder}/log", f"{folder}/copy")
    with pytest.raises(ValueError, match="still open"), fs.transaction:  # noqa: PT012
        change()
        fs.open(f"{folder}/open", "wb")
    with fs.transaction as transaction:
        change()
    assert contents(fs, folder) == {"new": b"new", "put": b"put", "there": b"2", "log": b"3+"}
    assert fs.client.stat(f"{folder}/new").operation_id == transaction.result.result.operation_id


def test_a_directory_is_replaced_in_a_transaction(fs: Any, folder: str) -> None:
    fs.pipe({f"{folder}/a": b"old", f"{folder}/sub/b": b"old", f"{folder}/gone/c": b"old"})
    with fs.transaction:
        fs.rm(folder, recursive=True)
        fs.makedirs(f"{folder}/empty")
        fs.pipe({f"{folder}/a": b"new", f"{folder}/sub/d": b"new"})
    assert contents(fs, folder) == {"a": b"new", "sub/d": b"new"}
    assert fs.ls(folder, detail=False) == [f"{folder}/{name}" for name in ("a", "empty", "sub")]


def test_versions(fs: Any, folder: str) -> None:
    fs.pipe(folder, b"first")
    fs.rm(folder)
    fs.pipe(folder, b"third!")
    assert [(each["version_id"], each["size"]) for each in fs.versions(folder)] == [(3, 6), (1, 5)]
    assert (fs.cat_file(folder, 1, -1, version_id=1), fs.info(folder)["version_id"]) == (b"irs", 3)
    assert (fs.exists(folder, version_id=2), fs.exists(f"{folder}?version_id=1")) == (False, False)
    aware = pickle.loads(pickle.dumps(type(fs)(**fs.storage_options, version_aware=True)))  # noqa: S301
    assert aware.cat(f"{folder}?version_id=1") == b"first"
    with pytest.raises(ValueError, match="only be read"):
        aware.rm(f"{folder}?version_id=1")
    aware.cp(f"{folder}?version_id=1", folder + "-copy")
    assert fs.cat(folder + "-copy") == b"first"


def test_directories_links_and_odd_names(fs: Any, replica: Replica, folder: str) -> None:
    fs.pipe(f"/{folder}/from/a", b"a")
    fs.mkdir(f"{folder}/to")
    fs.mv(f"{folder}/from", f"{folder}/to", recursive=True)
    fs.mv(f"{folder}/to/from/*", folder)
    assert contents(fs, folder) == {"a": b"a"}
    with pytest.raises(OSError, match="directory with entries") as raised:
        fs.rmdir(f"{folder}/to")
    assert raised.value.errno == errno.ENOTEMPTY
    with pytest.raises(IsADirectoryError):
        fs.rm(f"{folder}/to")
    fs.rmdir(f"{folder}/to/from")
    fs.client.link(f"{folder}/to/link", "../a")
    assert [(each["type"], each["destination"]) for each in fs.ls(f"{folder}/to/link")] == [("file", "../a")]
    (replica.volume / folder / "to" / ".nfs0001").touch()
    with pytest.warns(RuntimeWarning, match=r"lacks b'\.nfs0001'"):
        assert fs.ls(f"{folder}/to", detail=False) == [f"{folder}/to/link"]


def test_compression(fs: Any, folder: str) -> None:
    with fs.open(f"{folder}.gz", "w", compression="infer") as file:
        file.write("text")
    assert gzip.decompress(fs.cat(f"{folder}.gz")) == b"text"
    assert fs.read_text(f"{folder}.gz", compression="gzip") == "text"


def test_an_error_is_not_taken_for_a_missing_file(replica: Replica) -> None:
    fs = fsspec.filesystem("safefile", address=replica.address, volume="unknown")
    for call in (fs.exists, fs.isfile, fs.isdir, fs.find, lambda path: list(fs.walk(path))):
        with pytest.raises(SafefileError):
            call("a")
