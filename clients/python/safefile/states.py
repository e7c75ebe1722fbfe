# Generated from aio/states.py by `dev.sh blocking`. Do not edit.
"""One whole state of a tree after another."""

from __future__ import annotations

import math
import os
import weakref
from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Self

from safefile.cancellation import Cancellation, following
from safefile.connection import Connection, Incoming
from safefile.errors import SafefileError, cancelled
from safefile.follow import Watch
from safefile.retry import Backoff
from safefile.state import State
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
    ) -> None:
        self._connection = connection
        self._read = read
        self._stop = following(cancel, connection.closing)
        self._trigger = _Trigger(connection, watch, self._stop)
        self._state: State | None = None
        self._is_closed = False
        weakref.finalize(self, self._stop.cancel).atexit = False

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> State:
        try:
            while True:
                before = self._state
                state = self._state = self._read(None, self._stop) if before is None else self._after(before)
                if state != before:
                    return state
        except SafefileError:
            if self._is_closed:
                raise StopIteration from None
            self._stop.cancel()
            raise

    def _after(self, before: State) -> State:
        self._trigger.wait(before.resume_token)
        backoff = Backoff(self._connection.settings.retry)
        try:
            while True:
                try:
                    return self._read(before, self._stop)
                except SafefileError as failure:
                    self._connection.wait(backoff.pause_after(failure), self._stop)
        except BaseException:
            # A caller whose own timeout has ended this read may ask again.
            self._trigger.fire()
            raise

    def close(self) -> None:
        self._is_closed = True
        self._stop.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()


class _Trigger:
    """Watches in the background, so that all changes since the last `wait` cause one read."""

    def __init__(
        self, connection: Connection, start: Callable[[str], Incoming[WatchFilesResponse]], stop: Cancellation
    ) -> None:
        self._connection = connection
        self._start = start
        self._stop = stop
        self._fired = Cancellation()
        self._failure: Exception | None = None
        self._watching_pid = 0

    def fire(self) -> None:
        self._fired.cancel()

    def wait(self, token: str) -> None:
        """The first call in a process begins the watch, at `token`."""
        if self._watching_pid != os.getpid():
            self._watching_pid = os.getpid()
            self._connection.spawn(lambda: self._run(token))
        self._connection.wait(math.inf, self._fired, self._stop)
        self._fired = Cancellation()
        if self._failure is not None:
            self.fire()
            raise self._failure
        if self._stop.cancelled:
            raise cancelled(None, None)

    def _run(self, token: str) -> None:
        connection, backoff = self._connection, Backoff(self._connection.settings.retry)
        try:
            while not self._stop.cancelled:
                events = Watch(connection, self._start, lambda e: e.resume_token, token, self._stop, is_endless=True)
                try:
                    for event in events:
                        token = event.resume_token
                        backoff.reset()
                        if event.HasField("gap") or _ends_operation(event):
                            self.fire()
                    pause = backoff.pause()
                except SafefileError as failure:
                    pause = backoff.pause_after(failure)
                connection.wait(pause, self._stop)
        except Exception as failure:
            self._failure = failure
            self.fire()


def _ends_operation(event: WatchFilesResponse) -> bool:
    return event.HasField("change") and (event.change.ends_operation or not event.change.HasField("ends_operation"))
