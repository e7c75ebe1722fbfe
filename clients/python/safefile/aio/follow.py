"""Watches of the asynchronous client, which resume after a broken connection."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from types import TracebackType
from typing import Generic, Self, TypeVar

import grpc
import grpc.aio

from safefile.aio.connection import Connection, Incoming, bind_call, is_own
from safefile.cancellation import Cancellation, following
from safefile.errors import SafefileError, cancelled
from safefile.follow import silent

A = TypeVar("A")


class Watch(AsyncIterator[A], Generic[A]):
    """Yields the messages of a stream until it ends or is closed.

    When the service is UNAVAILABLE, for example because its replica drains, the stream resumes after the last message
    seen, on another replica if the client has several addresses. `aclose`,
    or the end of an `async with` block, ends it. Another task may close it, too; the iteration then ends without an
    error.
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
        self._start = start
        self._position_of = position_of
        self._position = position or ""
        self._can_resume = position is not None
        self._cancel = cancel
        self._retry = connection.retry().once() if is_once else connection.retry()
        self._call: Incoming[A] | None = None
        self._ended = False
        # Ends a wait for messages, or a pause between attempts.
        self._stop = following(cancel)
        self._wait = connection.wait

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> A:
        while not self._ended:
            try:
                return await self._receive()
            except StopAsyncIteration:
                await self.aclose()
                raise
            except asyncio.CancelledError as error:
                was_stopped, is_ours = self._stop.cancelled, is_own(self._call, self._stop)
                await self.aclose()
                if not is_ours:
                    raise
                # Not this watch, but the whole client was closed.
                if not was_stopped:
                    raise cancelled(None, None) from error
            except SafefileError as failure:
                await self._pause_after(failure)
        if self._cancel is not None and self._cancel.cancelled:
            raise cancelled(None, None)
        raise StopAsyncIteration

    async def aclose(self) -> None:
        self._stop.cancel()
        self._end()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None
    ) -> None:
        await self.aclose()

    def _end(self) -> None:
        self._ended = True
        if self._call is not None:
            self._call.cancel()

    async def _receive(self) -> A:
        try:
            if self._call is None:
                self._call = self._start(self._position)
                bind_call(self._stop, self._call)
            async with asyncio.timeout(self._idle_timeout if self._is_endless else None):
                message: A = await self._call.read()
        except TimeoutError as error:
            # The timeout has cancelled the call.
            raise silent(self._idle_timeout) from error
        except grpc.RpcError as error:
            raise SafefileError.from_call(error) from error
        if message is grpc.aio.EOF:
            raise StopAsyncIteration
        position = self._position_of(message)
        self._position, self._can_resume = position or "", position is not None
        self._retry.persist(self._is_endless)
        self._retry.reset()
        return message

    async def _pause_after(self, failure: SafefileError) -> None:
        if self._call is not None:
            self._call.cancel()
        self._call = None
        if not self._stop.cancelled:
            try:
                if not self._can_resume:
                    raise failure
                pause = self._retry.pause_after(failure)
            except SafefileError:
                await self.aclose()
                raise
            await self._wait(pause, self._stop)
        if self._stop.cancelled:
            self._ended = True
