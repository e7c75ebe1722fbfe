"""How a loop or watch makes its failures known."""

from __future__ import annotations

import dataclasses
import inspect
import logging
import time
from collections.abc import Callable
from datetime import UTC, datetime

from safefile.errors import SafefileError

# A restart or failover is over sooner, and needs no line in the log.
_LASTING_SECONDS = 10.0
_REMINDER_SECONDS = 300.0


@dataclasses.dataclass(frozen=True)
class Trouble:
    """Why `follow` may have a stale state, or `lead` cannot stand for election. Both keep trying."""

    since: datetime
    """The time of the first failure."""
    error: SafefileError
    work_error: Exception | None = None
    """The error of its own with which a leader's work ended after the lead was lost."""


TroubleHandler = Callable[[Trouble | None], object]


class TroubleReporter:
    """Tells the handler, or else the log, of the trouble of one loop or watch."""

    def __init__(self, subject: str, handler: TroubleHandler | None = None) -> None:
        if inspect.iscoroutinefunction(handler):
            raise TypeError("on_trouble is not awaited: give a plain function")
        self._subject = subject
        self._handler = handler
        # The error itself is not kept: its traceback would keep a dropped follower alive.
        self._cause: object = None
        self._since = datetime.now(UTC)
        self._logs_at = 0.0
        self._is_logged = False

    def failed(self, error: SafefileError, *, is_urgent: bool = False, work_error: Exception | None = None) -> None:
        before, self._cause, now = self._cause, (error.code, error.reason), time.monotonic()
        if before is None:
            self._since, self._logs_at = datetime.now(UTC), now + _LASTING_SECONDS
        if self._handler is not None:
            if before != self._cause:
                self._handler(Trouble(self._since, error, work_error))
        elif is_urgent or now >= self._logs_at:
            self._logs_at, self._is_logged = now + _REMINDER_SECONDS, True
            self.log(f"has been failing since {self._since.isoformat(timespec='seconds')}, and keeps trying: {error}")

    def recovered(self) -> None:
        if self._cause is None:
            return
        if self._is_logged:
            self.log("works again.")
        self._cause, self._is_logged = None, False
        if self._handler is not None:
            self._handler(None)

    def log(self, text: str) -> None:
        logging.getLogger("safefile").warning("safefile: %s %s", self._subject, text)
