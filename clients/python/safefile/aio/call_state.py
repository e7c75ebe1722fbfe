"""Sends a call of the client for asyncio to the current replica.

While an interceptor waits for the answer, as OpenTelemetry's does, grpc.aio blocks `write` for ever, and `cancel` does
not reach the server. So written messages pass the interceptors as an iterator, and a last interceptor takes hold of the
call of gRPC itself.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from typing import Any

import grpc
import grpc.aio

from safefile.aio.closing import calls_of
from safefile.failover import Failover, Route, is_movable, no_replica_in_time, status_of
from safefile.method import Method
from safefile.replica_version import refusal_of

# How the gRPC library describes a message that it could not send. The server's status may come before or after it.
SEND_FAILED = "Internal error from Core"

_STARTING: contextvars.ContextVar[CallState] = contextvars.ContextVar("safefile_call")


class CallState:
    """One call.

    waiting:  no replica is chosen yet. `_start` leads to started; `abort` leads to done.
    started:  the interceptors have the call, and then gRPC. Its status or `abort` lead to done.
    done:     the callbacks have run.
    """

    _inner: Any = None

    def __init__(
        self, failover: Failover, method: Method, request: Any, timeout: float | None, options: dict[str, Any]
    ) -> None:
        loop = self._loop = asyncio.get_event_loop()
        self._failover = failover
        self._deadline = None if timeout is None else loop.time() + timeout
        self._outer: Any = None
        self._error: grpc.aio.AioRpcError | None = None
        """The status with which the client has ended the call."""
        self._method = method
        self._is_current = False
        self._has_status = False
        self._started = asyncio.Event()
        self._sent = asyncio.Event()
        self._written: asyncio.Queue[Any] | None = None
        self._is_half_closed = False
        self._callbacks: list[Callable[[], object]] = []
        self.is_done = False
        if request is None and method.kind.startswith("stream"):
            self._written = asyncio.Queue()
            request = self._messages(self._written)
        context = contextvars.copy_context()

        def start() -> None:
            context.run(self._start, method, request, options)

        self.route = Route(
            is_movable(method.name, request),
            lambda: soon(loop, start),
            lambda error: soon(loop, lambda: self.abort(error)),
        )
        if failover.begin(self.route):
            start()
        elif timeout is not None:
            timer = loop.call_later(timeout, lambda: self._started.is_set() or self.abort(no_replica_in_time()))
            self.on_done(timer.cancel)

    def __del__(self) -> None:
        # The garbage collector has cleared the weak references by now. But the finalizer of an asynchronous generator
        # keeps the call alive until the next full collection, and `close_channel` must still find it.
        if self._inner is not None:
            self._calls.add(self._inner)

    @property
    def is_cancelled(self) -> bool:
        if self._error is not None:
            return self._error.code() is grpc.StatusCode.CANCELLED
        return self._outer is not None and bool(self._outer.cancelled())

    def time_remaining(self) -> float | None:
        return None if self._deadline is None else max(0.0, self._deadline - self._loop.time())

    def on_done(self, callback: Callable[[], object]) -> None:
        if self.is_done:
            callback()
        else:
            self._callbacks.append(callback)

    def cancel(self) -> bool:
        return not self.is_done and self.abort(status_of(grpc.StatusCode.CANCELLED, "The call was cancelled."))

    def drop(self) -> None:
        """Cancels the call from any thread."""
        if not self.is_done and not self.route.is_inherited:
            soon(self._loop, self.cancel)

    def abort(self, error: grpc.aio.AioRpcError) -> bool:
        if self.is_done:
            return False
        self._error = error
        # The interceptors see the end of the inner call, and can end their spans.
        if not (self._inner is not None and self._inner.cancel()) and self._outer is not None:
            self._outer.cancel()
        self._end()
        return True

    async def receive(self, take: Callable[[Any], Awaitable[Any]]) -> Any:
        """Waits for what `take` gets from the call."""
        task = asyncio.current_task()
        cancels = task.cancelling() if task else 0
        try:
            await self._started.wait()
            if self._error is None:
                return await take(self._outer)
        except asyncio.CancelledError:
            if self._error is None or (task and task.cancelling() > cancels):
                self.cancel()
                raise
        except grpc.aio.AioRpcError as error:
            if self._inner is not None and not self._has_status:
                self._failover.report(self.route, broken_stream() if error.details() == SEND_FAILED else error)
            raise
        raise asyncio.CancelledError if self.is_cancelled else self._error

    async def message(self, take: Callable[[Any], Awaitable[Any]]) -> Any:
        """Waits for a message of the answer, and refuses one from an older replica."""
        message = await self.receive(take)
        # Without a call of gRPC, an interceptor has answered.
        if not self._is_current and self._inner is not None and message is not grpc.aio.EOF:
            if refusal := refusal_of(self._method.name, await self._inner.initial_metadata()):
                self.abort(refusal)
                # Also when the call has ended already.
                self._error = refusal
                raise refusal
            self._is_current = True
        return message

    async def status(self, part: str) -> Any:
        """The result of the method `part`, such as `code`. It does not wait when the call is done."""
        await self._started.wait()
        found = None
        if self._error is None:
            call = self._inner if self._written is not None and self._inner is not None else self._outer
            found = await getattr(call, part)()
        return found if self._error is None else getattr(self._error, part)()

    async def write(self, message: Any) -> None:
        """Returns when the connection has taken the message. None ends the requests."""
        if self._written is None:
            raise grpc.aio.UsageError("A call that has an iterator of requests takes no writes.")
        if message is None:
            self._is_half_closed = True
            self._written.put_nowait(None)
            return
        if self.is_done or self._is_half_closed:
            raise asyncio.InvalidStateError("The call takes no more requests.")
        self._sent.clear()
        self._written.put_nowait(message)
        try:
            await self._sent.wait()
        except asyncio.CancelledError:
            self.cancel()
            raise
        if self.is_done and await self.status("code") is not grpc.StatusCode.OK:
            raise asyncio.InvalidStateError("The call has failed.")

    async def send(self, continuation: Any, details: Any, request: Any) -> Any:
        """Makes the call of gRPC, behind all interceptors."""
        inner = self._inner = await continuation(details, request if self._written is None else None)
        self._calls.add(inner)
        inner.add_done_callback(self._on_status)
        if self._written is not None:
            self.on_done(self._loop.create_task(self._forward(request, inner)).cancel)
        if self.is_done:
            inner.cancel()
        return inner

    def _start(self, method: Method, request: Any, options: dict[str, Any]) -> None:
        if self.is_done:
            return
        _STARTING.set(self)
        try:
            channel = self._failover.channel_of(self.route.subchannel)
            self._calls = calls_of(channel)
            self._outer = method.on(channel)(request, timeout=self.time_remaining(), **options)
        except grpc.aio.UsageError:
            # The client was closed meanwhile.
            self.cancel()
        except Exception as error:
            self._fail(error)
        else:
            self._started.set()
            self._outer.add_done_callback(lambda _: self._end())

    async def _messages(self, written: asyncio.Queue[Any]) -> AsyncIterator[Any]:
        while (message := await written.get()) is not None:
            yield message
            self._sent.set()

    async def _forward(self, messages: AsyncIterator[Any], inner: Any) -> None:
        """Given the iterator, gRPC would cancel a call whose requests it cannot end, and lose the server's status."""
        try:
            with contextlib.suppress(asyncio.InvalidStateError, grpc.RpcError, grpc.aio.InternalError):
                async for message in messages:
                    since = time.monotonic()
                    await inner.write(message)
                    self.route.sent(since)
                await inner.done_writing()
        except Exception as error:
            self._fail(error)

    def _fail(self, cause: Exception) -> None:
        error = status_of(grpc.StatusCode.INTERNAL, f"The call could not be sent: {cause!r}")
        error.__cause__ = cause
        self.abort(error)

    def _on_status(self, inner: Any) -> None:
        status = final_status(inner)
        if status.details() != SEND_FAILED:
            self._has_status = True
            self._failover.report(self.route, status)
        if self._written is not None:
            # At once, because a failed write may yet replace this status.
            self._finish()

    def _end(self) -> None:
        if self._inner is not None:
            self._inner.cancel()
        self._failover.end(self.route)
        self._finish()

    def _finish(self) -> None:
        self.is_done = True
        self._started.set()
        self._sent.set()
        callbacks, self._callbacks = self._callbacks, []
        for callback in callbacks:
            callback()


