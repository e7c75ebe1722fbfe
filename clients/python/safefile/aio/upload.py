"""Uploads of the asynchronous client, which resume after a broken connection."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable
from typing import Any, Generic, cast

import grpc
import grpc.aio

from safefile.aio.call_state import SEND_FAILED, broken_stream, final_status
from safefile.aio.connection import InterruptionError, interrupted, is_own, metadata, wait
from safefile.aio.replay import Replay
from safefile.aio.source import AsyncSource
from safefile.attempt import A, Attempt, Q, R
from safefile.cancellation import Cancellation
from safefile.content import Chunker, Data
from safefile.errors import SafefileError
from safefile.replay_window import PROBE_SECONDS_MAX
from safefile.upload_state import UploadState
from safefile.v1.common_pb2 import MutationResult
from safefile.v1.file_ops_service_pb2 import UploadFileRequest, UploadFileResponse


async def upload(
    method: grpc.aio.StreamUnaryMultiCallable[UploadFileRequest, UploadFileResponse],
    source: AsyncSource,
    state: UploadState,
    *,
    cancel: Cancellation | None,
    idle_timeout: float,
    answer_timeout: float,
) -> MutationResult:
    """Uploads the source. When the service is UNAVAILABLE, the upload resumes at the last byte that it holds."""

    async def probe() -> None:
        await send(method, source, state.probe(), cancel, PROBE_SECONDS_MAX, PROBE_SECONDS_MAX)

    feed = source if state.window is None else Replay(_chunks(source.pieces(0)), state.window, probe)
    while True:
        attempt = state.attempt()
        more = attempt.copy_seconds
        try:
            return await send(method, feed, attempt, cancel, idle_timeout + more, answer_timeout + more)
        except SafefileError as failure:
            pause = state.pause_after(failure, attempt)
            if pause > 0 and not await wait(pause, cancel):
                raise state.cancelled_after(failure) from failure
        except Exception as error:
            # The source could not be read again. The earlier attempt may have committed, so its outcome stays open.
            if state.unsettled is None:
                raise
            raise state.unsettled from error


async def send(
    method: grpc.aio.StreamUnaryMultiCallable[Q, A],
    source: AsyncSource | Replay,
    attempt: Attempt[Q, A, R],
    cancel: Cancellation | None,
    idle_timeout: float,
    answer_timeout: float,
) -> R:
    """Sends the source on one stream, no faster than the service takes it."""
    if cancel is not None and cancel.cancelled:
        raise attempt.cancelled()
    call = method(metadata=metadata())
    stream = Stream(call, idle_timeout)
    try:
        # It also ends a wait for the source.
        async with interrupted(cancel or Cancellation()):
            if await _write_all(stream, source, attempt):
                await stream.end()
            # An answer before the last byte is final: the server has not been asked to commit.
            return attempt.result_of(await stream.answer(answer_timeout + attempt.storing_seconds()))
    except InterruptionError as error:
        raise attempt.cancelled() from error
    except ExpiredError as error:
        raise attempt.expired() from error
    except asyncio.CancelledError as error:
        if is_own(call, cancel):
            raise attempt.cancelled() from error
        raise
    except grpc.RpcError as error:
        raise attempt.failed(SafefileError.from_call(error)) from error
    finally:
        call.cancel()


async def _write_all(stream: Stream[Q, A], source: AsyncSource | Replay, attempt: Attempt[Q, A, R]) -> bool:
    """Sends the header and the source. Returns False when the call has ended meanwhile."""
    if not await stream.write(attempt.header()):
        return False
    if attempt.reads:
        if isinstance(source, Replay):
            attempt.read_from(can_seek=True)
            chunks = source.chunks(lambda: stream.is_answered)
        else:
            chunks = _chunks(source.pieces(attempt.read_from(source.can_seek)))
        async with contextlib.aclosing(chunks):
            async for chunk in chunks:
                message = attempt.chunk(chunk)
                if message is None:
                    continue
                if not await stream.write(message):
                    return False
                attempt.sent()
    return not stream.is_answered and await stream.write(attempt.last())


async def _chunks(pieces: AsyncIterator[Data]) -> AsyncGenerator[bytes, None]:
    chunker = Chunker()
    async for piece in pieces:
        for chunk in chunker.feed(piece):
            yield chunk
    for chunk in chunker.rest():
        yield chunk


class ExpiredError(Exception):
    """The service took no message, or gave no answer, for too long."""


class Stream(Generic[Q, A]):
    """A call that sends messages.

    When a message cannot be sent, the gRPC library replaces the status of the call by an INTERNAL of its own, before or
    after the server's status has come. A callback sees only the first of the two, and the awaited call only the last.
    So this class looks at both, and reports that of the server.
    """

    def __init__(self, call: grpc.aio.StreamUnaryCall[Q, A], idle_timeout: float) -> None:
        self._call = call
        self._idle_timeout = idle_timeout
        self._status: grpc.aio.AioRpcError | None = None
        call.add_done_callback(self._note)

    @property
    def is_answered(self) -> bool:
        return self._call.done()

    async def write(self, message: Q) -> bool:
        """Sends a message. Returns when the connection has taken it, or False when the call has ended; `answer` says
        why.
        """
        if self.is_answered:
            return False
        try:
            async with asyncio.timeout(self._idle_timeout):
                await self._call.write(message)
        except TimeoutError as error:
            raise ExpiredError from error
        except (asyncio.InvalidStateError, grpc.RpcError):
            return False
        return True

    async def end(self) -> None:
        """Ends the requests. If that fails, the call has ended before; `answer` says why."""
        try:
            with contextlib.suppress(asyncio.InvalidStateError, grpc.RpcError, grpc.aio.InternalError):
                async with asyncio.timeout(self._idle_timeout):
                    await self._call.done_writing()
        except TimeoutError as error:
            raise ExpiredError from error

    async def answer(self, seconds: float) -> A:
        return await self._within(seconds, self._call)

    async def read(self) -> A | None:
        """The next answer of a call that has several. None after the last."""
        answer: A = await self._within(self._idle_timeout, cast(Any, self._call).read())
        return None if answer is grpc.aio.EOF else answer

    async def _within(self, seconds: float, answer: Awaitable[A]) -> A:
        try:
            async with asyncio.timeout(seconds):
                return await answer
        except TimeoutError as error:
            raise ExpiredError from error
        except grpc.aio.AioRpcError as error:
            if error.details() != SEND_FAILED:
                raise
            raise (self._status or broken_stream()) from error

    def _note(self, call: Any) -> None:
        status = final_status(call)
        if status.code() is not grpc.StatusCode.OK and status.details() != SEND_FAILED:
            self._status = status
