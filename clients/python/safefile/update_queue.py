"""The order of a client's updates of one file."""

from __future__ import annotations

import threading
from collections import OrderedDict
from collections.abc import Hashable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from safefile import forks
from safefile.cancellation import Cancellation

_ENCLOSING: ContextVar[Place | None] = ContextVar("safefile_update", default=None)


class Place:
    """An update in the queue."""

    def __init__(self, key: Hashable) -> None:
        self.key = key
        self.at_head = Cancellation()
        """Cancelled when the wait is over."""


class UpdateQueue:
    """First in, first out. It only saves conflicts, so an update may leave it early: the etag keeps each one safe."""

    def __init__(self) -> None:
        self.after_fork()
        forks.register(self)

    def after_fork(self) -> None:
        self._guard = threading.RLock()
        self._lines: dict[Hashable, OrderedDict[Place, None]] = {}

    @contextmanager
    def place(self, volume: str, path: str, lock_id: str) -> Iterator[Place]:
        """An update under a lock, or within another update, must not stand behind those that wait for that."""
        place = Place((volume, path, lock_id, _ENCLOSING.get()))
        token = _ENCLOSING.set(place)
        try:
            with self._guard:
                line = self._lines.setdefault(place.key, OrderedDict())
                line[place] = None
                next(iter(line)).at_head.cancel()
            yield place
        finally:
            self.leave(place)
            _ENCLOSING.reset(token)

    def leave(self, place: Place) -> None:
        with self._guard:
            line = self._lines.get(place.key, OrderedDict())
            line.pop(place, None)
            if line:
                next(iter(line)).at_head.cancel()
            else:
                self._lines.pop(place.key, None)