async def _send(_: object, *arguments: Any, **__: Any) -> Any:
    state = _STARTING.get(None)
    return await (state.send(*arguments) if state else arguments[0](*arguments[1:]))


# grpc.aio uses an interceptor for only one kind of call.
class _UnaryUnary(grpc.aio.UnaryUnaryClientInterceptor):
    intercept_unary_unary = _send


class _UnaryStream(grpc.aio.UnaryStreamClientInterceptor):
    intercept_unary_stream = _send


class _StreamUnary(grpc.aio.StreamUnaryClientInterceptor):
    intercept_stream_unary = _send


class _StreamStream(grpc.aio.StreamStreamClientInterceptor):
    intercept_stream_stream = _send


LAST_INTERCEPTORS = (_UnaryUnary(), _UnaryStream(), _StreamUnary(), _StreamStream())


def final_status(call: Any) -> grpc.aio.AioRpcError:
    """The status of a call that has ended, even if it is OK."""
    trailers = _at_once(call.trailing_metadata()) or grpc.aio.Metadata()
    return grpc.aio.AioRpcError(_at_once(call.code()), grpc.aio.Metadata(), trailers, _at_once(call.details()))


def broken_stream() -> grpc.aio.AioRpcError:
    """The error when only SEND_FAILED is known: the connection broke."""
    return status_of(grpc.StatusCode.UNAVAILABLE, "the stream broke")


def soon(loop: asyncio.AbstractEventLoop, callback: Callable[[], object]) -> None:
    # RuntimeError means that the loop has ended, and with it all its calls.
    with contextlib.suppress(RuntimeError):
        loop.call_soon_threadsafe(callback)


def _at_once(coroutine: Coroutine[Any, Any, Any]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as result:
        return result.value
    raise AssertionError("a call that has ended has a status")
