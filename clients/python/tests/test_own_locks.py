import asyncio
from concurrent.futures import ThreadPoolExecutor
from pathlib import PurePosixPath

import pytest

from safefile import Client, SafefileError, Transaction, TreeTransaction, aio
from tests.conftest import Replica


def test_changes_in_the_block_use_the_lock(real: Client, folder: str) -> None:
    tree = PurePosixPath(folder)
    real.write(f"{folder}-beside", b"")
    with real.locks.hold(tree, subtree=True), real.locks.hold(f"{folder}-inner"):
        real.write(tree / "a", b"a", lock_wait=0)
        real.upload(tree / "b", b"b", lock_wait=0)
        real.update(tree / "a", lambda data: data * 2, lock_wait=0)
        real.copy(f"{folder}-beside", tree / "c", lock_wait=0)
        real.move(tree / "c", tree / "d", lock_wait=0)
        real.transaction(Transaction().move(f"{folder}-beside", tree / "e"), lock_wait=0)
        real.change_tree(TreeTransaction().write(tree / "f", b"f"), lock_wait=0)
        real.write(f"{folder}-inner", b"", lock_wait=0)
        real.snapshots.create(tree, folder)
        real.tree_jobs.run("remove", tree / "d")
    assert [PurePosixPath(file.path).name for file in real.list(tree)] == ["a", "b", "e", "f"]
    real.write(tree / "a", b"after")


def test_another_thread_and_another_client_do_not_get_it(real: Client, replica: Replica, folder: str) -> None:
    with real.locks.hold(folder) as held, ThreadPoolExecutor(1) as pool, Client(replica.address) as other:
        with pytest.raises(SafefileError, match=f'itself holds a lock on {folder}.*lock_id="{held.lock_id}"') as raised:
            pool.submit(real.write, folder, b"", lock_wait=0).result()
        assert (raised.value.reason, raised.value.outcome) == ("LOCK_TIMEOUT", "NOT_COMMITTED")
        with pytest.raises(SafefileError) as raised:
            other.write(folder, b"", lock_wait=0)
        assert (raised.value.reason, "itself" in raised.value.message) == ("LOCK_TIMEOUT", False)


def test_a_shared_lock_is_named(real: Client, folder: str) -> None:
    with real.locks.hold(folder, shared=True), pytest.raises(SafefileError, match="It is shared"):
        real.write(folder, b"", lock_wait=0)


def test_a_lost_lock_fails_only_the_changes_that_it_covers(real: Client, folder: str) -> None:
    with real.locks.hold(folder, subtree=True) as held:
        real.locks.break_(held.lock_id, "a test")
        real.write(f"{folder}-beside", b"")
        with pytest.raises(SafefileError) as raised:
            real.write(f"{folder}/a", b"")
    assert raised.value.reason == "LOCK_LOST"


def test_only_the_tasks_of_the_block_get_it(replica: Replica, folder: str) -> None:
    async def main() -> None:
        async with aio.Client(replica.address) as client:
            locked, released = asyncio.Event(), asyncio.Event()

            async def write_after(event: asyncio.Event) -> None:
                await event.wait()
                await client.write(folder, b"", lock_wait=0 if event is locked else None)

            stranger = asyncio.create_task(write_after(locked))
            async with client.locks.hold(folder):
                locked.set()
                with pytest.raises(SafefileError, match="itself holds"):
                    await stranger
                await asyncio.create_task(write_after(locked))
                straggler = asyncio.create_task(write_after(released))
            released.set()
            await straggler
            assert (await client.stat(folder)).revision == 2

    asyncio.run(main())
