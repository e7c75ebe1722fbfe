"""The connection of a synchronous client: calls with repeats and typed errors."""

from __future__ import annotations

import contextvars
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from typing import Protocol, TypeVar

import grpc

from safefile.access import Access
from safefile.cancellation import Cancellation, ending, following
from safefile.channel import Channel
from safefile.errors import SafefileError, cancelled, failed_change
from safefile.identity import Identity
from safefile.idle_timer import Watchdog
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


class Incoming(Protocol[A_co]):
    """The messages of a call. Raises grpc.RpcError."""

    def __next__(self) -> A_co: ...

    def cancel(self) -> object: ...


class Connection:
    """The channel for all calls of a client."""

    def __init__(self, address: str | Sequence[str], access: Access, settings: Settings) -> None:
        self.settings = settings
        self.watchdog = Watchdog()
        self.own_locks = OwnLocks(Identity(address, access))
        self.updates = UpdateQueue()
        self.closing = Cancellation()
        """Cancelled when the client is closed."""
        self.reopen: Callable[[], Connection] = lambda: Connection(address, access, settings)
        """Makes another connection, for a release after `close`."""
        self._access = access
        channel = Channel(address, access, settings)
        self.channel: grpc.Channel = channel
        self.failover = channel.failover

    def close(self) -> None:
        self.closing.cancel()
        self.channel.close()
        self.watchdog.close()

    def wait(self, seconds: float, *cancels: Cancellation | None) -> bool:
        """Returns False when one of `cancels`, or closing the client, has ended the wait."""
        return wait(seconds, self.closing, *cancels)

    def after(self, seconds: float, callback: Callable[[], object]) -> AbstractContextManager[None]:
        """Calls `callback`, which must not block, when the block has lasted so long."""
        return self.watchdog.timer(seconds, callback).during()

    def spawn(self, work: Callable[[], None]) -> None:
        """Runs `work` in the background. It must end when the client is closed."""
        threading.Thread(
            target=contextvars.copy_context().run, args=(work,), name="safefile-watch", daemon=True
        ).start()

    def retry(self) -> Retry:
        return Retry(
            self.settings.retry,
            renews_token=self._access.renews_token,
            on_refused=self._access.refused,
            failovers=self.failover,
        )

    def unary(
        self, method: grpc.UnaryUnaryMultiCallable[Q, A], request: Q, plan: Plan, lock_wait: LockWait | None = None
    ) -> A:
        """Makes a call with one answer, and repeats it while the service is UNAVAILABLE."""
        end = time.monotonic() + plan.timeout
        retry = self.retry().once() if plan.is_once else self.retry()
        while True:
            try:
                return self._once(method, request, plan, end)
            except SafefileError as failure:
                if lock_wait is not None:
                    lock_wait.failed(failure, retry)
                pause = retry.pause_after(failed_change(failure, plan.request_id), end)
                if not self.wait(pause, plan.cancel):
                    raise retry.settle(cancelled(plan.request_id, failure.outcome)) from failure
            if lock_wait is not None:
                lock_wait.again()

    def change(
        self, method: grpc.UnaryUnaryMultiCallable[C, A], request: C, options: ChangeOptions | TransactionOptions
    ) -> A:
        """Makes a unary call that changes a file. Its errors have an outcome."""
        plan = plan_of(self.settings, options, request.options.request_id, options.get("lock_wait"))
        with self.own_locks.claim(request):
            return self.unary(method, request, plan, LockWait(request.options, plan.timeout))

    def pages(self, method: grpc.UnaryUnaryMultiCallable[G, P], request: G, options: CallOptions) -> Iterator[P]:
        """Yields all pages of a listing."""
        while True:
            page = self.unary(method, request, plan_of(self.settings, options))
            yield page
            if not page.next_page_token:
                return
            request.page_token = page.next_page_token

    def repeated(self, attempt: Callable[[], A], cancel: Cancellation | None, retry: Retry) -> A:
        """Repeats an attempt while the service is UNAVAILABLE and the caller has received nothing."""
        while True:
            try:
                return attempt()
            except SafefileError as failure:
                if not self.wait(retry.pause_after(failure), cancel):
                    raise cancelled(None, None) from failure

    def _once(self, method: grpc.UnaryUnaryMultiCallable[Q, A], request: Q, plan: Plan, end: float) -> A:
        cancel, request_id = plan.cancel, plan.request_id
        if cancel is not None and cancel.cancelled:
            raise cancelled(request_id, "NOT_COMMITTED")
        left = max(0.0, end - time.monotonic())
        try:
            if cancel is None:
                return method(request, timeout=left, metadata=trace_metadata())
            call = method.future(request, timeout=left, metadata=trace_metadata())
            with ending(cancel, call.cancel):
                return call.result()
        except grpc.FutureCancelledError as error:
            raise cancelled(request_id, "UNKNOWN") from error
        except grpc.RpcError as error:
            raise failed_change(SafefileError.from_call(error), request_id) from error


def briefly(work: Callable[[], None], seconds: float) -> None:
    """Waits at most `seconds` for the work, which then goes on by itself."""
    thread = threading.Thread(target=contextvars.copy_context().run, args=(work,), name="safefile-release", daemon=True)
    thread.start()
    thread.join(seconds)


def metadata() -> tuple[tuple[str, str], ...]:
    """The active trace as metadata."""
    return tuple(trace_metadata())


def wait(seconds: float, *cancels: Cancellation | None) -> bool:
    """Returns False when one of `cancels` has ended the wait."""
    return not following(*cancels).wait(min(seconds, threading.TIMEOUT_MAX))
