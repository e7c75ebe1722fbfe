# Generated from aio/state_reads.py by `dev.sh blocking`. Do not edit.
"""The calls that read several files as one state."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import Unpack

from safefile.cancellation import Cancellation
from safefile.connection import Incoming, metadata
from safefile.follow import Watch
from safefile.keywords import checks_keywords
from safefile.options import CallOptions
from safefile.path import StrPath, path_of, paths_of
from safefile.state import ReceivedState, State
from safefile.state_receiver import FollowedTree
from safefile.states import States
from safefile.trouble import TroubleHandler, TroubleReporter
from safefile.updates import Updates
from safefile.v1.file_ops_service_pb2 import ReadFilesRequest, ReadFilesResponse


@checks_keywords
class StateReads(Updates):
    """A part of `Client`."""

    def read_files(
        self, paths: Iterable[StrPath], *, without_contents: bool = False, **options: Unpack[CallOptions]
    ) -> State:
        """Reads up to 10,000 paths with 64 MiB as one state. A missing path is a result, and no error."""
        request = ReadFilesRequest(paths=paths_of(paths), without_contents=without_contents)
        return self._receive_state(request, options).state()

    def read_tree(self, tree: StrPath = "", *, without_contents: bool = False, **options: Unpack[CallOptions]) -> State:
        """Like `read_files`, for all that lies below a directory. A tree that does not exist has no entries."""
        request = ReadFilesRequest(tree=path_of(tree), without_contents=without_contents)
        return self._receive_state(request, options).state()

    def follow(
        self,
        tree: StrPath = "",
        *,
        without_contents: bool = False,
        volume: str | None = None,
        cancel: Cancellation | None = None,
        on_trouble: TroubleHandler | None = None,
    ) -> States:
        """Yields the present state of a tree, and a new one whenever it has changed.

            for state in client.follow("conf"):
                print(state.text("conf/app.json"))

        It gets only what has changed. A busy consumer skips to the newest state. It waits for the service, and after
        the first state outlasts all trouble. `on_trouble` is called when trouble begins or its reason changes, and with
        None when it is over. Without it, trouble that lasts for 10 s goes to the logger `safefile`.
        """
        path, name = path_of(tree), self._settings.volume if volume is None else volume

        def request_after(token: str) -> ReadFilesRequest:
            return ReadFilesRequest(volume=name, tree=path, without_contents=without_contents, changed_since=token)

        def read(request: ReadFilesRequest, stop: Cancellation) -> ReceivedState:
            return self._receive_state(request, {"volume": name, "cancel": stop}, is_once=True)

        def stream(token: str) -> Incoming[ReadFilesResponse]:
            request = request_after(token)
            request.follow = True
            return self._files.ReadFiles(request, metadata=metadata())

        followed = FollowedTree(path, request_after, read, stream)
        return States(self._connection, followed, cancel, TroubleReporter(f'follow of "{path}"', on_trouble))

    def _receive_state(
        self, request: ReadFilesRequest, options: CallOptions, *, is_once: bool = False
    ) -> ReceivedState:
        request.volume = self._volume(options)
        cancel, timeout, began = options.get("cancel"), options.get("timeout"), time.monotonic()

        def start(_: str) -> Incoming[ReadFilesResponse]:
            left = None if timeout is None else max(0.0, began + timeout - time.monotonic())
            return self._files.ReadFiles(request, timeout=left, metadata=metadata())

        def attempt() -> ReceivedState:
            received = ReceivedState(request)
            with Watch(self._connection, start, lambda _: None, None, cancel, is_endless=True) as messages:
                for message in messages:
                    received.take(message)
            return received

        retry = self._connection.retry().within(timeout)
        return self._connection.repeated(attempt, cancel, retry.once() if is_once else retry)
