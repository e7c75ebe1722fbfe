"""Receives the states of a followed tree in the background."""

from __future__ import annotations

import dataclasses
import math
import os
import threading
from collections.abc import Awaitable, Callable

import grpc

from safefile.aio.connection import Connection, Incoming
from safefile.aio.follow import Watch
from safefile.cancellation import Cancellation, following
from safefile.errors import SafefileError, cancelled
from safefile.state import ReceivedState, State, TreeCopy
from safefile.v1.file_ops_service_pb2 import ReadFilesRequest, ReadFilesResponse


@dataclasses.dataclass(frozen=True)
class FollowedTree:
    """A tree, and the calls that follow it from a resume token."""

    path: str
    request_after: Callable[[str], ReadFilesRequest]
    read: Callable[[ReadFilesRequest, Cancellation], Awaitable[ReceivedState]]
    stream: Callable[[str], Incoming[ReadFilesResponse]]


class StateReceiver:
    """Lets a slow caller skip to the newest state. Its first failure ends it."""

    def __init__(self, connection: Connection, tree: FollowedTree, base: State, stop: Cancellation) -> None:
        self.pid = os.getpid()
        self.stop = following(stop)
        self._connection = connection
        self._tree = tree
        self._copy = TreeCopy(tree.path, base)
        self._lock = threading.Lock()
        self._arrived = Cancellation()
        self._failure: Exception | None = None
        # The service has said that it watches the tree, and a state has come after that.
        self._is_watched = self._is_current = False
        connection.spawn(self._run)

    async def take(self) -> tuple[State, bool]:
        """The newest state, once one has come since this last returned, and whether it came from a watched tree."""
        await self._connection.wait(math.inf, self._arrived, self.stop)
        with self._lock:
            if self._failure is not None:
                raise self._failure
            if self.stop.cancelled:
                raise cancelled(None, None)
            self._arrived = Cancellation()
            return self._copy.state(), self._is_current

    async def _run(self) -> None:
        try:
            await self._receive()
        except Exception as failure:
            self._failure = failure
        with self._lock:
            self._arrived.cancel()

    async def _receive(self) -> None:
        token = self._copy.resume_token
        received = ReceivedState(request := self._tree.request_after(token))
        async with Watch(
            self._connection, lambda _: self._tree.stream(token), lambda _: None, None, self.stop, is_endless=True
        ) as messages:
            async for message in messages:
                received.take(message)
                self._is_watched |= not received.has_begun
                if received.is_whole:
                    self._publish(received)
                    received = ReceivedState(request)
        if received.has_begun:
            self._publish(received)
        raise SafefileError(grpc.StatusCode.UNAVAILABLE, "The replica has ended the stream of states.")

    def _publish(self, received: ReceivedState) -> None:
        with self._lock:
            try:
                self._copy.apply(received)
            except SafefileError as failure:
                # The copy is no state of the files now, so nobody may take it.
                self._failure = failure
                raise
            self._is_current = self._is_watched
            self._arrived.cancel()
