"""Finds a replica that owes an answer and sends nothing, not even to a health check."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

from safefile.probe import Probe

# Time is counted in ticks, so a pause of this process never looks like a replica's silence.
_TICK_SECONDS = 0.25
_CHECK_AFTER_TICKS = 8
_SILENT_AFTER_TICKS = 20
SILENT_SECONDS = _SILENT_AFTER_TICKS * _TICK_SECONDS


class SilenceDetector:
    """Watches one replica. Its thread runs only while an answer is owed."""

    def __init__(
        self, has_calls: Callable[[], bool], probe: Callable[[], Probe], on_silent: Callable[[], None]
    ) -> None:
        self._has_calls = has_calls
        self._probe = probe
        self._on_silent = on_silent
        self._lock = threading.RLock()
        self._ticks = 0
        self._is_owed = False
        self._is_running = False

    def expect(self) -> None:
        """The replica owes an answer. That outlasts the call, so callers with short deadlines fail over, too."""
        with self._lock:
            self._is_owed = True
            if not self._is_running:
                threading.Thread(target=self._run, name="safefile-silence", daemon=True).start()
                self._is_running = True

    def reset(self) -> None:
        """The replica has sent something, or the client no longer uses it."""
        with self._lock:
            self._ticks, self._is_owed = 0, False

    def _run(self) -> None:
        probe: Probe | None = None
        while True:
            time.sleep(_TICK_SECONDS)
            if probe is not None and probe.shows_life:
                self.reset()
            with self._lock:
                self._is_running = self._is_owed = self._is_owed or self._has_calls()
                ticks = self._ticks = self._ticks + 1 if self._is_owed else 0
            if probe is not None and ticks < _CHECK_AFTER_TICKS:
                probe.close()
                probe = None
            if ticks == 0:
                return
            if ticks == _CHECK_AFTER_TICKS:
                probe = self._probe()
            elif ticks == _SILENT_AFTER_TICKS:
                self.reset()
                self._on_silent()
