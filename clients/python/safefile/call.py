"""A call on the channel of a blocking client. It can be ended at any time, whatever interceptors make of it."""

from __future__ import annotations

import contextlib
import dataclasses
import inspect
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from typing import Any, Self, cast

import grpc
import grpc.aio

from safefile.failover import Failover, Route, is_movable, no_replica_in_time, status_of
from safefile.method import Method
from safefile.replica_version import refusal_of

# In the order in which gRPC takes them.
OPTION_NAMES = ("timeout", "metadata", "credentials", "wait_for_ready", "compression")
# How often a thread that waits for gRPC wakes. On Windows it notices Ctrl-C only then.
_WAKE_SECONDS = 2.0


class CallState(
    grpc.UnaryUnaryClientInterceptor,
    grpc.UnaryStreamClientInterceptor,
    grpc.StreamUnaryClientInterceptor,
    grpc.StreamStreamClientInterceptor,
):
    """Sends a call to the current replica. Behind the caller's interceptors it is the last one."""

    def __init__(self, failover: Failover, method: Method) -> None:
        self._failover = failover
        self._method = method
        self._is_current = False
        self._woken = threading.Event()
        self.ended = threading.Event()
        """Set when a call of gRPC has its status."""
        self.route: Route | None = None
        self.outer: Future[Any] = Future()
        """What the interceptors return. For a stream that may be a generator."""
        self.inner: Any = None
        """The call of gRPC."""
        self.error: grpc.aio.AioRpcError | None = None
        """The status with which the client has ended the call."""

    def start(self, interceptors: Sequence[Any], request: Any, options: dict[str, Any]) -> None:
        try:
            if interceptors:
                # The last interceptor never continues, so no channel is needed below it.
                method = self._method.on(grpc.intercept_channel(cast(Any, None), *interceptors, self))
                self.outer.set_result(getattr(method, "future", method)(request, **options))
            else:
                self.outer.set_result(self._send(self._method, request, options))
        except Exception as error:
            self.outer.set_exception(error)

    @property
    def is_inherited(self) -> bool:
        return self.route is not None and self.route.is_inherited

    def abort(self, error: grpc.aio.AioRpcError) -> bool:
        if self.is_inherited or self.error is not None or (self.inner is not None and self.inner.done()):
            return False
        self.error = error
        self._woken.set()
        if self.inner is not None:
            self.inner.cancel()
        return True

    def report(self) -> None:
        """Fails over before the caller repeats the call. gRPC runs the callback that does so only afterwards."""
        if self.route is not None and self.inner is not None and self.inner.done():
            self._failover.report(self.route, self.inner)

    def checked(self, message: Any) -> Any:
        """Returns a message of the answer, unless it is from an older replica."""
        # Without a call of gRPC, an interceptor has answered.
        if not self._is_current and self.inner is not None:
            if refusal := refusal_of(self._method.name, self.inner.initial_metadata()):
                self.error = refusal
                self.inner.cancel()
                raise refusal
            self._is_current = True
        return message

    def _intercept(self, continuation: Any, client_call_details: Any, *request: Any, **_: Any) -> Any:
        options = {name: getattr(client_call_details, name) for name in OPTION_NAMES}
        return self._send(dataclasses.replace(self._method, name=client_call_details.method), request[0], options)

    intercept_unary_unary = intercept_unary_stream = intercept_stream_unary = intercept_stream_stream = _intercept

    def _send(self, method: Method, request: Any, options: dict[str, Any]) -> Any:
        # An interceptor may send the call several times.
        self.report()
        self.inner = None
        self._woken.clear()
        route = self.route = Route(is_movable(method.name, request), self._woken.set, self.abort)
        try:
            if self.error is None and not self._failover.begin(route):
                timeout, began = options.get("timeout"), time.monotonic()
                if not self._woken.wait(timeout):
                    self.abort(no_replica_in_time())
                if timeout is not None:
                    options["timeout"] = max(0.0, timeout - (time.monotonic() - began))
            if self.error is not None:
                raise self.error
            if method.kind.startswith("stream"):
                request = _timed(request, route)
            inner = self.inner = _invoke(self._failover.channel_of(route.subchannel), method, request, options)
        except BaseException as error:
            self._failover.end(route)
            if isinstance(error, ValueError) and self.error is not None:
                # The client was closed meanwhile.
                raise self.error from None
            raise
        if method.kind == "unary_stream":
            _wake_seldom(inner)

        def on_done(_: object) -> None:
            try:
                self._failover.report(route, inner)
                self._failover.end(route)
            finally:
                self.ended.set()

        inner.add_done_callback(on_done)
        if self.error is not None:
            inner.cancel()
        return inner


