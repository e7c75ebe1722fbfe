# Generated from aio/elections.py by `dev.sh blocking`. Do not edit.
"""Leader election by a lock."""

from __future__ import annotations

import inspect
import unicodedata
from collections.abc import Callable, Mapping
from typing import TypeVar, Unpack

from safefile.cancellation import Cancellation, bind
from safefile.errors import SafefileError, cancelled
from safefile.held_lock import HeldLock
from safefile.keywords import checks_keywords
from safefile.locks import Locks
from safefile.options import CallOptions, LockOptions
from safefile.path import StrPath, path_of
from safefile.retry import Backoff
from safefile.state_reads import StateReads
from safefile.v1.lock_service_pb2 import LOCK_MODE_SHARED, Lock

T = TypeVar("T")

# After each such wait a standby queues anew.
_WAIT_SECONDS = 600.0


@checks_keywords
class Elections(StateReads):
    """A part of `Client`."""

    locks: Locks

    def lead(
        self,
        name: StrPath,
        work: Callable[[HeldLock], T],
        *,
        ttl: float | None = None,
        owner: str = "",
        labels: Mapping[str, str] | None = None,
        volume: str | None = None,
        cancel: Cancellation | None = None,
    ) -> T:
        """Waits as long as it takes for the lock `name`, and runs `work` in its block. Returns what that returns.

        When the lead is lost, the changes of `work` fail, and the `cancellation` of its argument is cancelled; with
        asyncio, so is `work` itself. Once `work` has ended, the caller stands again. `cancel` tells `work` in the same
        way, and ends this call with CANCELLED.
        """
        options: LockOptions = {"ttl": ttl, "owner": owner, "labels": labels or {}, "cancel": cancel}
        options["volume"] = self._settings.volume if volume is None else volume
        options["lock_wait"] = _WAIT_SECONDS
        while True:
            held = self._elected(name, options)
            try:
                with held:
                    bind(cancel, held.cancellation.cancel)
                    result = work(held)
                    if inspect.iscoroutine(result):
                        result.close()
                        raise TypeError("work returned a coroutine that never ran: it, with safefile")
            except Exception as error:
                if not held.is_cause_of(error):
                    raise
            else:
                if not held.cancellation.cancelled:
                    return result

    def _elected(self, name: StrPath, options: LockOptions) -> HeldLock:
        backoff = Backoff(self._settings.retry)
        while True:
            try:
                return self.locks.hold(name, **options)
            except SafefileError as failure:
                if failure.reason == "LOCK_TIMEOUT":
                    backoff.reset()
                if not self._connection.wait(backoff.pause_after(failure), options.get("cancel")):
                    raise cancelled(None, None) from failure

    def leader(self, name: StrPath, **options: Unpack[CallOptions]) -> Lock | None:
        """The lock of the present leader, with its `owner` and `labels`. None when nobody leads."""
        path = unicodedata.normalize("NFC", path_of(name))
        for entry in self.locks.list(name, client_locks_only=True, **options):
            if any(each.target.path == path and each.target.mode != LOCK_MODE_SHARED for each in entry.lock.targets):
                return entry.lock
        return None
