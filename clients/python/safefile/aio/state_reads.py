"""The calls that read several files as one state."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Iterable
from typing import Unpack

from safefile.aio.connection import Incoming, metadata
from safefile.aio.follow import Watch
from safefile.aio.states import States
from safefile.aio.updates import Updates
from safefile.cancellation import Cancellation
from safefile.keywords import checks_keywords
from safefile.options import CallOptions
from safefile.path import StrPath, path_of, paths_of
from safefile.state import ReceivedState, State
from safefile.v1.file_ops_service_pb2 import ReadFilesRequest, ReadFilesResponse, WatchFilesRequest, WatchFilesResponse


@checks_keywords
class StateReads(Updates):
    """A part of `Client`."""

    async def read_files(
        self, paths: Iterable[StrPath], *, without_contents: bool = False, **options: Unpack[CallOptions]
    ) -> State:
        """Reads up to 10,000 paths with 64 MiB as one state. A missing path is a result, and no error."""
        request = ReadFilesRequest(paths=paths_of(paths), without_contents=without_contents)
        return await self._state(request, None, options)

    async def read_tree(
        self, tree: StrPath = "", *, without_contents: bool = False, **options: Unpack[CallOptions]
    ) -> State:
        """Like `read_files`, for all that lies below a directory. A tree that does not exist has no entries."""
        return await self._state(ReadFilesRequest(tree=path_of(tree), without_contents=without_contents), None, options)

    def follow(
        self,
        tree: StrPath = "",
        *,
        without_contents: bool = False,
        volume: str | None = None,
        cancel: Cancellation | None = None,
    ) -> States:
        """Yields the present state of a tree, and a new one whenever it has changed.

            async for state in client.follow("conf"):
                print(state.files["conf/app.json"].data)

        It reads only what has changed, and outlasts gaps and failovers. A busy consumer skips to the newest state.
        """
        path, name = path_of(tree), self._settings.volume if volume is None else volume

        def read(before: State | None, stop: Cancellation) -> Awaitable[State]:
            since = "" if before is None else before.resume_token
            request = ReadFilesRequest(tree=path, without_contents=without_contents, changed_since=since)
            return self._state(request, before, {"volume": name, "cancel": stop})

        def watch(token: str) -> Incoming[WatchFilesResponse]:
            request = WatchFilesRequest(
                volume=name, path=path, recursive=True, follow_releases=True, resume_token=token
            )
            return self._files.WatchFiles(request, metadata=metadata())

        return States(self._connection, read, watch, cancel)

    async def _state(self, request: ReadFilesRequest, before: State | None, options: CallOptions) -> State:
        request.volume = self._volume(options)
        cancel, timeout, began = options.get("cancel"), options.get("timeout"), time.monotonic()

        def start(_: str) -> Incoming[ReadFilesResponse]:
            left = None if timeout is None else max(0.0, began + timeout - time.monotonic())
            return self._files.ReadFiles(request, timeout=left, metadata=metadata())

        async def attempt() -> State:
            received = ReceivedState(request)
            async with Watch(self._connection, start, lambda _: None, None, cancel, is_endless=True) as messages:
                async for message in messages:
                    received.take(message)
            return received.state(before)

        return await self._connection.repeated(attempt, cancel)
