import asyncio
from collections.abc import Callable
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
        real.pin(tree / "a", 1)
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


@pytest.mark.parametrize("shared", [False, True])
def test_a_lost_lock_fences_each_change_of_its_block(real: Client, folder: str, shared: bool) -> None:
    path = f"{folder}/a"
    first = real.write(path, b"")
    archive = real.export_tree(folder).read()
    changes: list[Callable[[], object]] = [
        lambda: real.write(path, b"x"),
        lambda: real.upload(path, b"x"),
        lambda: real.transaction(Transaction().remove(path)),
        lambda: real.change_tree(TreeTransaction().remove(path)),
        lambda: real.pin(path, 1),
        lambda: real.start_restore(path, as_of_operation=first.operation_id),
        lambda: real.import_tree(folder, archive),
        lambda: real.tree_jobs.start("remove", folder),
        lambda: real.tree_jobs.run("remove", folder),
    ]
    with real.locks.hold(f"{folder}-leader", shared=shared, ttl=300) as held, ThreadPoolExecutor(1) as pool:
        real.locks.break_(held.lock_id, "a test")
        for change in changes:
            with pytest.raises(SafefileError) as raised:
                change()
            assert raised.value.reason == "LOCK_LOST"
            with pytest.raises(SafefileError, match="lock of a block"):
                pool.submit(change).result()
    real.write(path, b"after the block")


def test_a_task_that_outlives_a_lost_lock_is_fenced_except_within_a_new_one(replica: Replica, folder: str) -> None:
    async def straggle(client: aio.Client, ended: asyncio.Event) -> None:
        await ended.wait()
        for _ in range(2):
            with pytest.raises(SafefileError) as raised:
                await client.write(folder, b"")
            assert raised.value.reason == "LOCK_LOST"
            async with client.locks.hold(f"{folder}-leader"):
                await client.write(folder, b"")

    async def main() -> None:
        ended = asyncio.Event()
        async with aio.Client(replica.address) as client:
            async with client.locks.hold(f"{folder}-leader", ttl=300) as held:
                task = asyncio.create_task(straggle(client, ended))
                await client.locks.break_(held.lock_id, "a test")
            ended.set()
            await task

    asyncio.run(main())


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