def _timed(messages: Iterator[Any], route: Route) -> Iterator[Any]:
    for message in messages:
        since = time.monotonic()
        yield message
        route.sent(since)


def _wake_seldom(call: Any) -> None:
    """In gRPC each reader wakes ten times a second, so 2,000 idle watches would take a processor from the renewals.

    Each message notifies this private condition anyway. If a version of gRPC lacks it, only that time is lost.
    """
    condition: Any = getattr(getattr(call, "_state", None), "condition", None)
    if wait := getattr(condition, "wait", None):
        condition.wait = lambda timeout=None: wait(_WAKE_SECONDS)


def _invoke(channel: grpc.Channel, method: Method, request: Any, options: dict[str, Any]) -> Any:
    if method.kind.endswith("unary"):
        return method.on(channel).future(request, **options)
    call = method.on(channel)(request, **options)
    if method.kind == "unary_stream" and inspect.isgenerator(call):
        # OpenTelemetry's generator has sent nothing yet. It could not be cancelled, and would leave its span active in
        # the caller's code. A bidirectional stream with one request is the same on the wire, and has neither fault.
        return dataclasses.replace(method, kind="stream_stream").on(channel)(iter([request]), **options)
    return call


@grpc.Call.register
@grpc.Future.register
class Call:
    """The caller's handle: a future, or an iterator of messages. As in gRPC, dropping it cancels the call."""

    def __init__(self, state: CallState) -> None:
        self._state = state

    def cancel(self) -> bool:
        return self._state.abort(status_of(grpc.StatusCode.CANCELLED, "The call was cancelled."))

    def __del__(self) -> None:
        # The modules may be gone when the interpreter exits.
        with contextlib.suppress(Exception):
            self.cancel()

    def cancelled(self) -> bool:
        return self._state.error is not None and self._state.error.code() is grpc.StatusCode.CANCELLED

    def done(self) -> bool:
        outer = self._state.outer
        return self._state.error is not None or (outer.done() and bool(outer.exception() or self._call().done()))

    def running(self) -> bool:
        return not self.done()

    is_active = running

    def result(self, timeout: float | None = None) -> Any:
        began = time.monotonic()
        try:
            self._state.outer.exception(timeout)
        except TimeoutError:
            raise grpc.FutureTimeoutError from None
        try:
            with self._failing():
                left = None if timeout is None else max(0.0, timeout - (time.monotonic() - began))
                outer = self._state.outer.result()
                # Unlike gRPC's own wait, this one does not poll ten times a second.
                if left is None and outer is self._state.inner:
                    while not (self._state.ended.wait(_WAKE_SECONDS) or outer.done()):
                        pass
                return self._state.checked(outer.result(left))
        except grpc.RpcError:
            if self.cancelled():
                raise grpc.FutureCancelledError from None
            raise

    def exception(self, timeout: float | None = None) -> Exception | None:
        try:
            self.result(timeout)
        except (grpc.FutureTimeoutError, grpc.FutureCancelledError):
            raise
        except Exception as error:
            return error
        return None

    def add_done_callback(self, fn: Callable[[Self], object]) -> None:
        def on_started(outer: Future[Any]) -> None:
            if outer.exception() is None:
                self._call().add_done_callback(lambda _: fn(self))
            else:
                fn(self)

        self._state.outer.add_done_callback(on_started)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        with self._failing():
            message = self._state.checked(next(self._state.outer.result()))
        if self._state.route is not None:
            self._state.route.heard()
        return message

    def code(self) -> Any:
        return self._status().code()

    def details(self) -> Any:
        return self._status().details()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._call(), name)

    def _status(self) -> Any:
        # Waits for the end, which the client itself may cause.
        self._call().code()
        return self._state.error or self._call()

    def _call(self) -> Any:
        state = self._state
        if state.outer.exception() is not None and state.error is not None:
            return state.error
        outer = state.outer.result()
        return outer if hasattr(outer, "code") else state.inner

    @contextlib.contextmanager
    def _failing(self) -> Iterator[None]:
        if self._state.is_inherited:
            raise status_of(grpc.StatusCode.UNAVAILABLE, "The call began before this process was forked.")
        try:
            yield
        except (grpc.RpcError, grpc.FutureCancelledError):
            if self._state.error is not None:
                raise self._state.error from None
            self._state.report()
            raise
