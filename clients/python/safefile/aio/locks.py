"""Client locks, which last over several calls: `client.locks`."""

from __future__ import annotations

import contextlib
import dataclasses
import time
from collections.abc import AsyncIterator, Awaitable, Iterable
from typing import Unpack

import grpc

from safefile import requests
from safefile.aio.connection import Connection, Incoming, briefly, metadata, shielded
from safefile.aio.follow import Watch
from safefile.aio.held_lock import HeldLock, Holding
from safefile.cancellation import Cancellation
from safefile.errors import SafefileError, cancelled
from safefile.keywords import checks_keywords
from safefile.lock_wait import LockWait
from safefile.options import CallOptions, LockOptions, duration_of, plan_of, request_id_of
from safefile.path import StrPath, path_of
from safefile.renewal import Renewal
from safefile.settings import PAGE_SIZE
from safefile.v1.lock_service_pb2 import (
    AcquireLockRequest,
    BreakLockRequest,
    BreakLockResponse,
    GetWaitGraphRequest,
    GetWaitGraphResponse,
    ListLocksRequest,
    Lock,
    LockEntry,
    LockTarget,
    ReleaseLockRequest,
    WatchLocksRequest,
    WatchLocksResponse,
)
from safefile.v1.lock_service_pb2_grpc import LockServiceStub

# The short first term of a lock. A caller that never gets the answer blocks others only so long.
_FIRST_TTL_SECONDS = 3.0
# How often a lock is acquired when its first term keeps ending before the renewal. Each term is twice as long.
_ACQUISITIONS_MAX = 5
# A lock expires by itself, so an outage need not hold up its program for longer.
_RELEASE_SECONDS_MAX = 10.0
# How long a failed call waits for the release of its request, so that a program that exits then has sent it.
_ABANDON_WAIT_SECONDS = 0.25


