"""Finds a connection that owes an answer and sends nothing, not even to a health check."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable
from typing import Literal, Protocol

from safefile.probe import Probe

# Time is counted in ticks, so a pause of this process never looks like a replica's silence.
_TICK_SECONDS = 0.25
_CHECK_AFTER_TICKS = 8
_PATIENCE_TICKS = 12
# With several addresses: how long the check on the connection itself may take before a new connection gets one.
_APART_TICKS = 2
_PATIENCE_TICKS_MAX = 192
_PATIENCE_RESET_SECONDS = 30.0
# A balancer may give a new connection to the dead replica, too.
_RECONNECT_TICKS = 6
# A replica that wakes up answers on both connections within this time.
_HEAD_START_TICKS = 4
# How long an answer stays owed when no call waits for it any more.
_UNUSED_TICKS_MAX = 40

Verdict = Literal["alive", "silent"] | None
Progress = Literal["answered", "refused", "waiting", "paused"]


class Examination(Protocol):
    """The health checks during one silence."""

    def tick(self) -> Verdict: ...

    def close(self) -> None: ...


class Check(Protocol):
    """A health check on the connection of the calls."""

    def poll(self) -> Progress:
        """It is refused by UNAVAILABLE, and paused while the event loop that would take the answer stands still."""

    def close(self) -> None: ...


class ReplicaExamination:
    """For one of several replicas: it is silent when neither its connection nor a new one gets an answer.

    A healthy replica answers before the new one is made, so an idle client opens no connections.
    """

    def __init__(self, check: Check, connect: Callable[[], Probe]) -> None:
        self._check = check
        self._connect = connect
        self._probe: Probe | None = None
        self._ticks = 0

    def tick(self) -> Verdict:
        self._ticks += 1
        if self._check.poll() == "answered" or (self._probe is not None and self._probe.shows_life):
            return "alive"
        if self._ticks == _APART_TICKS:
            self._probe = self._connect()
        return "silent" if self._ticks >= _PATIENCE_TICKS else None

    def close(self) -> None:
        self._check.close()
        if self._probe is not None:
            self._probe.close()


class Patience:
    """How long the only connection may be silent. It grows, because on a slow link a check queues behind content."""

    def __init__(self) -> None:
        self._ticks = _PATIENCE_TICKS
        self._silent_at = 0.0

    def bears(self, ticks: int) -> bool:
        now = time.monotonic()
        if now - self._silent_at > _PATIENCE_RESET_SECONDS:
            self._ticks = _PATIENCE_TICKS
        self._silent_at = now
        return ticks < self._ticks

    def double(self) -> None:
        self._ticks = min(2 * self._ticks, _PATIENCE_TICKS_MAX)


class ConnectionExamination:
    """For a single address, which may be a balancer's: its connection is silent only if a new one does get an answer.

    When neither does, the replica is slow or frozen, and to end its calls would gain nothing.
    """

    def __init__(self, check: Check, connect: Callable[[], Probe], patience: Patience) -> None:
        self._check = check
        self._connect = connect
        self._patience = patience
        self._probe: Probe | None = None
        self._ticks = self._ticks_behind = 0

    def tick(self) -> Verdict:
        if (found := self._check.poll()) != "waiting":
            return None if found == "paused" else "alive"
        if self._probe is not None and self._probe.was_answered:
            self._ticks_behind += 1
        elif self._ticks % _RECONNECT_TICKS == 0:
            self._disconnect()
            self._probe = self._connect()
        self._ticks += 1
        if self._patience.bears(self._ticks) or self._ticks_behind <= _HEAD_START_TICKS:
            return None
        self._patience.double()
        return "silent"

    def close(self) -> None:
        self._check.close()
        self._disconnect()

    def _disconnect(self) -> None:
        if self._probe is not None:
            self._probe.close()


class SilenceDetector:
    """Watches one connection. Its thread runs only while an answer is owed."""

    def __init__(
        self,
        has_calls: Callable[[], bool],
        examine: Callable[[], Examination | None],
        on_silent: Callable[[float], None],
    ) -> None:
        """`examine` returns None while there is no connection. `on_silent` gets the seconds of the silence."""
        self._has_calls = has_calls
        self._examine = examine
        self._on_silent = on_silent
        self._lock = threading.RLock()
        self._ticks = self._unused_ticks = 0
        self._is_owed = False
        self._is_running = False

    def expect(self) -> None:
        """The replica owes an answer. That outlasts the call, so callers with short deadlines fail over, too."""
        with self._lock:
            self._is_owed, self._unused_ticks = True, 0
            if not self._is_running:
                # Set first, because under gevent `start` lets other callers in.
                self._is_running = True
                try:
                    threading.Thread(target=self._run, name="safefile-silence", daemon=True).start()
                except RuntimeError:
                    self._is_running = False
                    raise

    def reset(self) -> None:
        """The replica has sent something, or the client no longer uses it."""
        with self._lock:
            self._ticks, self._is_owed = 0, False

    def _run(self) -> None:
        examination: Examination | None = None
        pid = os.getpid()
        while True:
            time.sleep(_TICK_SECONDS)
            # Unlike a thread, a greenlet lives on in a forked child.
            if os.getpid() != pid:
                return
            if examination is not None and (ticks := self._ticks) and (verdict := examination.tick()):
                self.reset()
                if verdict == "silent":
                    self._on_silent(ticks * _TICK_SECONDS)
            ticks = self._count()
            if examination is not None and ticks < _CHECK_AFTER_TICKS:
                examination.close()
                examination = None
            if ticks == 0:
                return
            if examination is None and ticks >= _CHECK_AFTER_TICKS:
                examination = self._examine()

    def _count(self) -> int:
        with self._lock:
            has_calls = self._has_calls()
            self._unused_ticks = 0 if has_calls else self._unused_ticks + 1
            self._is_running = self._is_owed = has_calls or (self._is_owed and self._unused_ticks < _UNUSED_TICKS_MAX)
            self._ticks = self._ticks + 1 if self._is_owed else 0
            return self._ticks
