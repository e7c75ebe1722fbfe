"""Which errors `lead` and `follow` outlast; see "Trouble" in CONTRACT.md. The clients do the waiting."""

from __future__ import annotations

import math
import random
import time

import grpc

from safefile.cancellation import Cancellation
from safefile.errors import ClosedError, SafefileError, cancelled
from safefile.retry import RetryPolicy, backoff_of, is_transient, spread_of
from safefile.trouble import TroubleReporter

# A loop that fails again within this time has not recovered, so its pauses keep growing.
_RECOVERED_SECONDS = 1.0
_AWAY = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.UNAUTHENTICATED)
# The causes of an error may form a cycle.
_CAUSES_MAX = 32


class Loop:
    def __init__(self, policy: RetryPolicy, reporter: TroubleReporter, stop: Cancellation) -> None:
        self.stop = stop
        self.is_running = False
        """The service has accepted a request, so later errors are no mistakes of the caller."""
        self.is_failing = False
        """There was a failure since the last `recovered`."""
        self._policy = policy
        self._reporter = reporter
        self._failures = 0
        self._recovered = -math.inf

    def pause_after(
        self, failure: SafefileError, *, is_urgent: bool = False, work_error: Exception | None = None
    ) -> float:
        """Reports an error that may pass, and returns the seconds to wait. Raises the error that ends the loop."""
        if self.stop.cancelled:
            raise cancelled(None, None) from failure
        # A deadlock would come again, because the caller keeps its other locks.
        is_final = failure.reason == "LOCK_DEADLOCK" or isinstance(failure, ClosedError)
        if is_final or not (self.is_running or is_transient(failure)):
            raise failure
        is_first, self.is_failing = not self.is_failing, True
        # A replica ends each watch in this way when its credentials are due for a check.
        is_routine = is_first and failure.code is grpc.StatusCode.UNAVAILABLE and failure.reason == "UNAUTHENTICATED"
        if is_routine or (is_first and time.monotonic() - self._recovered >= _RECOVERED_SECONDS):
            self._failures = 0
        if not is_routine:
            self._reporter.failed(failure, is_urgent=is_urgent, work_error=work_error)
        self._failures += 1
        spread = spread_of(self._policy, failure, self._failures, random.random())
        # The sum keeps the jitter when the server gives all callers the same delay.
        return backoff_of(self._policy, self._failures, random.random()) + (failure.retry_after or 0.0) + spread

    def pause_after_work(self, error: Exception, *, is_lost: bool, loss: SafefileError) -> float:
        """Like `pause_after`, for the error of a leader's work."""
        said = _service_error_in(error)
        is_told = said is not None and (
            said.code is grpc.StatusCode.CANCELLED or said.reason in ("LOCK_LOST", "LOCK_FENCED")
        )
        if self.stop.cancelled and error is not loss:
            raise error
        if said is not None and said.code in _AWAY and said.reason != "LOCK_TIMEOUT":
            return self.pause_after(said, is_urgent=True)
        if not is_lost:
            raise error
        if not is_told:
            self._reporter.log(f"was lost, and then its work failed: {error!r}")
        return self.pause_after(loss, is_urgent=True, work_error=None if is_told else error)

    def pause_between_waits(self) -> float:
        return backoff_of(self._policy, 1, random.random())

    def recovered(self) -> None:
        if self.is_failing:
            self._recovered = time.monotonic()
        self.is_running, self.is_failing = True, False
        self._reporter.recovered()


def _service_error_in(error: BaseException | None) -> SafefileError | None:
    """An exception group counts by its first error, which has cancelled the other tasks."""
    for _ in range(_CAUSES_MAX):
        if error is None or isinstance(error, SafefileError):
            return error
        error = error.exceptions[0] if isinstance(error, BaseExceptionGroup) else error.__cause__
    return None
