"""What the conformance cases cannot show of `follow` and `lead`."""

import asyncio
from typing import Any

import grpc
import pytest

from safefile import Client, HeldLock, SafefileError, Transaction, aio
from safefile.content import crc32c
from safefile.state import ReceivedState
from safefile.v1.common_pb2 import FILE_TYPE_FILE, FileInfo
from safefile.v1.file_ops_service_pb2 import ReadFilesRequest, ReadFilesResponse, StateEntry, StateTrailer
from tests.conftest import Replica
from tests.test_failover import using


def test_a_follower_outlasts_a_timeout_reaches_the_newest_state_and_ends_when_dropped(
    replica: Replica, folder: str
) -> None:
    async def work(client: Any) -> None:
        tasks = asyncio.all_tasks()
        states = client.follow(folder)
        first = await anext(states)
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.05):
                await anext(states)
        for text in "123":
            await client.transaction(Transaction().write(f"{folder}/a", text).write(f"{folder}/b", text))
        texts: list[bytes] = []
        while texts != [b"3", b"3"]:
            texts = [each.data for each in (await anext(states)).files.values()]
            assert texts[0] == texts[1]
        assert not first.files
        del states
        await asyncio.wait(asyncio.all_tasks() - tasks)

    using(aio.Client(replica.address), work)


@pytest.mark.parametrize(("data", "summed", "ends"), [(b"ab", b"ab", False), (b"ab", b"xy", True), (b"a", b"a", True)])
def test_a_damaged_state_is_an_error(data: bytes, summed: bytes, ends: bool) -> None:
    received = ReceivedState(ReadFilesRequest(tree=""))
    entry = StateEntry(path="a", file=FileInfo(type=FILE_TYPE_FILE, size_bytes=2), data=data, crc32c=crc32c(summed))
    with pytest.raises(SafefileError) as raised:  # noqa: PT012
        received.take(ReadFilesResponse(entries=[entry], trailer=StateTrailer() if ends else None))
        received.state()
    assert raised.value.code is grpc.StatusCode.DATA_LOSS


def test_the_blocking_client_refuses_asynchronous_work(real: Client, folder: str) -> None:
    work: Any = asyncio.sleep
    with pytest.raises(TypeError, match="never ran"):
        real.lead(folder, work)
    assert real.leader(folder) is None


def test_a_leader_stands_again_after_a_wrapped_loss_but_not_after_that_of_another_lock(
    real: Client, folder: str
) -> None:
    terms: list[int] = []

    def work(held: HeldLock) -> None:
        terms.append(held.fencing_token)
        if len(terms) == 1:
            real.locks.break_(held.lock_id, "a test")
            raise OSError("as a library reports it")
        with real.locks.hold(f"{folder}-other") as other:
            real.locks.break_(other.lock_id, "a test")
            real.write(folder, b"")

    with pytest.raises(SafefileError, match="has ended"):
        real.lead(folder, work)
    assert (len(set(terms)), real.leader(folder)) == (2, None)
