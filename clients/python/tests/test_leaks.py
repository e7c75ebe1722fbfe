import asyncio
import threading
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import grpc
import pytest

from safefile import Cancellation, Client, RetryPolicy, SafefileError, aio
from safefile.aio.connection import awaited
from tests.conftest import Replica
from tests.program import run_program
from tests.service import PATIENCE, serving
from tests.test_client import parts
from tests.test_failover import both_clients, using


def test_dropped_and_closed_clients_leave_no_thread(replica: Replica, folder: str) -> None:
    program = """
        import threading, time, safefile

        with safefile.Client(address) as client:
            client.write(folder, bytes(4 << 20))
            held, unread = client.locks.hold(folder), client.download(folder)
        safefile.Client(address).read(folder)
        safefile.Client(address).download(folder)
        while threading.active_count() > 1:
            time.sleep(0.05)
        assert held.lost.reason == "LOCK_LOST"
    """
    run_program(program, replica, folder)


@both_clients
@pytest.mark.parametrize("verb", ["download", "watch"])
@pytest.mark.parametrize("end", ["drop", "cancel", "close"])
def test_a_stream_that_nobody_reads_ends(kind: Any, verb: str, end: str) -> None:
    cancel = Cancellation()

    async def work(client: Any) -> None:
        stream = await awaited(getattr(client, verb)("a", cancel=cancel))
        await awaited(next(stream) if kind is Client else anext(stream))
        assert await asyncio.to_thread(service.waiting.acquire, timeout=PATIENCE)
        if end == "drop":
            del stream
        else:
            await awaited({"cancel": cancel.cancel, "close": client.close}[end]())
        assert await asyncio.to_thread(service.left.wait, PATIENCE)

    with serving() as service:
        service.parts, service.silent = parts(b"x", whole=False), True
        using(kind(service.address), work)


@pytest.mark.skipif(not Path("/proc/net/tcp").exists(), reason="needs Linux")
@both_clients
def test_closing_ends_the_connection_while_the_caller_keeps_streams_and_errors(kind: Any) -> None:
    def is_connected() -> bool:
        established = f":{int(service.address.partition(':')[2]):04X} 01 "
        return any(established in table.read_text() for table in Path("/proc/net").glob("tcp*"))

    async def work(client: Any) -> None:
        await awaited(client.upload("a", b""))
        watch = client.watch()
        await awaited(next(watch) if kind is Client else anext(watch))
        with pytest.raises(SafefileError) as kept:
            await awaited(client.stat("a"))
        assert is_connected()
        await awaited(client.close())
        while is_connected():  # noqa: ASYNC110 - the kernel has no event for this
            await asyncio.sleep(0.01)
        with pytest.raises(SafefileError) as raised:
            await awaited(next(watch) if kind is Client else anext(watch))
        assert (kept.value.code, raised.value.code) == (grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.CANCELLED)

    with serving() as service:
        using(kind(service.address), work)


def test_closing_ends_the_pause_before_a_repeat() -> None:
    with serving() as service, Client(service.address, retry=RetryPolicy(2, 900, 600, 600), timeout=900) as client:
        service.failures, service.on_failure = 1, threading.Timer(0.1, client.close).start
        with pytest.raises(SafefileError) as raised:
            client.write("a", b"")
        assert (raised.value.code, raised.value.outcome) == (grpc.StatusCode.CANCELLED, "UNKNOWN")
        with pytest.raises(ValueError, match="closed"):
            client.write("a", b"")


def test_cancelling_ends_the_wait_for_a_source() -> None:
    cancel = Cancellation()

    async def source() -> AsyncIterator[bytes]:
        yield b"x"
        cancel.cancel()
        await asyncio.Event().wait()

    async def work(client: Any) -> None:
        with pytest.raises(SafefileError) as raised:
            await client.upload("a", source(), cancel=cancel)
        assert (raised.value.code, raised.value.outcome) == (grpc.StatusCode.CANCELLED, "NOT_COMMITTED")

    with serving() as service:
        using(aio.Client(service.address), work)
