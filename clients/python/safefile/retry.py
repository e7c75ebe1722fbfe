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

from safefile.errors import SafefileError, error_of
from safefile.trouble import TroubleReporter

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
# The longest time over which the watches and loops of a lost replica spread their return.
_SPREAD_SECONDS_MAX = 1.0

CALLS_MAX = 100
"""The least limit on streams that HTTP/2 recommends. nginx and AWS's load balancers have 128."""


@dataclasses.dataclass(frozen=True)
class RetryPolicy:
    """How often, and for how long, an UNAVAILABLE call is repeated with the same request id. Times in seconds."""

    attempts_max: int = sys.maxsize
    """How many attempts there are, the first one included. 1 means no repeats. Default: no limit."""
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

    @property
    def open_calls(self) -> int: ...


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
        self._calls_ahead = failovers.open_calls if failovers else 0
        self._policy = policy
        self._chance = chance
        self._now = now
        self._renews_token = renews_token
        self._has_new_token = False
        self._attempts = 1
        self._failed: float | None = None
        self._persists_until = -math.inf
        # Set once an endless watch has begun.
        self._reporter: TroubleReporter | None = None
        self.unsettled: SafefileError | None = None
        """The last failure of an attempt that may have committed. None when there was none."""

    def pause_after(self, failure: BaseException, end: float = math.inf) -> float:
        """Returns how many seconds to wait before the next attempt. Raises the error to report when there is none."""
        error = self.settle(self._explained(failure))
        refused = isinstance(error, SafefileError) and error.code is grpc.StatusCode.UNAUTHENTICATED
        if refused and self._renews_token and not self._has_new_token:
            self._has_new_token = True
            self._on_refused(self._progressed)
            return 0.0
        if not isinstance(error, SafefileError) or not self._repeats(error):
            raise error
        pause = 0.0 if self._moves_to_untried() else max(self._backoff(), error.retry_after or 0.0)
        if self._reporter is not None:
            pause += spread_of(self._policy, error, self._attempts, self._chance())
        now = self._now()
        if self._failed is None:
            self._failed = now
        resume = now + pause
        is_spent = self._attempts >= self._policy.attempts_max or resume - self._failed > self._policy.time_max
        if (is_spent and now >= self._persists_until) or resume >= end:
            raise error
        self._attempts += 1
        if self._reporter is not None:
            self._has_new_token, self._progressed = False, time.monotonic()
            self._reporter.failed(error)
        return pause

    def _explained(self, failure: BaseException) -> BaseException:
        """Names a possible cause of a timeout. gRPC does not tell whether a call has waited for a stream."""
        if not isinstance(failure, SafefileError) or self._calls_ahead < CALLS_MAX:
            return failure
        if failure.code is not grpc.StatusCode.DEADLINE_EXCEEDED or failure.reason is not None:
            return failure
        message = (
            f"{failure.message} The call may never have started: the client had {self._calls_ahead} others open on"
            " one connection, and a proxy may allow no more. Make fewer calls at once, or raise the proxy's limit on"
            " streams."
        )
        explained = error_of(failure.code, message, failure.details)
        explained.__cause__ = failure.__cause__
        return explained

    def _repeats(self, error: SafefileError) -> bool:
        if self._reporter is None:
            return error.code is grpc.StatusCode.UNAVAILABLE
        return is_transient(error) or (self._has_new_token and error.metadata.get("problem") == "expired")

    def once(self) -> Retry:
        """For the requests of a loop, which repeats them by itself so that it sees each failure."""
        self._policy = dataclasses.replace(self._policy, attempts_max=1)
        return self

    def within(self, timeout: float | None) -> Retry:
        """A timeout does not end a stream of content, but it limits the repeats."""
        if timeout is not None and timeout < self._policy.time_max:
            self._policy = dataclasses.replace(self._policy, time_max=timeout)
        return self

    def reset(self) -> None:
        """Counts from the first attempt again, because the call made progress."""
        self._progressed = time.monotonic()
        self._attempts = 1
        self._failed = None
        self._has_new_token = False
        if self._reporter is not None:
            self._reporter.recovered()

    def persist(self, is_endless: bool) -> None:
        """For a watch that has begun, which must outlive a restart: attempts are no longer counted, and with
        `is_endless` their time is not either. A policy of one attempt still means no repeats.
        """
        if self._policy.attempts_max > 1:
            time_max = math.inf if is_endless else self._policy.time_max
            self._policy = dataclasses.replace(self._policy, attempts_max=sys.maxsize, time_max=time_max)
            if is_endless and self._reporter is None:
                self._reporter = TroubleReporter("a watch")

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
        return backoff_of(self._policy, self._attempts, self._chance())


def is_transient(error: SafefileError) -> bool:
    """Whether an error may pass by itself. UNAUTHENTICATED has no reason when the token function has failed."""
    return error.code in _TRANSIENT or (error.code is grpc.StatusCode.UNAUTHENTICATED and error.reason is None)


def spread_of(policy: RetryPolicy, error: SafefileError, failures: int, chance: float) -> float:
    """The random time that a watch or loop adds to its pause.

    All those of a replica fail at the same moment, and would arrive together at the next one. The reason
    UNAUTHENTICATED marks the routine end of a single watch.
    """
    is_spread = failures == 1 and error.code is grpc.StatusCode.UNAVAILABLE and error.reason != "UNAUTHENTICATED"
    return min(_SPREAD_SECONDS_MAX, 10 * policy.backoff_min) * chance if is_spread else 0.0


def backoff_of(policy: RetryPolicy, failures: int, chance: float) -> float:
    longest = min(policy.backoff_max, policy.backoff_min * 2.0 ** min(failures - 1, _DOUBLINGS_MAX))
    return longest * (1 - chance / 2)
