"""Watches, which resume after a broken connection."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Generic, Self, TypeVar

import grpc

from safefile.cancellation import Cancellation, following
from safefile.connection import Connection, Incoming
from safefile.errors import SafefileError, cancelled

A = TypeVar("A")


class Watch(Iterator[A], Generic[A]):
    """Yields the messages of a stream until it ends or is closed.

    When the service is UNAVAILABLE, for example because its replica drains, the stream resumes after the last message
    seen, on another replica if the client has several addresses. `close`, or
    the end of a `with` block, ends it. Another thread may close it, too; the iteration then ends without an error.
    """

    def __init__(
        self,
        connection: Connection,
        start: Callable[[str], Incoming[A]],
        position_of: Callable[[A], str | None],
        position: str | None,
        cancel: Cancellation | None,
        *,
        is_endless: bool = False,
        is_once: bool = False,
    ) -> None:
        """`start` opens the stream after a position; `position_of` returns that of a message, or None for none.

        An endless stream has heartbeats, so it also resumes when it falls silent, and never gives up once it has begun.
        Without a first `position`, the stream is opened only once.
        """
        self._is_endless = is_endless
        self._idle_timeout = connection.settings.idle_timeout
        self._watchdog = connection.watchdog
        self._start = start
        self._position_of = position_of
        self._position = position or ""
        self._can_resume = position is not None
        self._cancel = cancel
        self._retry = connection.retry().once() if is_once else connection.retry()
        self._call: Incoming[A] | None = None
        self._forget_call: Callable[[], object] = lambda: None
        self._ended = False
        # Ends a wait for messages, or a pause between attempts.
        self._stop = following(cancel)
        self._wait = connection.wait

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> A:
        while not self._ended:
            try:
                return self._receive()
            except StopIteration:
                self.close()
                raise
            except SafefileError as failure:
                self._pause_after(failure)
        if self._cancel is not None and self._cancel.cancelled:
            raise cancelled(None, None)
        raise StopIteration

    def close(self) -> None:
        self._ended = True
        self._stop.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()

    def _receive(self) -> A:
        idle = None
        try:
            if self._call is None:
                self._call = self._start(self._position)
                self._forget_call()
                self._forget_call = self._stop.add(self._call.cancel)
            idle = self._watchdog.timer(self._idle_timeout, self._call.cancel)
            with idle.during() if self._is_endless else contextlib.nullcontext():
                message = next(self._call)
        except grpc.RpcError as error:
            if idle is not None and idle.expired:
                raise silent(self._idle_timeout) from error
            raise SafefileError.from_call(error) from error
        position = self._position_of(message)
        self._position, self._can_resume = position or "", position is not None
        self._retry.persist(self._is_endless)
        self._retry.reset()
        return message

    def _pause_after(self, failure: SafefileError) -> None:
        self._call = None
        if not self._stop.cancelled:
            try:
                if not self._can_resume:
                    raise failure
                pause = self._retry.pause_after(failure)
            except SafefileError:
                self.close()
                raise
            self._wait(pause, self._stop)
        if self._stop.cancelled:
            self._ended = True


def silent(seconds: float) -> SafefileError:
    message = f"The replica sent nothing for {seconds:g} s, not even a heartbeat."
    return SafefileError(grpc.StatusCode.UNAVAILABLE, message)
