from tests.conftest import Replica
from tests.program import run_program


def test_a_child_uses_the_client_and_leaves_the_parents_calls_and_lock_alone(replica: Replica, folder: str) -> None:
    program = """
        import safefile
        from concurrent.futures import ThreadPoolExecutor

        def work():
            assert len(download.read()) == 4 << 20
            client.update(f"{folder}/a", lambda old: old + b"x", initial=b"", lock_wait=0)
            assert next(inherited).revision.path == f"{folder}/a"

        with safefile.Client(address) as client:
            client.write(f"{folder}/large", bytes(4 << 20))
            download = client.download(f"{folder}/large")
            with client.changes(f"{folder}/a") as inherited, client.changes(f"{folder}/b") as busy:
                seen = ThreadPoolExecutor().submit(next, busy)
                with client.locks.hold(folder, subtree=True):
                    forked(work)
                    client.write(f"{folder}/b", "still under the lock")
                assert seen.result().revision.path == f"{folder}/b"
                work()
    """
    run_program(program, replica, folder)


def test_asyncio_works_in_a_child_unless_the_parent_was_using_it(replica: Replica, folder: str) -> None:
    program = """
        import asyncio, safefile.aio

        async def write():
            async with safefile.aio.Client(address) as client:
                await client.write(folder, "")
            return client

        def refused():
            try:
                asyncio.run(write())
            except RuntimeError as error:
                assert "was forked" in str(error)
                safefile.Client(address).read(folder)
                os._exit(0)
            os._exit(1)

        async def fork_meanwhile():
            async with safefile.aio.Client(address) as client:
                await client.write(folder, "")
                await asyncio.to_thread(forked, refused)
                await client.write(folder, "")

        closed = asyncio.run(write())
        forked(lambda: asyncio.run(write()))
        asyncio.run(fork_meanwhile())
    """
    run_program(program, replica, folder)
