"""The channel of a blocking client. It fails over, sends tokens and runs interceptors, also for generated stubs."""

from __future__ import annotations

import contextvars
import threading
from collections.abc import Sequence
from typing import Any, Self

import grpc

from safefile.access import Access
from safefile.allocator import keep_freed_buffers
from safefile.call import OPTION_NAMES, Call, CallState
from safefile.certificates import Certificates
from safefile.errors import ClosedError
from safefile.failover import Failover
from safefile.greenlets import adapt_to_gevent, without_plugin_thread
from safefile.health import CHECK_METHOD
from safefile.method import Method, Methods
from safefile.replicas import Endpoint, Replicas
from safefile.settings import Settings
from safefile.silence import Progress

_DISCONNECTED = (grpc.ChannelConnectivity.IDLE.value[0], grpc.ChannelConnectivity.TRANSIENT_FAILURE.value[0])


class Channel(Methods, grpc.Channel):
    def __init__(self, address: str | Sequence[str], access: Access, settings: Settings) -> None:
        keep_freed_buffers()
        self.failover = Failover(Replicas(address, access, settings), Certificates(access), _Transport(access))
        self._access = access
        self._interceptors = settings.interceptors
        # Raises TypeError for what is no interceptor.
        grpc.intercept_channel(self, *self._interceptors)

    def _callable(self, method: Method) -> Any:
        return _MultiCallable(self.failover, self._access, self._interceptors, method)

    def subscribe(self, callback: Any, try_to_connect: bool = False) -> None:
        self.failover.observed().subscribe(callback, try_to_connect)

    def unsubscribe(self, callback: Any) -> None:
        self.failover.observed().unsubscribe(callback)

    def close(self) -> None:
        for channel in self.failover.close():
            channel.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class _MultiCallable:
    def __init__(self, failover: Failover, access: Access, interceptors: Sequence[Any], method: Method) -> None:
        self._failover = failover
        self._access = access
        self._interceptors = interceptors
        self._method = method

    def __call__(self, *arguments: Any, **keywords: Any) -> Any:
        if self._method.kind.endswith("stream"):
            return self.future(*arguments, **keywords)
        return self.with_call(*arguments, **keywords)[0]

    def with_call(self, *arguments: Any, **keywords: Any) -> Any:
        request, options = self._parse(*arguments, **keywords)
        state = CallState(self._failover, self._method)
        call = Call(state)
        try:
            state.start(self._interceptors, request, options)
            return call.result(), call
        except grpc.FutureCancelledError as error:
            raise state.error or error from None
        finally:
            call.cancel()

    def future(self, *arguments: Any, **keywords: Any) -> Call:
        state = CallState(self._failover, self._method)
        given = (self._interceptors, *self._parse(*arguments, **keywords))
        if self._failover.current() and not self._interceptors:
            state.start(*given)
        else:
            # The start waits for a replica, and an interceptor may wait for the answer. Meanwhile the caller must be
            # able to cancel the call, and to produce its requests.
            run = contextvars.copy_context().run
            threading.Thread(target=run, args=(state.start, *given), name="safefile-call", daemon=True).start()
        return Call(state)

    def _parse(self, request: Any = None, *arguments: Any, **options: Any) -> tuple[Any, dict[str, Any]]:
        options.update(zip(OPTION_NAMES, arguments, strict=False))
        options["metadata"] = (*(options.get("metadata") or ()), *self._access.headers())
        return options.pop("request_iterator", request), options


class _Transport:
    def __init__(self, access: Access) -> None:
        self._may_have_plugins = access.credentials is not None

    def open(self, endpoint: Endpoint) -> grpc.Channel:
        adapt_to_gevent()
        if endpoint.credentials is None:
            channel = grpc.insecure_channel(endpoint.target, endpoint.options)
        else:
            channel = grpc.secure_channel(endpoint.target, endpoint.credentials, endpoint.options)
        if not self._may_have_plugins:
            without_plugin_thread(channel)
        return channel

    def is_disconnected(self, channel: Any) -> bool:
        # The public `subscribe` polls in a thread, which delays `close` and can raise after it. If a version of gRPC
        # lacks this private method, the next call fails with UNAVAILABLE and causes the failover.
        while channel is not None and not hasattr(channel, "check_connectivity_state"):
            channel = getattr(channel, "_channel", None)
        return channel is not None and channel.check_connectivity_state(False) in _DISCONNECTED

    def check(self, channel: Any) -> _Check:
        # Instrumentation wraps the channel.
        while isinstance(getattr(channel, "_channel", None), grpc.Channel):
            channel = channel._channel
        return _Check(channel)

    def has_stopped(self) -> bool:
        return False

    def discard(self, channel: grpc.Channel) -> None:
        # `close` waits for the thread that runs the callbacks of calls, which may be this one.
        threading.Thread(target=channel.close, name="safefile-close", daemon=True).start()

    def closed_error(self) -> Exception:
        return _ClosedError.made()


class _ClosedError(ClosedError, ValueError):
    pass


class _Check:
    def __init__(self, channel: Any) -> None:
        self._call = channel.unary_unary(CHECK_METHOD).future(b"")

    def poll(self) -> Progress:
        if not self._call.done():
            return "waiting"
        return "refused" if self._call.code() is grpc.StatusCode.UNAVAILABLE else "answered"

    def close(self) -> None:
        self._call.cancel()
