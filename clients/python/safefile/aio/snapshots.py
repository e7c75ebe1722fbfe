"""Named states of trees."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Sequence
from typing import Unpack

from safefile import past_requests
from safefile.aio.connection import Connection
from safefile.aio.service import Service
from safefile.keywords import checks_keywords
from safefile.options import CallOptions, SnapshotListOptions, SnapshotOptions
from safefile.path import StrPath
from safefile.v1 import snapshot_service_pb2 as v1
from safefile.v1.snapshot_service_pb2_grpc import SnapshotServiceStub


@checks_keywords
class Snapshots(Service):
    """Named states of trees; `client.snapshots`. The path "" is the whole volume."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._stub = SnapshotServiceStub(connection.channel)

    async def create(
        self,
        path: StrPath,
        name: str,
        *,
        on_progress: Callable[[v1.SnapshotProgress], object] | None = None,
        **options: Unpack[SnapshotOptions],
    ) -> v1.CreateSnapshotResponse:
        """Captures a tree and gives its state a name. There is no timeout; `on_progress` is called every second.

        After a broken connection it goes on, at any replica. Check `snapshot.left_out_count` in the answer: the
        snapshot is made also if the capture has to leave entries out.
        """
        request = past_requests.create_snapshot(self._volume(options), path, name, options)
        request.lock_id = request.lock_id or self._connection.own_locks.in_scope(request.volume, [request.path])
        breaks_max, made = past_requests.SNAPSHOT_BREAKS_MAX, None
        with self._connection.own_locks.noticing():
            events = self._stream(self._stub.CreateSnapshot, request, options.get("cancel"), breaks_max=breaks_max)
            async with events:
                async for event in events:
                    if event.HasField("snapshot"):
                        made = event
                    elif on_progress is not None:
                        on_progress(event.progress)
        return past_requests.present(made)

    async def get(self, name: str, **options: Unpack[CallOptions]) -> v1.Snapshot:
        """Describes a snapshot. Fails with BACKUP_VERSION when there is none of that name."""
        request = v1.GetSnapshotRequest(volume=self._volume(options), name=name)
        return (await self._ask(self._stub.GetSnapshot, request, options)).snapshot

    async def list(self, path: StrPath = "", **options: Unpack[SnapshotListOptions]) -> Sequence[v1.Snapshot]:
        """All snapshots whose trees have `path` or lie below it, oldest first."""
        request = past_requests.list_snapshots(self._volume(options), path, options)
        pages = self._connection.pages(self._stub.ListSnapshots, request, options)
        return [each async for page in pages for each in page.snapshots]

    async def find(self, path: StrPath = "", **options: Unpack[SnapshotListOptions]) -> AsyncIterator[v1.Snapshot]:
        """Yields what `list` returns. It fetches each page when the one before is used up, so you can stop early."""
        request = past_requests.list_snapshots(self._volume(options), path, options)
        async for page in self._connection.pages(self._stub.ListSnapshots, request, options):
            for each in page.snapshots:
                yield each

    async def delete(self, name: str, **options: Unpack[CallOptions]) -> v1.Snapshot:
        """Deletes a snapshot and returns it. Fails with BACKUP_VERSION when there is none of that name."""
        snapshot = await self.get(name, **options)
        # With the id, a repeated call cannot delete a later snapshot of that name.
        request = v1.DeleteSnapshotRequest(volume=self._volume(options), name=name, snapshot_id=snapshot.snapshot_id)
        await self._ask(self._stub.DeleteSnapshot, request, options)
        return snapshot
