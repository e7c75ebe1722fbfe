import pickle
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import fsspec
import pandas
import pytest

from safefile import Client, SafefileError
from tests.conftest import Replica

FRAME = pandas.DataFrame({"shop": ["a", "b"], "sold": [1, 2]})


def opened(replica: Replica) -> Any:
    return fsspec.filesystem("safefile", address=replica.address)


def test_a_block_lends_its_lock_and_is_fenced_by_it(real: Client, replica: Replica, folder: str) -> None:
    before, url = opened(replica), f"safefile://{folder}"
    options = before.storage_options

    def in_transaction() -> None:
        with before.transaction as transaction:
            FRAME.to_csv(f"{url}/t", storage_options=options)
        assert transaction.result

    with real.locks.hold(folder, subtree=True, ttl=300) as held, ThreadPoolExecutor(1) as pool:
        inside = opened(replica)
        sent = pickle.dumps(inside)
        changes: list[Callable[[], object]] = [
            lambda: FRAME.to_csv(f"{url}/a", storage_options=options),
            # One partition: after a failure pyarrow drops the files of the others unclosed, which rightly warns.
            lambda: FRAME.head(1).to_parquet(f"{url}/set", partition_cols=["shop"], storage_options=options),
            lambda: before.pipe(f"{folder}/b", b""),
            lambda: pool.submit(inside.cp, f"{folder}/b", f"{folder}/c").result(),
            lambda: pool.submit(before.open(f"{folder}/d", "wb").close).result(),
            lambda: pool.submit(lambda: pickle.loads(sent).pipe(f"{folder}/e", b"")).result(),  # noqa: S301
            in_transaction,
        ]
        for change in changes:
            change()
        files = list(real.list(folder, recursive=True))
        real.locks.break_(held.lock_id, "a test")
        for change in changes:
            with pytest.raises(SafefileError, match=f"{held.lock_id} has ended"):
                change()
        assert list(real.list(folder, recursive=True)) == files
        with pytest.raises(SafefileError, match="lock of a block"):
            pool.submit(before.pipe, f"{folder}/other-work", b"").result()
    with pytest.raises(SafefileError, match="has ended"):
        inside.pipe(f"{folder}/late", b"")
    with real.locks.hold(folder):
        inside.pipe(f"{folder}/next-term", b"")
        later = opened(replica)
    later.pipe(f"{folder}/after-a-release", b"")


def test_a_lock_that_cannot_fence_is_a_warning(replica: Replica, folder: str) -> None:
    with Client(replica.address, token="other") as other, other.locks.hold(f"{folder}-leader"):
        fs = opened(replica)
        with pytest.warns(RuntimeWarning, match="does not fence"):
            fs.pipe(folder, b"")


def test_the_options_of_zarr_pass_and_a_mistyped_one_does_not(replica: Replica) -> None:
    fsspec.filesystem("safefile", address=replica.address, asynchronous=True)
    with pytest.raises(TypeError, match="snapshto"):
        fsspec.filesystem("safefile", address=replica.address, snapshto="monday")