@checks_keywords
class Locks:
    """Client locks. A single change needs none: the service locks what it changes."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._settings = connection.settings
        self._own = connection.own_locks
        self._stub = LockServiceStub(connection.channel)

    async def acquire(
        self,
        targets: StrPath | LockTarget | Iterable[StrPath | LockTarget],
        **options: Unpack[LockOptions],
    ) -> Lock:
        """Locks all of the paths or none. The lock expires after `ttl` seconds unless it is renewed, as `hold` does."""
        return (await self._acquire(self._request(targets, options), options))[0]

    async def _acquire(
        self, request: AcquireLockRequest, options: LockOptions, *, is_once: bool = False
    ) -> tuple[Lock, Renewal]:
        plan = plan_of(self._settings, options, lock_wait=options.get("lock_wait"))
        plan = dataclasses.replace(plan, is_once=is_once)
        lock_wait, end, lapses = LockWait(request, plan.timeout), time.monotonic() + plan.timeout, 0
        # Another call may hold the lock of a request id that the caller has chosen. A standby (`is_once`) would send a
        # release after each failed attempt.
        request.releases_unanswered = options.get("request_id") is None and not is_once
        while True:
            request.first_ttl.CopyFrom(duration_of(_FIRST_TTL_SECONDS * 2**lapses))
            sent = time.monotonic()
            try:
                with self._own.naming(request.volume, [target.path for target in request.targets]):
                    answer = await self._connection.unary(self._stub.AcquireLock, request, plan, lock_wait)
            except BaseException as failure:
                if request.releases_unanswered and _is_unanswered(failure):
                    await self._abandon(request.request_id)
                raise
            seconds = answer.ttl.ToNanoseconds() / 1e9
            # The term began at an unknown time after the request was sent. A short or late one is renewed at once.
            is_whole = answer.lock.remaining.ToNanoseconds() >= answer.ttl.ToNanoseconds()
            if is_whole and time.monotonic() - sent <= seconds / 10:
                return self._own.note(answer.lock), Renewal(seconds, sent)
            renewal, lock_id = Renewal(seconds, time.monotonic()), answer.lock.lock_id
            try:
                return await self._confirm(lock_id, seconds, options, lock_wait, is_once=is_once), renewal
            except BaseException as failure:
                # No other code knows the id, so without this the lock would stay until it expires.
                await shielded(give_back(self._connection, lock_id))
                lapses += 1
                if (
                    not isinstance(failure, SafefileError)
                    or failure.reason != "LOCK_LOST"
                    or lapses == _ACQUISITIONS_MAX
                ):
                    raise
            lock_wait.again()
            plan = dataclasses.replace(plan, timeout=end - time.monotonic())

    async def _abandon(self, request_id: str) -> None:
        """Releases the lock that a request may have got."""
        request = ReleaseLockRequest(acquire_request_id=request_id)
        await briefly(lambda: _release(self._connection, request), _ABANDON_WAIT_SECONDS)

    async def _confirm(
        self, lock_id: str, ttl: float, options: LockOptions, lock_wait: LockWait, *, is_once: bool
    ) -> Lock:
        """The first renewal is part of the wait, and so outlasts a restart, too."""
        plan = plan_of(self._settings, options, lock_wait=options.get("lock_wait"))
        plan = dataclasses.replace(plan, is_once=is_once)
        lock_wait.was_reached = True
        answer = await self._connection.unary(self._stub.RenewLock, requests.renew(lock_id, ttl), plan, lock_wait)
        # The answer may have overtaken the cancellation.
        if plan.cancel is not None and plan.cancel.cancelled:
            raise cancelled(None, None)
        return self._own.note(answer.lock)

    def _request(
        self, targets: StrPath | LockTarget | Iterable[StrPath | LockTarget], options: LockOptions
    ) -> AcquireLockRequest:
        request = requests.acquire(options.get("volume", self._settings.volume), targets, options)
        if options.get("session") is None:
            request.session = self._own.session_of(request)
        return request

    async def renew(self, lock_id: str, *, ttl: float | None = None, **options: Unpack[CallOptions]) -> Lock:
        """Extends a lock to `ttl` seconds from now. Raises LOCK_LOST when the lock has ended."""
        plan = plan_of(self._settings, options)
        answer = await self._connection.unary(self._stub.RenewLock, requests.renew(lock_id, ttl), plan)
        return self._own.note(answer.lock)

    async def release(self, lock_id: str, **options: Unpack[CallOptions]) -> bool:
        """Releases a lock. Returns False when it had ended before."""
        scope = self._own.forget(lock_id)
        plan = plan_of(self._settings, options)
        answer = await self._connection.unary(self._stub.ReleaseLock, ReleaseLockRequest(lock_id=lock_id), plan)
        if scope is not None and not answer.released:
            scope.is_lost = True
        return answer.released

    def hold(
        self,
        targets: StrPath | LockTarget | Iterable[StrPath | LockTarget],
        **options: Unpack[LockOptions],
    ) -> Holding:
        """Locks, and renews the lock until the end of an `async with` block, which releases it.

            async with client.locks.hold("reports", subtree=True):
                await client.write("reports/a", data)

        The lock fences each change that the block makes through this client, whatever its path: after its loss they
        fail with LOCK_LOST. Other threads and tasks wait for the lock, except tasks that the block starts. Once it is
        lost, their changes through this client fail, too, until the block ends. Without a block, pass `lock_id` to
        each change, and call `release`.
        """

        async def hold() -> HeldLock:
            return await self._hold(self._request(targets, options), options)

        return Holding(hold)

    async def _hold(self, request: AcquireLockRequest, options: LockOptions, *, is_once: bool = False) -> HeldLock:
        # A lead (`is_once`) fences other threads also by its release.
        request.releasable = not is_once
        lock, renewal = await self._acquire(request, options, is_once=is_once)

        def renew(timeout: float, cancel: Cancellation | None = None) -> Awaitable[object]:
            return self.renew(lock.lock_id, ttl=renewal.ttl, timeout=timeout, cancel=cancel)

        def release() -> Awaitable[bool]:
            return self.release(lock.lock_id, timeout=min(self._settings.timeout, _RELEASE_SECONDS_MAX))

        return HeldLock(lock, renewal, renew, release, self._own, request, self._connection.closing)

    async def list(
        self,
        path: StrPath = "",
        *,
        client_locks_only: bool = False,
        page_size: int = PAGE_SIZE,
        **options: Unpack[CallOptions],
    ) -> AsyncIterator[LockEntry]:
        """Yields the locks at, above and below the path with those who wait for them, over all pages."""
        request = ListLocksRequest(
            volume=options.get("volume", self._settings.volume),
            path=path_of(path),
            client_locks_only=client_locks_only,
            page_size=page_size,
        )
        async for page in self._connection.pages(self._stub.ListLocks, request, options):
            for entry in page.locks:
                yield entry

    async def wait_graph(self, **options: Unpack[CallOptions]) -> GetWaitGraphResponse:
        """Returns which operation waits for which, over all replicas."""
        request = GetWaitGraphRequest(volume=options.get("volume", self._settings.volume))
        return await self._connection.unary(self._stub.GetWaitGraph, request, plan_of(self._settings, options))

    async def break_(
        self, lock_id: str, reason: str, *, request_id: str | None = None, **options: Unpack[CallOptions]
    ) -> BreakLockResponse:
        """Ends the lock of another holder, and stops the change that uses it. `reason` is recorded."""
        request = BreakLockRequest(lock_id=lock_id, reason=reason, request_id=request_id_of(request_id))
        return await self._connection.unary(self._stub.BreakLock, request, plan_of(self._settings, options))

    def watch(
        self,
        path: StrPath = "",
        *,
        client_locks_only: bool = False,
        resume_token: str = "",
        volume: str | None = None,
        cancel: Cancellation | None = None,
    ) -> Watch[WatchLocksResponse]:
        """Yields the locks held now, then every event. Resumes by itself; where events may be missing, a GAP comes
        first.
        """
        request = WatchLocksRequest(
            volume=self._settings.volume if volume is None else volume,
            path=path_of(path),
            client_locks_only=client_locks_only,
        )

        def start(position: str) -> Incoming[WatchLocksResponse]:
            request.resume_token = position
            return self._stub.WatchLocks(request, metadata=metadata())

        return Watch(self._connection, start, lambda event: event.resume_token, resume_token, cancel, is_endless=True)


def _is_unanswered(failure: BaseException) -> bool:
    """Whether a call that failed so may have got its lock. After UNAVAILABLE, an earlier attempt may have."""
    return not isinstance(failure, SafefileError) or not failure.reason or failure.code == grpc.StatusCode.UNAVAILABLE


async def give_back(connection: Connection, lock_id: str) -> None:
    """Releases a lock, and leaves its scope as it is. If that fails, the lock expires."""
    await _release(connection, ReleaseLockRequest(lock_id=lock_id))


async def _release(connection: Connection, request: ReleaseLockRequest) -> None:
    plan = plan_of(connection.settings, {"timeout": _RELEASE_SECONDS_MAX})
    with contextlib.suppress(Exception):
        await connection.unary(LockServiceStub(connection.channel).ReleaseLock, request, plan)
