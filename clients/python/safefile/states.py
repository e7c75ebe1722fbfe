# Generated from aio/states.py by `dev.sh blocking`. Do not edit.
"""One whole state of a tree after another."""

from __future__ import annotations

import math
import os
import weakref
from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Self

import grpc

from safefile.cancellation import Cancellation, following
from safefile.connection import Connection, Incoming
from safefile.errors import SafefileError, cancelled
from safefile.follow import Watch
from safefile.loop import Loop
from safefile.state import State
from safefile.trouble import TroubleReporter
from safefile.v1.file_ops_service_pb2 import WatchFilesResponse


class States(Iterator[State]):
    """The result of `follow`. It ends when it is closed or dropped.

    Each state comes from one ReadFiles, so the service vouches for it. The watch only says when to read again.
    """

    def __init__(
        self,
        connection: Connection,
        read: Callable[[State | None, Cancellation], State],
        watch: Callable[[str], Incoming[WatchFilesResponse]],
        cancel: Cancellation | None,
        reporter: TroubleReporter,
    ) -> None:
        self._connection = connection
        self._read = read
        self._stop = following(cancel, connection.closing)
        self._loop = Loop(connection.settings.retry, reporter, self._stop)
        self._watch = watch
        self._trigger = _Trigger(connection, watch, self._stop)
        # It stays set when a caller's own timeout ends a read, so that the caller may ask again.
        self._is_due = True
        self._state: State | None = None
        self._is_closed = False
        weakref.finalize(self, self._stop.cancel).atexit = False

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> State:
        try:
            while True:
                before = self._state
                state = self._state = self._after(before)
                if state != before:
                    return state
        except SafefileError:
            if self._is_closed:
                raise StopIteration from None
            self._stop.cancel()
            raise

    def _after(self, before: State | None) -> State:
        if not self._is_due and self._trigger.is_watching:
            self._loop.recovered()
        while True:
            try:
                if before is not None and not self._is_due:
                    self._trigger.wait(before.resume_token, is_stale=self._loop.is_failing)
                self._is_due = True
                state = self._read(before, self._stop)
            except SafefileError as failure:
                self._trigger.stop.cancel()
                self._trigger = _Trigger(self._connection, self._watch, self._stop)
                # A follower that gets no stream for its watch still reads after each pause.
                self._is_due |= failure.code is grpc.StatusCode.RESOURCE_EXHAUSTED
                self._connection.wait(self._loop.pause_after(failure), self._stop)
            else:
                self._is_due, self._loop.is_running = False, True
                return state

    def close(self) -> None:
        self._is_closed = True
        self._stop.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()


class _Trigger:
    """Watches in the background, so that all changes since the last `wait` cause one read. A failure ends it."""

    def __init__(
        self, connection: Connection, start: Callable[[str], Incoming[WatchFilesResponse]], stop: Cancellation
    ) -> None:
        self._connection = connection
        self._start = start
        self.stop = following(stop)
        self._fired = Cancellation()
        self._failure: Exception | None = None
        self._watching_pid = 0
        self._has_fired = False

    @property
    def is_watching(self) -> bool:
        return self._has_fired and self._failure is None

    def wait(self, token: str, *, is_stale: bool) -> None:
        """The first call in a process begins the watch, at `token`. With `is_stale`, its first message counts as a
        change.
        """
        if self._watching_pid != os.getpid():
            self._watching_pid = os.getpid()
            self._connection.spawn(lambda: self._run(token, is_stale))
        self._connection.wait(math.inf, self._fired, self.stop)
        self._fired, self._has_fired = Cancellation(), True
        if self._failure is not None:
            self._fired.cancel()
            raise self._failure
        if self.stop.cancelled:
            raise cancelled(None, None)

    def _run(self, token: str, is_stale: bool) -> None:
        events = Watch(
            self._connection, self._start, lambda e: e.resume_token, token, self.stop, is_endless=True, is_once=True
        )
        try:
            for event in events:
                if is_stale or event.HasField("gap") or _ends_operation(event):
                    self._fired.cancel()
                is_stale = False
            self._failure = SafefileError(grpc.StatusCode.UNAVAILABLE, "The replica has ended the watch.")
        except Exception as failure:
            self._failure = failure
        self._fired.cancel()


def _ends_operation(event: WatchFilesResponse) -> bool:
    return event.HasField("change") and (event.change.ends_operation or not event.change.HasField("ends_operation"))
