"""When a held lock is renewed, and when it is lost. This module only calculates; the clients do the waiting."""

from __future__ import annotations

import time
from collections.abc import Callable

import grpc

from safefile.errors import Details, SafefileError

# The pause after a failed renewal. Renewals are repeated until the lock expires.
_RETRY = 0.2
# A silent replica behind a proxy must not use up the time of the lock.
_ATTEMPT_SECONDS = 5.0


class Renewal:
    """The remaining time of a held lock, by a monotonic clock, in seconds."""

    def __init__(self, ttl: float, asked: float, now: Callable[[], float] = time.monotonic) -> None:
        """`asked` is when the last renewal was requested. The lock lasts for at least `ttl` from then on."""
        self.ttl = ttl
        self._now = now
        self._end = asked + ttl
        self._next = asked + ttl / 3
        self._asked = asked
        self._failure: Exception | None = None

    @property
    def pause(self) -> float:
        """How long to wait until the next renewal, or until the lock expires."""
        return max(0.0, min(self._next, self._end) - self._now())

    @property
    def left(self) -> float:
        """How long the lock lasts at least without another renewal."""
        return self._end - self._now()

    @property
    def timeout(self) -> float:
        """How long the next attempt to renew may take."""
        return max(0.001, min(self.left, max(_ATTEMPT_SECONDS, self.ttl / 6)))

    def begin(self) -> SafefileError | None:
        """Notes that a renewal begins. Returns the error when the lock has already expired."""
        self._asked = self._now()
        return self.ran_out()

    def ran_out(self) -> SafefileError | None:
        """Returns the error when the time of the lock is over."""
        if self.left > 0:
            return None
        lost = SafefileError(
            grpc.StatusCode.ABORTED,
            "The lock ran out before it could be renewed, so another program may hold it. "
            "Acquire a new lock, and read the files again.",
            Details(reason="LOCK_LOST"),
        )
        lost.__cause__ = self._failure
        return lost

    def renewed(self) -> None:
        self._end = self._asked + self.ttl
        self._next = self._asked + self.ttl / 3

    def failed(self, failure: Exception) -> SafefileError | None:
        """Notes a failed renewal. Returns the error when the lock is lost."""
        if isinstance(failure, SafefileError) and failure.reason == "LOCK_LOST":
            return failure
        self._failure = failure
        self._next = self._now() + _RETRY
        return None


def deposed() -> SafefileError:
    message = "The lock has ended while its leader was at work, so another program may lead."
    return SafefileError(grpc.StatusCode.ABORTED, message, Details(reason="LOCK_LOST"))


def abandoned() -> SafefileError:
    message = "The client was closed, so the lock is no longer renewed. Release a lock before you close its client."
    return SafefileError(grpc.StatusCode.ABORTED, message, Details(reason="LOCK_LOST"))
