"""The channel of a client for asyncio. It fails over, sends tokens and runs interceptors, also for generated stubs."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from typing import Any, Self

import grpc
import grpc.aio

from safefile import forks
from safefile.access import Access
from safefile.aio.call import CALLS
from safefile.aio.call_state import LAST_INTERCEPTORS, CallState, soon
from safefile.aio.closing import calls_of, close_channel
from safefile.allocator import keep_freed_buffers
from safefile.certificates import Certificates
from safefile.errors import ClosedError
from safefile.failover import Failover
from safefile.health import CHECK_METHOD
from safefile.method import Method, Methods
from safefile.replicas import Endpoint, Replicas
from safefile.settings import Settings
from safefile.silence import Progress


class Channel(Methods, grpc.aio.Channel):
    def __init__(self, address: str | Sequence[str], access: Access, settings: Settings) -> None:
        for each in settings.interceptors:
            if not isinstance(each, grpc.aio.ClientInterceptor):
                raise TypeError(f"an interceptor must be a grpc.aio.ClientInterceptor, not {type(each).__name__}")
        transport = _Transport(settings.interceptors)
        keep_freed_buffers()
        self.failover = Failover(Replicas(address, access, settings), Certificates(access), transport)
        self._access = access

    def _callable(self, method: Method) -> Any:
        def call(request: Any = None, timeout: float | None = None, metadata: Any = None, **options: Any) -> Any:
            forks.check_aio()
            request = options.pop("request_iterator", request)
            options["metadata"] = grpc.aio.Metadata(*(metadata or ()), *self._access.headers())
            return CALLS[method.kind](CallState(self.failover, method, request, timeout, options))

        return call

    def get_state(self, try_to_connect: bool = False) -> Any:
        return self.failover.observed().get_state(try_to_connect)

    async def wait_for_state_change(self, last_observed_state: grpc.ChannelConnectivity) -> None:
        await self.failover.observed().wait_for_state_change(last_observed_state)

    async def channel_ready(self) -> None:
        await self.failover.observed().channel_ready()

    async def close(self, grace: float | None = None) -> None:
        for channel in self.failover.close(spares_calls=bool(grace)):
            await close_channel(channel, grace)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class _Transport:
    def __init__(self, interceptors: Sequence[Any]) -> None:
        self._interceptors = [*interceptors, *LAST_INTERCEPTORS]
        self._loop: Any = None

    def open(self, endpoint: Endpoint) -> grpc.aio.Channel:
        forks.check_aio()
        self._loop = asyncio.get_event_loop()
        target, options = endpoint.target, endpoint.options
        if endpoint.credentials is None:
            return grpc.aio.insecure_channel(target, options, interceptors=self._interceptors)
        return grpc.aio.secure_channel(target, endpoint.credentials, options, interceptors=self._interceptors)

    def is_disconnected(self, channel: grpc.aio.Channel) -> bool:
        return channel.get_state() in (grpc.ChannelConnectivity.IDLE, grpc.ChannelConnectivity.TRANSIENT_FAILURE)

    def check(self, channel: grpc.aio.Channel) -> _Check:
        return _Check(self._loop, channel)

    def has_stopped(self) -> bool:
        return self._loop is not None and bool(self._loop.is_closed())

    def discard(self, channel: grpc.aio.Channel) -> None:
        soon(self._loop, lambda: self._loop.create_task(close_channel(channel)))

    def closed_error(self) -> Exception:
        return _ClosedError.made()


class _ClosedError(ClosedError, grpc.aio.UsageError):
    pass


class _Check:
    """It runs in the event loop, and another thread polls it."""

    def __init__(self, loop: asyncio.AbstractEventLoop, channel: Any) -> None:
        self._loop = loop
        self._call: Any = None
        self._asking: asyncio.Task[None] | None = None
        self._result: Progress = "waiting"
        self._found: Progress = "paused"
        soon(loop, lambda: self._send(channel))

    def poll(self) -> Progress:
        found, self._found = self._found, "paused"
        soon(self._loop, self._look)
        return found

    def close(self) -> None:
        soon(self._loop, lambda: self._call and self._call.cancel())

    def _send(self, channel: Any) -> None:
        # The channel may have been closed meanwhile.
        with contextlib.suppress(grpc.aio.UsageError):
            method = channel.unary_unary(CHECK_METHOD)
            # If a version of gRPC lacks this private list, the interceptors merely see the check.
            method._interceptors = []
            self._call = method(b"")
            calls_of(channel).add(self._call)
            self._asking = self._loop.create_task(self._await_code())
        self._look()

    async def _await_code(self) -> None:
        self._result = "refused" if await self._call.code() is grpc.StatusCode.UNAVAILABLE else "answered"
        self._look()

    def _look(self) -> None:
        self._found = "refused" if self._call is None else self._result
