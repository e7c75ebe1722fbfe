"""Whether a failed call may be repeated, and when. This module only calculates; the clients do the waiting."""

from __future__ import annotations

import dataclasses
import math
import random
import sys
import time
from collections.abc import Callable
from typing import Protocol

import grpc

from safefile.errors import SafefileError

# With these codes the service may answer before it has looked up the request id.
_BEFORE_REQUEST_ID = (
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.UNAUTHENTICATED,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
)
_TRANSIENT = (
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
    grpc.StatusCode.ABORTED,
)
# Keeps the power from overflowing in a watch that tries for hours.
_DOUBLINGS_MAX = 64


@dataclasses.dataclass(frozen=True)
class RetryPolicy:
    """How often, and for how long, an UNAVAILABLE call is repeated with the same request id. Times in seconds."""

    attempts_max: int = 5
    """How many attempts there are, the first one included. 1 means no repeats."""
    time_max: float = 30.0
    """No attempt begins later than this after the first failure."""
    backoff_min: float = 0.1
    """The first pause. Each next one is twice as long, up to `backoff_max`, less a random part of up to a half."""
    backoff_max: float = 5.0


class Failovers(Protocol):
    """How often a client has changed its replica, and how many it has."""

    count: int

    @property
    def replica_count(self) -> int: ...


class Retry:
    """Counts the attempts of one call, and remembers whether one of them may have committed."""

    def __init__(
        self,
        policy: RetryPolicy,
        chance: Callable[[], float] = random.random,
        now: Callable[[], float] = time.monotonic,
        *,
        renews_token: bool = False,
        on_refused: Callable[[float], object] = lambda _: None,
        failovers: Failovers | None = None,
    ) -> None:
        """`on_refused` is told that a token was refused, with the monotonic time of the call's last progress."""
        self._on_refused = on_refused
        self._progressed = time.monotonic()
        self._failovers = failovers
        self._failover_count = failovers.count if failovers else 0
        self._policy = policy
        self._chance = chance
        self._now = now
        self._renews_token = renews_token
        self._has_new_token = False
        self._attempts = 1
        self._failed: float | None = None
        self._persists_until = -math.inf
        self.unsettled: SafefileError | None = None
        """The last failure of an attempt that may have committed. None when there was none."""

    def pause_after(self, failure: BaseException, end: float = math.inf) -> float:
        """Returns how many seconds to wait before the next attempt. Raises the error to report when there is none."""
        error = self.settle(failure)
        refused = isinstance(error, SafefileError) and error.code is grpc.StatusCode.UNAUTHENTICATED
        if refused and self._renews_token and not self._has_new_token:
            self._has_new_token = True
            self._on_refused(self._progressed)
            return 0.0
        if not isinstance(error, SafefileError) or error.code is not grpc.StatusCode.UNAVAILABLE:
            raise error
        pause = 0.0 if self._moves_to_untried() else max(self._backoff(), error.retry_after or 0.0)
        now = self._now()
        if self._failed is None:
            self._failed = now
        resume = now + pause
        is_spent = self._attempts >= self._policy.attempts_max or resume - self._failed > self._policy.time_max
        if (is_spent and now >= self._persists_until) or resume >= end:
            raise error
        self._attempts += 1
        return pause

    def reset(self) -> None:
        """Counts from the first attempt again, because the call made progress."""
        self._progressed = time.monotonic()
        self._attempts = 1
        self._failed = None
        self._has_new_token = False

    def persist(self, is_endless: bool) -> None:
        """For a watch that has begun, which must outlive a restart: attempts are no longer counted, and with
        `is_endless` their time is not either. A policy of one attempt still means no repeats.
        """
        if self._policy.attempts_max > 1:
            time_max = math.inf if is_endless else self._policy.time_max
            self._policy = dataclasses.replace(self._policy, attempts_max=sys.maxsize, time_max=time_max)

    def persist_until(self, end: float) -> None:
        """Like `persist`, for a wait that ends at this monotonic time."""
        if self._policy.attempts_max > 1:
            self._persists_until = end

    def settle(self, failure: BaseException) -> BaseException:
        """Returns the error to report.

        When one attempt may have committed, a later one does not change that if it never reached the service or was
        refused before its request id was looked up. Only an answer to the same request id settles the outcome.
        """
        if not isinstance(failure, SafefileError):
            return failure
        answered = failure.reason is not None and failure.code not in _BEFORE_REQUEST_ID
        if failure.outcome == "UNKNOWN":
            self.unsettled = failure
        elif self.unsettled is not None and not answered:
            return failure.having("UNKNOWN")
        return failure

    def _moves_to_untried(self) -> bool:
        """Failed replicas come last, so the first attempts each go to another one."""
        if self._failovers is None:
            return False
        before, self._failover_count = self._failover_count, self._failovers.count
        return self._failover_count > before and self._attempts < self._failovers.replica_count

    def _backoff(self) -> float:
        return _backoff_of(self._policy, self._attempts, self._chance())


class Backoff:
    """The pauses of a loop that outlasts every transient error."""

    def __init__(self, policy: RetryPolicy) -> None:
        self._policy = policy
        self._failures = 0

    def reset(self) -> None:
        self._failures = 0

    def pause(self) -> float:
        self._failures += 1
        return _backoff_of(self._policy, self._failures, random.random())

    def pause_after(self, failure: SafefileError) -> float:
        """Raises an error that will not pass by itself. A deadlock lasts while the caller keeps its other locks."""
        if failure.code not in _TRANSIENT or failure.reason == "LOCK_DEADLOCK":
            raise failure
        return max(self.pause(), failure.retry_after or 0.0)


def _backoff_of(policy: RetryPolicy, failures: int, chance: float) -> float:
    longest = min(policy.backoff_max, policy.backoff_min * 2.0 ** min(failures - 1, _DOUBLINGS_MAX))
    return longest * (1 - chance / 2)
