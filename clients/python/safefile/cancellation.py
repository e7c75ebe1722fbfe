"""Cancelling calls from another thread or task."""

from __future__ import annotations

import threading
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any


class Cancellation:
    """Ends the calls that received it, from any thread or task. They fail with the code CANCELLED.

    A cancelled change may have the outcome UNKNOWN. A Cancellation cannot be reset: make a new one for later calls.
    """

    def __init__(self) -> None:
        # There is no lock, since finalizers and forked children come here. Who pops a callback runs it.
        self._event = threading.Event()
        self._callbacks: dict[object, Callable[[], object]] = {}

    @property
    def cancelled(self) -> bool:
        return self._event.is_set()

    def cancel(self) -> None:
        self._event.set()
        for key in self._callbacks.copy():
            self._callbacks.pop(key, bool)()

    def wait(self, seconds: float) -> bool:
        """Waits for `seconds`, or until it is cancelled. Returns whether it is cancelled."""
        return self._event.wait(seconds)

    def add(self, callback: Callable[[], object]) -> Callable[[], None]:
        """Registers a callback for the cancellation, and calls it at once if that has happened. Returns a function that
        removes the callback.
        """
        key = object()
        self._callbacks[key] = callback
        if self._event.is_set():
            self._callbacks.pop(key, bool)()

        def remove() -> None:
            self._callbacks.pop(key, None)

        return remove


@contextmanager
def ending(cancel: Cancellation | None, callback: Callable[[], object]) -> Iterator[None]:
    """Calls `callback` if `cancel` is cancelled before the end of the block, or was before."""
    remove = cancel.add(callback) if cancel is not None else None
    try:
        yield
    finally:
        if remove is not None:
            remove()


def following(*causes: Cancellation | None) -> Cancellation:
    """A new Cancellation that each of these cancels. They keep neither it nor its callbacks alive."""
    follower = Cancellation()
    for cause in causes:
        bind(cause, follower.cancel)
    return follower


def bind(cancel: Cancellation | None, method: Any) -> None:
    """Makes `cancel` call a method for as long as its object lives. So a stream that is dropped still ends."""
    if cancel is not None:
        weak = weakref.WeakMethod(method)
        weakref.finalize(method.__self__, cancel.add(lambda: (weak() or bool)())).atexit = False
