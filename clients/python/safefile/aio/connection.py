"""The connection of an asynchronous client: calls with repeats and typed errors."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import math
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Protocol, TypeVar, cast

import grpc
import grpc.aio

from safefile.access import Access
from safefile.aio.call_state import soon
from safefile.aio.channel import Channel
from safefile.cancellation import Cancellation, bind, ending, following
from safefile.errors import SafefileError, cancelled, failed_change
from safefile.identity import Identity
from safefile.lock_wait import LockWait
from safefile.options import CallOptions, Change, ChangeOptions, Page, PageRequest, Plan, TransactionOptions, plan_of
from safefile.own_locks import OwnLocks
from safefile.retry import Retry
from safefile.settings import Settings
from safefile.trace_context import trace_metadata
from safefile.update_queue import UpdateQueue

Q = TypeVar("Q")
A = TypeVar("A")
C = TypeVar("C", bound=Change)
G = TypeVar("G", bound=PageRequest)
P = TypeVar("P", bound=Page)
A_co = TypeVar("A_co", covariant=True)

# The event loop keeps only weak references to its tasks.
_tasks: set[asyncio.Task[Any]] = set()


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
        self.own_locks = OwnLocks(Identity(address, access))
        self.updates = UpdateQueue()
        self.closing = Cancellation()
        """Cancelled when the client is closed."""
        self.reopen: Callable[[], Connection] = lambda: Connection(address, access, settings)
        """Makes another connection, for a release after `close`."""
        self._access = access
        channel = Channel(address, access, settings)
        self.channel: grpc.aio.Channel = channel
        self.failover = channel.failover

    async def close(self) -> None:
        self.closing.cancel()
        await self.channel.close()

    async def wait(self, seconds: float, *cancels: Cancellation | None) -> bool:
        """Returns False when one of `cancels`, or closing the client, has ended the wait."""
        return await wait(seconds, self.closing, *cancels)

    @contextmanager
    def after(self, seconds: float, callback: Callable[[], object]) -> Iterator[None]:
        """Calls `callback` when the block has lasted so long."""
        with contextlib.ExitStack() as stack:
            if seconds < math.inf:
                stack.callback(asyncio.get_running_loop().call_later(seconds, callback).cancel)
            yield

    def spawn(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Runs `work` in the background. It must end when the client is closed."""
        _kept(work())

    def retry(self) -> Retry:
        return Retry(
            self.settings.retry,
            renews_token=self._access.renews_token,
            on_refused=self._access.refused,
            failovers=self.failover,
        )

    async def unary(
        self, method: grpc.aio.UnaryUnaryMultiCallable[Q, A], request: Q, plan: Plan, lock_wait: LockWait | None = None
    ) -> A:
        """Makes a call with one answer, and repeats it while the service is UNAVAILABLE."""
        end = time.monotonic() + plan.timeout
        retry = self.retry().once() if plan.is_once else self.retry()
        while True:
            try:
                return await self._once(method, request, plan, end)
            except SafefileError as failure:
                if lock_wait is not None:
                    lock_wait.failed(failure, retry)
                pause = retry.pause_after(failed_change(failure, plan.request_id), end)
                if not await self.wait(pause, plan.cancel):
                    raise retry.settle(cancelled(plan.request_id, failure.outcome)) from failure
            if lock_wait is not None:
                lock_wait.again()

    async def change(
        self, method: grpc.aio.UnaryUnaryMultiCallable[C, A], request: C, options: ChangeOptions | TransactionOptions
    ) -> A:
        """Makes a unary call that changes a file. Its errors have an outcome."""
        plan = plan_of(self.settings, options, request.options.request_id, options.get("lock_wait"))
        with self.own_locks.claim(request):
            return await self.unary(method, request, plan, LockWait(request.options, plan.timeout))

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

    async def repeated(self, attempt: Callable[[], Awaitable[A]], cancel: Cancellation | None, retry: Retry) -> A:
        """Repeats an attempt while the service is UNAVAILABLE and the caller has received nothing."""
        while True:
            try:
                return await attempt()
            except SafefileError as failure:
                if not await self.wait(retry.pause_after(failure), cancel):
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


async def wait(seconds: float, *cancels: Cancellation | None) -> bool:
    """Returns False when one of `cancels` has ended the wait."""
    cancel, event = following(*cancels), asyncio.Event()
    if not cancel.cancelled:
        with ending_in_loop(cancel, event.set), contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds if seconds < math.inf else None):
                await event.wait()
    return not cancel.cancelled


async def shielded(work: Coroutine[Any, Any, A]) -> A:
    """The work goes on when its task is cancelled. Under anyio, a cancelled task is cancelled again at each wait."""
    return await asyncio.shield(_kept(work))


async def briefly(work: Callable[[], Coroutine[Any, Any, None]], seconds: float) -> None:
    """Waits at most `seconds` for the work, which then goes on by itself."""
    await asyncio.wait([_kept(work())], timeout=seconds)


def _kept(work: Coroutine[Any, Any, A]) -> asyncio.Task[A]:
    _tasks.add(task := asyncio.create_task(work))
    task.add_done_callback(_tasks.discard)
    return task


class InterruptionError(SafefileError):
    """A Cancellation has ended the caller's own code."""


@contextlib.asynccontextmanager
async def interrupted(cancel: Cancellation) -> AsyncIterator[None]:
    """Makes `cancel` cancel whatever the block awaits. The task itself goes on, with InterruptionError."""
    is_inside = True
    try:
        async with asyncio.timeout(None) as timeout:
            with ending_in_loop(cancel, lambda: timeout.reschedule(0) if is_inside else None):
                yield
    except TimeoutError as error:
        if not timeout.expired():
            raise
        raise InterruptionError(grpc.StatusCode.CANCELLED, "The call was cancelled.") from error
    finally:
        is_inside = False


@contextmanager
def ending_in_loop(cancel: Cancellation | None, callback: Callable[[], object]) -> Iterator[None]:
    """Like `ending`, but the callback runs in this loop, whichever thread cancels."""
    loop = asyncio.get_running_loop()
    with ending(cancel, lambda: soon(loop, callback)):
        yield


def bind_call(cancel: Cancellation | None, call: Any) -> None:
    """Makes `cancel` end a stream, also while nobody reads it."""
    bind(cancel, call.cancel_threadsafe)


def is_own(call: Cancellable | None, cancel: Cancellation | None) -> bool:
    """Whether a CancelledError comes from a `cancel` or a closed client. One of the task itself must be passed on.

    Ask before the call is cancelled as a consequence, which would look the same.
    """
    task = asyncio.current_task()
    if task is not None and task.cancelling() > 0:
        return False
    return (cancel is not None and cancel.cancelled) or (call is not None and call.cancelled())
