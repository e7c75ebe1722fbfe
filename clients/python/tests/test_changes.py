import asyncio

import grpc
import pytest

from safefile import Client, SafefileError, aio
from safefile.v1.file_ops_service_pb2 import WatchFilesResponse, WatchGap
from tests.conftest import Replica
from tests.service import serving


def test_only_changes_come_and_a_token_goes_on(real: Client, folder: str) -> None:
    with real.changes(folder) as changes:
        real.write(f"{folder}/a", b"")
        assert next(changes).revision.path == f"{folder}/a"
    real.write(f"{folder}/b", b"")
    with real.changes(folder, resume_token=changes.resume_token) as later:
        assert next(later).revision.path == f"{folder}/b"
    assert list(later) == []


def test_with_asyncio(replica: Replica, folder: str) -> None:
    async def main() -> str:
        async with aio.Client(replica.address) as client, client.changes(folder) as changes:
            await client.write(folder, b"")
            return (await anext(changes)).revision.path

    assert asyncio.run(main()) == folder


def test_a_gap_is_an_error() -> None:
    with serving() as service, Client(service.address) as client:
        service.events = [WatchFilesResponse(resume_token="behind", gap=WatchGap())]
        changes = client.changes()
        for _ in range(2):
            with pytest.raises(SafefileError) as raised:
                next(changes)
            assert (raised.value.code, raised.value.metadata["resume_token"]) == (grpc.StatusCode.DATA_LOSS, "behind")
            assert raised.value.reason == "WATCH_GAP"
        assert changes.resume_token == "1"  # noqa: S105
