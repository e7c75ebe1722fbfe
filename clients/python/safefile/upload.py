"""Uploads, which resume after a broken connection."""

from __future__ import annotations

import collections
import threading
import time
from collections.abc import Callable, Generator, Iterator
from typing import TypeAlias

import grpc

from safefile.attempt import A, Attempt, Q, R
from safefile.cancellation import Cancellation, ending
from safefile.connection import wait
from safefile.content import Chunker, Data
from safefile.errors import SafefileError
from safefile.replay import Replay
from safefile.replay_window import PROBE_SECONDS_MAX
from safefile.source import Source
from safefile.trace_context import trace_metadata
from safefile.upload_state import UploadState
from safefile.v1.common_pb2 import MutationResult
from safefile.v1.file_ops_service_pb2 import UploadFileRequest, UploadFileResponse

# How many chunks may wait for the connection. With the flow-control window of HTTP/2 this bounds the memory.
_IN_FLIGHT_MAX = 4
# When the source fails, chunks read before get this long to reach the service, so that a later upload can resume there.
_HAND_OVER_SECONDS_MAX = 1.0

Method: TypeAlias = "grpc.StreamUnaryMultiCallable[UploadFileRequest, UploadFileResponse]"


class ExpiredError(Exception):
    """The service took no message for too long."""


def upload(
    method: Method,
    source: Source,
    state: UploadState,
    *,
    cancel: Cancellation | None,
    idle_timeout: float,
    answer_timeout: float,
) -> MutationResult:
    """Uploads the source. When the service is UNAVAILABLE, the upload resumes at the last byte that it holds."""

    def probe() -> None:
        send(method, source, state.probe(), cancel, PROBE_SECONDS_MAX, PROBE_SECONDS_MAX)

    feed = source if state.window is None else Replay(_chunks(source.pieces(0)), state.window, probe)
    while True:
        attempt = state.attempt()
        more = attempt.copy_seconds
        try:
            return send(method, feed, attempt, cancel, idle_timeout + more, answer_timeout + more)
        except SafefileError as failure:
            pause = state.pause_after(failure, attempt)
            if pause > 0 and not wait(pause, cancel):
                raise state.cancelled_after(failure) from failure
        except Exception as error:
            # The source could not be read again. The earlier attempt may have committed, so its outcome stays open.
            if state.unsettled is None:
                raise
            raise state.unsettled from error


def send(
    method: grpc.StreamUnaryMultiCallable[Q, A],
    source: Source | Replay,
    attempt: Attempt[Q, A, R],
    cancel: Cancellation | None,
    idle_timeout: float,
    answer_timeout: float,
) -> R:
    """Sends the source on one stream, no faster than the service takes it."""
    if cancel is not None and cancel.cancelled:
        raise attempt.cancelled()
    outbox: Outbox[Q] = Outbox(idle_timeout)
    call = method.future(outbox, metadata=trace_metadata())
    call.add_done_callback(lambda _: outbox.close())
    try:
        with ending(cancel, call.cancel):
            _put_all(outbox, source, attempt)
            outbox.end()
            return attempt.result_of(call.result(timeout=answer_timeout + attempt.storing_seconds()))
    except (ExpiredError, grpc.FutureTimeoutError) as error:
        raise attempt.expired() from error
    except grpc.FutureCancelledError as error:
        raise attempt.cancelled() from error
    except grpc.RpcError as error:
        raise attempt.failed(SafefileError.from_call(error)) from error
    finally:
        # Cancel first, so that the requests do not end in order.
        call.cancel()
        outbox.close()


def _put_all(outbox: Outbox[Q], source: Source | Replay, attempt: Attempt[Q, A, R]) -> None:
    """Reads the source in the caller's thread. Returns early when the service has answered."""
    if not outbox.put(attempt.header()):
        return
    if attempt.reads:
        if isinstance(source, Replay):
            attempt.read_from(can_seek=True)
            chunks = source.chunks(lambda: outbox.is_closed)
        else:
            chunks = _chunks(source.pieces(attempt.read_from(source.can_seek)))
        while (chunk := _next_of(chunks, outbox)) is not None:
            message = attempt.chunk(chunk)
            if message is None:
                continue
            if not outbox.put(message):
                return
            attempt.sent()
    # An answer before the last byte is final: the server has not been asked to commit.
    if not outbox.is_closed:
        outbox.put(attempt.last())


def _next_of(chunks: Iterator[bytes], outbox: Outbox[Q]) -> bytes | None:
    try:
        return next(chunks, None)
    except BaseException:
        outbox.hand_over()
        raise


def _chunks(pieces: Iterator[Data]) -> Generator[bytes, None, None]:
    chunker = Chunker()
    for piece in pieces:
        yield from chunker.feed(piece)
    yield from chunker.rest()


class Outbox(Iterator[Q]):
    """A short queue of messages between the caller's thread and that of the gRPC library."""

    def __init__(self, idle_timeout: float) -> None:
        self._idle_timeout = idle_timeout
        self._condition = threading.Condition()
        self._messages: collections.deque[Q] = collections.deque()
        self._is_ended = False
        self._is_idle = False
        self.is_closed = False
        """Whether the call has ended."""

    def put(self, message: Q) -> bool:
        """Adds a message. Returns when there is room for another one, or False when the call has ended."""
        with self._condition:
            self._messages.append(message)
            self._is_idle = False
            self._condition.notify_all()
            self._wait(lambda: self.is_closed or len(self._messages) < _IN_FLIGHT_MAX)
            return not self.is_closed

    def hand_over(self) -> None:
        """Waits for a short time until the library has taken all messages."""
        with self._condition:
            self._condition.wait_for(lambda: self.is_closed or self._is_idle, _HAND_OVER_SECONDS_MAX)

    def end(self) -> None:
        """Ends the requests after the queued messages."""
        with self._condition:
            self._is_ended = True
            self._condition.notify_all()

    def close(self) -> None:
        with self._condition:
            self.is_closed = True
            self._messages.clear()
            self._condition.notify_all()

    def __next__(self) -> Q:
        with self._condition:
            while not self._messages:
                if self._is_ended or self.is_closed:
                    raise StopIteration
                # The library asks for the next message once it has sent the one before.
                self._is_idle = True
                self._condition.notify_all()
                self._condition.wait()
            message = self._messages.popleft()
            self._condition.notify_all()
            return message

    def _wait(self, done: Callable[[], bool]) -> None:
        """Waits for the library, which may take up to the idle timeout for each message."""
        held = len(self._messages)
        end = time.monotonic() + self._idle_timeout
        while not done():
            if not self._condition.wait(end - time.monotonic()):
                raise ExpiredError
            if len(self._messages) < held:
                held = len(self._messages)
                end = time.monotonic() + self._idle_timeout
