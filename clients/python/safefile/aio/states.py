"""One whole state of a tree after another."""

from __future__ import annotations

import os
import weakref
from collections.abc import AsyncIterator
from types import TracebackType
from typing import Self

import grpc

from safefile.aio.connection import Connection
from safefile.aio.state_receiver import FollowedTree, StateReceiver
from safefile.cancellation import Cancellation, following
from safefile.errors import SafefileError
from safefile.loop import Loop
from safefile.state import State, TreeCopy
from safefile.trouble import TroubleReporter


class States(AsyncIterator[State]):
    """The result of `follow`. It ends when it is closed or dropped."""

    def __init__(
        self, connection: Connection, tree: FollowedTree, cancel: Cancellation | None, reporter: TroubleReporter
    ) -> None:
        self._connection = connection
        self._tree = tree
        self._stop = following(cancel, connection.closing)
        self._loop = Loop(connection.settings.retry, reporter, self._stop)
        self._receiver: StateReceiver | None = None
        self._is_refused = False
        self._is_current = False
        self._state: State | None = None
        self._is_closed = False
        weakref.finalize(self, self._stop.cancel).atexit = False

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> State:
        try:
            while True:
                before = self._state
                state = self._state = await self._after(before)
                if state != before:
                    return state
        except SafefileError:
            if self._is_closed:
                raise StopAsyncIteration from None
            self._stop.cancel()
            raise

    async def _after(self, before: State | None) -> State:
        if self._is_current:
            self._loop.recovered()
        while True:
            self._is_current = False
            try:
                state = await (self._read(before) if before is None or self._is_refused else self._receive(before))
            except SafefileError as failure:
                if self._receiver is not None:
                    self._receiver.stop.cancel()
                self._receiver = None
                # A follower that gets no stream to keep open still reads after each pause.
                self._is_refused = failure.code is grpc.StatusCode.RESOURCE_EXHAUSTED
                await self._connection.wait(self._loop.pause_after(failure), self._stop)
            else:
                self._is_refused, self._loop.is_running = False, True
                return state

    async def _read(self, before: State | None) -> State:
        copy = TreeCopy(self._tree.path, before)
        copy.apply(await self._tree.read(self._tree.request_after(copy.resume_token), self._stop))
        return copy.state()

    async def _receive(self, before: State) -> State:
        # A child of a fork has none of its parent's threads.
        if self._receiver is None or self._receiver.pid != os.getpid():
            self._receiver = StateReceiver(self._connection, self._tree, before, self._stop)
        state, self._is_current = await self._receiver.take()
        return state

    async def aclose(self) -> None:
        self._is_closed = True
        self._stop.cancel()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None
    ) -> None:
        await self.aclose()
