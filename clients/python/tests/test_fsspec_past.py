import datetime
import errno
import os
import pickle
import time
from collections.abc import Callable
from typing import Any

import fsspec
import pandas
import pytest

from safefile import Client
from tests.conftest import Replica


def now() -> datetime.datetime:
    """A time in a millisecond of its own."""
    time.sleep(0.005)
    moment = datetime.datetime.now(datetime.UTC)
    time.sleep(0.005)
    return moment


def test_pandas_reads_a_data_set_as_it_was(replica: Replica, real: Client, folder: str) -> None:
    url, live = f"safefile://{folder}", {"address": replica.address}
    north = pandas.DataFrame({"noise": [os.urandom(24).hex() for _ in range(60_000)]})
    south = pandas.DataFrame({"noise": ["quiet"]})
    north.to_parquet(f"{url}/north.parquet", storage_options=live)
    south.to_parquet(f"{url}/south.parquet", storage_options=live)
    real.snapshots.create(folder, folder)
    then = now()
    south.to_parquet(f"{url}/north.parquet", storage_options=live)
    real.move(f"{folder}/south.parquet", f"{folder}/west.parquet")

    whole = pandas.concat([north, south], ignore_index=True)
    for point in ({"snapshot": folder}, {"as_of": then}, {"as_of": then.isoformat()}):
        assert pandas.read_parquet(url, storage_options=live | point).equals(whole)
        fs = fsspec.filesystem("safefile", **live, **point)
        assert fs.glob(f"{folder}/*") == [f"{folder}/north.parquet", f"{folder}/south.parquet"]
        assert not fs.exists(f"{folder}/west.parquet")
        with fs.open(f"{folder}/north.parquet") as file, pickle.loads(pickle.dumps(file)) as copy:  # noqa: S301
            assert pandas.read_parquet(copy).equals(north)
    assert len(pandas.read_parquet(url, storage_options=live)) == 2


def test_the_past_cannot_be_changed(replica: Replica, real: Client, folder: str) -> None:
    name = f"{folder}/a"
    real.write(name, b"1")
    fs = fsspec.filesystem("safefile", address=replica.address, as_of=now())
    changes: list[Callable[[], Any]] = [
        lambda: fs.pipe(name, b"2"),
        lambda: fs.open(name, "ab"),
        lambda: fs.put_file(__file__, name),
        lambda: fs.touch(name, truncate=False),
        lambda: fs.mkdir(f"{folder}/d"),
        lambda: fs.rmdir(folder),
        lambda: fs.rm(folder, recursive=True),
        lambda: fs.cp(name, f"{folder}/b"),
        lambda: fs.mv(name, f"{folder}/b"),
    ]
    for change in changes:
        with pytest.raises(OSError, match="can only be read") as raised:
            change()
        assert raised.value.errno == errno.EROFS
    assert [(each.path, each.revision) for each in real.list(folder)] == [(name, 1)]


def test_what_history_does_not_know_is_not_missing(replica: Replica, real: Client, folder: str) -> None:
    real.write(f"{folder}/known", b"1")
    (replica.volume / folder / "other").write_bytes(b"before")
    then = now()
    time.sleep(0.05)
    (replica.volume / folder / "other").write_bytes(b"after")

    for point in ({"as_of": then}, {"snapshot": "none-of-this-name"}):
        fs = fsspec.filesystem("safefile", address=replica.address, **point)
        calls = [(fs.find, ""), (fs.ls, ""), (fs.glob, "/*"), (fs.exists, "/other"), (fs.cat, "/other")]
        for call, rest in calls:
            with pytest.raises(OSError, match=r"another program|none-of-this-name") as raised:
                call(folder + rest)
            assert raised.value.errno == errno.EIO


@pytest.mark.parametrize(
    "point",
    [{"snapshot": ""}, {"as_of": "2h"}, {"as_of": "2026-05-04 13:00"}, {"snapshot": "a", "as_of": "2026-05-04"}],
)
def test_an_unclear_point_is_refused(point: dict[str, str]) -> None:
    with pytest.raises(ValueError, match=r"snapshot|as_of|zone"):
        fsspec.filesystem("safefile", address="127.0.0.1:1", **point)


def test_a_large_file_is_read_as_it_was_through_a_deployed_path(replica: Replica, real: Client, folder: str) -> None:
    content = os.urandom(3_000_000)
    real.write(f"{folder}/site.releases/1/a", content)
    real.link(f"{folder}/site", "site.releases/1")
    fs = fsspec.filesystem("safefile", address=replica.address, as_of=now())
    real.write(f"{folder}/site.releases/1/a", b"later")
    with fs.open(f"{folder}/site/a") as file, pickle.loads(pickle.dumps(file)) as copy:  # noqa: S301
        assert file.read() == copy.read() == content
