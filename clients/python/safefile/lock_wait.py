"""The wait for a lock, over all attempts of a call. This module only calculates."""

from __future__ import annotations

import time

from safefile.errors import SafefileError, was_never_sent
from safefile.options import duration_of
from safefile.retry import Retry
from safefile.v1.common_pb2 import MutationOptions
from safefile.v1.lock_service_pb2 import AcquireLockRequest

# An attempt that has lasted so long was waiting at a working replica.
_PROGRESS_SECONDS = 5.0


class LockWait:
    """Keeps the wait from beginning again at each replica, and from ending because replicas restart."""

    def __init__(self, message: AcquireLockRequest | MutationOptions, timeout: float) -> None:
        self._message = message
        self.was_reached = False
        """Until a replica was reached, the call gives up like any other: its address may be wrong."""
        self._began = time.monotonic()
        self._seconds = message.lock_wait.ToNanoseconds() / 1e9
        # The length of the server's own wait is not known, but the server ends it before the deadline.
        is_open = isinstance(message, AcquireLockRequest) and not message.HasField("lock_wait")
        self._end = self._began + (timeout if is_open else self._seconds)

    def failed(self, failure: SafefileError, retry: Retry) -> None:
        self.was_reached |= not was_never_sent(failure)
        if self.was_reached and time.monotonic() < self._end:
            retry.persist_until(self._end)
            if time.monotonic() - self._began > _PROGRESS_SECONDS:
                retry.reset()

    def again(self) -> None:
        """Puts what is left of the wait into the request."""
        self._began = time.monotonic()
        if self._seconds > 0:
            self._message.lock_wait.CopyFrom(duration_of(max(0.0, self._end - self._began)))
