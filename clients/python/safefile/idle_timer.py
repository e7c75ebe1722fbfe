"""Ends streams that make no progress."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from safefile import forks

# The thread ends when it wakes and finds no timer, so a client that is dropped leaves none.
_SLEEP_SECONDS_MAX = 1.0


class IdleTimer:
    """The timer of one stream. Only the time spent waiting for the other side counts."""

    def __init__(self, watchdog: Watchdog, seconds: float, expire: Callable[[], object]) -> None:
        self._watchdog = watchdog
        self._seconds = seconds
        self._expire = expire
        self.expired = False
        """Whether this timer ended the stream."""

    @contextmanager
    def during(self) -> Iterator[None]:
        """Surrounds a wait. Calls `expire`, which must end the wait, when it takes too long."""
        self._watchdog.watch(self, time.monotonic() + self._seconds)
        try:
            yield
        finally:
            self._watchdog.forget(self)

    def fire(self) -> None:
        self.expired = True
        self._expire()


class Watchdog:
    """One thread for all timers of a client. It runs only while there are any."""

    def __init__(self) -> None:
        self._closed = False
        self.after_fork()
        forks.register(self)

    def after_fork(self) -> None:
        self._condition = threading.Condition()
        self._ends: dict[IdleTimer, float] = {}
        self._wakes = math.inf
        self._is_running = False

    def timer(self, seconds: float, expire: Callable[[], object]) -> IdleTimer:
        return IdleTimer(self, seconds, expire)

    def close(self) -> None:
        with self._condition:
            self._closed = True
            self._condition.notify()

    def watch(self, timer: IdleTimer, end: float) -> None:
        with self._condition:
            self._ends[timer] = end
            was_running, self._is_running = self._is_running, True
            if end < self._wakes:
                self._condition.notify()
        if not was_running:
            # Without the lock: under gevent, `start` switches greenlets, which a lock from before the patch lets in.
            try:
                threading.Thread(target=self._run, name="safefile-idle", daemon=True).start()
            except RuntimeError:
                self._is_running = False
                raise

    def forget(self, timer: IdleTimer) -> None:
        with self._condition:
            self._ends.pop(timer, None)

    def _run(self) -> None:
        while True:
            with self._condition:
                if self._closed or not self._ends:
                    self._is_running = False
                    return
                now = time.monotonic()
                late = [timer for timer, end in self._ends.items() if end <= now]
                for timer in late:
                    del self._ends[timer]
                if not late:
                    self._wakes = min(now + _SLEEP_SECONDS_MAX, *self._ends.values())
                    self._condition.wait(self._wakes - now)
            # Called without the lock, because ending a call may take a while.
            for timer in late:
                timer.fire()
