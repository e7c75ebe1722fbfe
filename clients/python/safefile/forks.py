"""A forked child has the objects of its parent, but not their threads, and must not use their connections."""

from __future__ import annotations

import gc
import os
import threading
import weakref
from typing import Protocol


class Inherited(Protocol):
    def after_fork(self) -> None:
        """Runs in the child, before any other of its code."""


_registered: weakref.WeakSet[Inherited] = weakref.WeakSet()
_is_polling = False
_has_lost_poller = False


def register(inherited: Inherited) -> None:
    _registered.add(inherited)


def check_aio() -> None:
    """grpc.aio has one polling thread, and never replaces it. A child's call would hang, and stop the parent's, too."""
    if _has_lost_poller:
        raise RuntimeError(
            "This process was forked while its parent used grpc.aio, which does not survive a fork. Nothing was sent. "
            "Use the blocking safefile.Client here, close the parent's client before the fork, or spawn the process."
        )


def _has_poller() -> bool:
    return any("_poll_wrapper" in thread.name for thread in threading.enumerate())


def _before() -> None:
    global _is_polling
    if _has_poller():
        # The thread ends when the last object of grpc.aio is freed, and those of a closed client form cycles.
        gc.collect()
    _is_polling = _has_poller()


def _in_child() -> None:
    global _has_lost_poller
    _has_lost_poller |= _is_polling
    for each in list(_registered):
        each.after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before, after_in_child=_in_child)
