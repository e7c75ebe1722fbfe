"""The connection of an asynchronous client: calls with repeats and typed errors."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Protocol, TypeVar, cast

import grpc
import grpc.aio

from safefile.access import Access
from safefile.aio.call_state import soon
from safefile.aio.channel import Channel
from safefile.cancellation import Cancellation, ending
from safefile.errors import SafefileError, cancelled, failed_change
from safefile.options import CallOptions, Change, ChangeOptions, Page, PageRequest, Plan, TransactionOptions, plan_of
from safefile.own_locks import OwnLocks
from safefile.retry import Retry
from safefile.settings import Settings
from safefile.trace_context import trace_metadata

Q = TypeVar("Q")
A = TypeVar("A")
C = TypeVar("C", bound=Change)
G = TypeVar("G", bound=PageRequest)
P = TypeVar("P", bound=Page)
A_co = TypeVar("A_co", covariant=True)


class Cancellable(Protocol):
    """The methods that all calls have."""

    def cancelled(self) -> bool: ...


class Incoming(Protocol[A_co]):
    """The messages of a call, with grpc.aio.EOF after the last. Raises grpc.aio.AioRpcError."""

    async def read(self) -> A_co | Any: ...

    def cancel(self) -> bool: ...

    def cancelled(self) -> bool: ...


class Connection:
    """The channel for all calls of a client."""

    def __init__(self, address: str | Sequence[str], access: Access, settings: Settings) -> None:
        self.settings = settings
        self.own_locks = OwnLocks()
        self._access = access
        channel = Channel(address, access, settings)
        self.channel: grpc.aio.Channel = channel
        self.failover = channel.failover

    async def close(self) -> None:
        await self.channel.close()

    def retry(self) -> Retry:
        return Retry(
            self.settings.retry,
            renews_token=self._access.renews_token,
            on_refused=self._access.refused,
            failovers=self.failover,
        )

    async def unary(self, method: grpc.aio.UnaryUnaryMultiCallable[Q, A], request: Q, plan: Plan) -> A:
        """Makes a call with one answer, and repeats it while the service is UNAVAILABLE."""
        end = time.monotonic() + plan.timeout
        retry = self.retry()
        while True:
            try:
                return await self._once(method, request, plan, end)
            except SafefileError as failure:
                pause = retry.pause_after(failed_change(failure, plan.request_id), end)
                if not await wait(pause, plan.cancel):
                    raise retry.settle(cancelled(plan.request_id, failure.outcome)) from failure

    async def change(
        self, method: grpc.aio.UnaryUnaryMultiCallable[C, A], request: C, options: ChangeOptions | TransactionOptions
    ) -> A:
        """Makes a unary call that changes a file. Its errors have an outcome."""
        plan = plan_of(self.settings, options, request.options.request_id, options.get("lock_wait"))
        with self.own_locks.claim(request):
            return await self.unary(method, request, plan)

    async def pages(
        self, method: grpc.aio.UnaryUnaryMultiCallable[G, P], request: G, options: CallOptions
    ) -> AsyncIterator[P]:
        """Yields all pages of a listing."""
        while True:
            page = await self.unary(method, request, plan_of(self.settings, options))
            yield page
            if not page.next_page_token:
                return
            request.page_token = page.next_page_token

    async def repeated(self, attempt: Callable[[], Awaitable[A]], cancel: Cancellation | None) -> A:
        """Repeats an attempt while the service is UNAVAILABLE and the caller has received nothing."""
        retry = self.retry()
        while True:
            try:
                return await attempt()
            except SafefileError as failure:
                if not await wait(retry.pause_after(failure), cancel):
                    raise cancelled(None, None) from failure

    async def _once(self, method: grpc.aio.UnaryUnaryMultiCallable[Q, A], request: Q, plan: Plan, end: float) -> A:
        cancel, request_id = plan.cancel, plan.request_id
        if cancel is not None and cancel.cancelled:
            raise cancelled(request_id, "NOT_COMMITTED")
        left = max(0.0, end - time.monotonic())
        call = method(request, timeout=left, metadata=metadata())
        try:
            with ending_in_loop(cancel, call.cancel):
                return await call
        except asyncio.CancelledError as error:
            if is_own(call, cancel):
                raise cancelled(request_id, "UNKNOWN") from error
            raise
        except grpc.RpcError as error:
            raise failed_change(SafefileError.from_call(error), request_id) from error


def metadata() -> grpc.aio.Metadata:
    """The active trace as metadata."""
    return grpc.aio.Metadata(*trace_metadata())


async def awaited(made: A | Awaitable[A]) -> A:
    """The result of a caller's function, which may be a coroutine function."""
    return cast(A, await made) if inspect.isawaitable(made) else made


async def wait(seconds: float, cancel: Cancellation | None) -> bool:
    """Waits before a call is repeated. Returns False when the call was cancelled meanwhile."""
    if cancel is None:
        await asyncio.sleep(seconds)
        return True
    event = asyncio.Event()
    with ending_in_loop(cancel, event.set), contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()
    return not cancel.cancelled


@contextmanager
def ending_in_loop(cancel: Cancellation | None, callback: Callable[[], object]) -> Iterator[None]:
    """Like `ending`, but the callback runs in this loop, whichever thread cancels."""
    loop = asyncio.get_running_loop()
    with ending(cancel, lambda: soon(loop, callback)):
        yield


def is_own(call: Cancellable | None, cancel: Cancellation | None) -> bool:
    """Whether a CancelledError comes from a `cancel` or a closed client. One of the task itself must be passed on.

    Ask before the call is cancelled as a consequence, which would look the same.
    """
    task = asyncio.current_task()
    if task is not None and task.cancelling() > 0:
        return False
    return (cancel is not None and cancel.cancelled) or (call is not None and call.cancelled())
