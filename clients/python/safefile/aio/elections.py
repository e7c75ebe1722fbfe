"""Leader election by a lock."""

from __future__ import annotations

import contextlib
import inspect
import os
import unicodedata
from collections.abc import Awaitable, Callable, Mapping
from typing import TypeVar, Unpack

from safefile.aio.connection import interrupted, shielded
from safefile.aio.held_lock import HeldLock
from safefile.aio.locks import Locks, give_back
from safefile.aio.state_reads import StateReads
from safefile.cancellation import Cancellation, bind, following
from safefile.errors import SafefileError, cancelled
from safefile.keywords import checks_keywords
from safefile.loop import Loop
from safefile.options import CallOptions, LockOptions
from safefile.path import StrPath, path_of
from safefile.renewal import deposed
from safefile.trouble import TroubleHandler, TroubleReporter
from safefile.v1.lock_service_pb2 import LOCK_MODE_SHARED, Lock

T = TypeVar("T")


@checks_keywords
class Elections(StateReads):
    """A part of `Client`."""

    locks: Locks

    async def lead(
        self,
        name: StrPath,
        work: Callable[[HeldLock], Awaitable[T]],
        *,
        ttl: float | None = None,
        owner: str = "",
        labels: Mapping[str, str] | None = None,
        volume: str | None = None,
        cancel: Cancellation | None = None,
        on_trouble: TroubleHandler | None = None,
    ) -> T:
        """Waits as long as it takes for the lock `name`, and runs `work` in its block. Returns what that returns.

        When the lead is lost, the changes of `work` fail, and the `cancellation` of its argument is cancelled; with
        asyncio, so is `work` itself. Once `work` has ended, the caller stands again. It also does so when `work` fails
        because the service is away. `cancel` tells `work` in the same way, and ends this call with CANCELLED, or with
        the error of `work`. `on_trouble` is as for `follow`.

        While `work` runs, the lock also fences all other changes of this client that name no lock, in any thread. So
        `work` must wait for its threads before it ends, and unrelated work needs a client of its own.
        """
        stop = following(cancel, self._connection.closing)
        loop = Loop(self._settings.retry, TroubleReporter(f'lead of "{path_of(name)}"', on_trouble), stop)
        options: LockOptions = {"ttl": ttl, "owner": owner, "labels": labels or {}, "cancel": stop}
        options["volume"] = self._settings.volume if volume is None else volume
        while True:
            held = await self._elected(name, options, loop)
            pid = os.getpid()
            try:
                async with held, interrupted(held.cancellation):
                    bind(stop, held.cancellation.cancel)
                    loop.recovered()
                    with held._leading():
                        result = await work(held)
                    if inspect.iscoroutine(result):
                        result.close()
                        raise TypeError("work returned a coroutine that never ran: await it, with safefile.aio")
            except Exception as error:
                pause = loop.pause_after_work(error, is_lost=held.is_cause_of(error), loss=held.lost or deposed())
                # Tasks that the work has left behind must end before the next term.
                held.cancellation.cancel()
            else:
                if not held.cancellation.cancelled:
                    return result
                pause = 0.0
            finally:
                # A forked child leaves its parent's lock alone.
                if self._connection.closing.cancelled and pid == os.getpid():
                    await shielded(self._release_after_close(held.lock_id))
            await self._connection.wait(pause, stop)

    async def _elected(self, name: StrPath, options: LockOptions, loop: Loop) -> HeldLock:
        while not loop.stop.cancelled:
            # A request that does not wait shows at once whether the service accepts it.
            waits = loop.is_running and not loop.is_failing
            given: LockOptions = options if waits else {**options, "lock_wait": 0.0}
            try:
                return await self.locks._hold(self.locks._request(name, given), given, is_once=True)
            except SafefileError as failure:
                if failure.reason == "LOCK_TIMEOUT":
                    loop.recovered()
                    pause = loop.pause_between_waits() if waits else 0.0
                else:
                    pause = loop.pause_after(failure)
            await self._connection.wait(pause, loop.stop)
        raise cancelled(None, None)

    async def _release_after_close(self, lock_id: str) -> None:
        # If this fails, as when the files of a certificate are gone, the lock expires.
        with contextlib.suppress(Exception):
            last = self._connection.reopen()
            try:
                await give_back(last, lock_id)
            finally:
                await last.close()

    async def leader(self, name: StrPath, **options: Unpack[CallOptions]) -> Lock | None:
        """The lock of the present leader, with its `owner` and `labels`. None when nobody leads."""
        path = unicodedata.normalize("NFC", path_of(name))
        async for entry in self.locks.list(name, client_locks_only=True, **options):
            if any(each.target.path == path and each.target.mode != LOCK_MODE_SHARED for each in entry.lock.targets):
                return entry.lock
        return None
