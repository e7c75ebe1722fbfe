"""The rounds of a read-modify-write. This module makes no calls."""

from __future__ import annotations

import dataclasses
import math
import random
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Generic, TypeVar, cast

import grpc

from safefile.cancellation import Cancellation, ending
from safefile.errors import Details, SafefileError
from safefile.options import CallOptions, ChangeOptions, LockOptions, UpdateOptions
from safefile.settings import WHOLE_BYTES_MAX
from safefile.v1.common_pb2 import FileInfo, MutationResult

T = TypeVar("T", bytes, str)

_ATTEMPTS = 20
_BACKOFF_SECONDS_MIN = 0.01
_BACKOFF_SECONDS_MAX = 1.0
# The file was changed, created or deleted since it was read.
_CONFLICTS = ("PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND")
# The lock of a turn is never renewed. It lasts for some times the round before, within these bounds.
_TURN_ROUNDS = 4
_TURN_SECONDS_MIN = 2.0
_TURN_SECONDS_MAX = 10.0
# A policy may permit the write, and with it the turn, only for a label.
_OF_THE_TURN = ("volume", "cancel", "lock_wait", "priority", "labels")
_OF_THE_WRITE = ("volume", "cancel", "lock_wait", "priority", "lock_id", "labels")


@dataclasses.dataclass(frozen=True)
class Updated(Generic[T]):
    """What an update has left in the file."""

    content: T
    file: FileInfo
    result: MutationResult | None
    """None when nothing was written."""

    @property
    def changed(self) -> bool:
        """False when the function returned what the file held, so that nothing was written."""
        return self.result is not None


class UpdateState:
    """What is known of an update between its rounds."""

    def __init__(self, path: str, options: UpdateOptions, *, may_lock: bool) -> None:
        # A condition or a request id of the caller would not hold for a second round.
        if unknown := options.keys() - UpdateOptions.__optional_keys__:
            raise TypeError(f"an update takes no {min(unknown)}")
        self._attempts_left = options.get("attempts", _ATTEMPTS)
        if self._attempts_left < 1:
            raise ValueError("attempts must be at least 1")
        self._path = path
        self._options = options
        timeout = options.get("timeout")
        self._end = math.inf if timeout is None else time.monotonic() + timeout
        self._backoff = _BACKOFF_SECONDS_MIN
        self.bytes_max = options.get("bytes_max", WHOLE_BYTES_MAX)
        self.may_lock = may_lock
        self._conflicts = 0
        self._round_began = self._round_seconds = 0.0

    @property
    def queue_seconds_max(self) -> float:
        """The head of the queue may be waiting for a lock, so the caller's limit for that holds here, too."""
        lock_wait = self._options.get("lock_wait")
        return min(self._left(), math.inf if lock_wait is None else max(0.0, lock_wait))

    @property
    def needs_turn(self) -> bool:
        """Whether the next round locks the path. Otherwise winners that begin again at once would starve this one."""
        return self.may_lock and self._conflicts >= (1 if self._attempts_left == 1 else 2)

    def locking(self) -> LockOptions:
        options = cast(LockOptions, {key: value for key, value in self._options.items() if key in _OF_THE_TURN})
        options["ttl"] = min(max(_TURN_ROUNDS * self._round_seconds, _TURN_SECONDS_MIN), _TURN_SECONDS_MAX)
        if (left := self._left()) < math.inf:
            options["timeout"] = left
        return options

    @contextmanager
    def reading(
        self, after: Callable[[float, Callable[[], object]], AbstractContextManager[None]]
    ) -> Iterator[CallOptions]:
        """The options of the read. A stream has no deadline, so a timer ends it."""
        stop, left = Cancellation(), self._left()
        options: CallOptions = {"cancel": stop}
        if "volume" in self._options:
            options["volume"] = self._options["volume"]
        self._round_began = time.monotonic()
        try:
            with after(left, stop.cancel), ending(self._options.get("cancel"), stop.cancel):
                yield options
        except SafefileError as error:
            if error.code is grpc.StatusCode.CANCELLED:
                self._left()
            raise

    def writing(self, file: FileInfo | None) -> ChangeOptions:
        """The options of the write. Unlike a revision, an etag also names what another program has written."""
        options = cast(ChangeOptions, {key: value for key, value in self._options.items() if key in _OF_THE_WRITE})
        if (left := self._left()) < math.inf:
            options["timeout"] = left
        return {**options, "if_revision": 0} if file is None else {**options, "etag": file.etag}

    def pause_after(self, failure: SafefileError) -> float:
        """Returns how many seconds to wait before the next round. Raises the error to report when there is none."""
        self._attempts_left -= 1
        if failure.reason not in _CONFLICTS or failure.outcome != "NOT_COMMITTED" or self._attempts_left == 0:
            raise failure
        self._conflicts += 1
        self._round_seconds = time.monotonic() - self._round_began
        if self.needs_turn:
            return 0.0
        pause = self._backoff * (1 - random.random() / 2)
        self._backoff = min(2 * self._backoff, _BACKOFF_SECONDS_MAX)
        return min(pause, self._left())

    def _left(self) -> float:
        """The seconds until the deadline. Raises when it has passed, or when the caller has cancelled."""
        cancel, left = self._options.get("cancel"), self._end - time.monotonic()
        if cancel is not None and cancel.cancelled:
            code, what = grpc.StatusCode.CANCELLED, "was cancelled"
        elif left <= 0:
            code, what = grpc.StatusCode.DEADLINE_EXCEEDED, "ran out of time"
        else:
            return left
        details = Details(outcome="NOT_COMMITTED", metadata={"path": self._path})
        raise SafefileError(code, f"The update of {self._path} {what}. Nothing was changed.", details)


def bytes_of(made: object) -> bytes:
    """Checks what the function of an update has returned."""
    if not isinstance(made, bytes | bytearray | memoryview):
        raise TypeError(f"the function of update must return bytes, not {type(made).__name__}; nothing was changed")
    return bytes(made)


def encoded(made: object) -> bytes:
    """Checks what the function of an update of text has returned."""
    if not isinstance(made, str):
        raise TypeError(f"the function of update_text must return str, not {type(made).__name__}; nothing was changed")
    return made.encode()


def decoded(data: bytes, path: str) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError as error:
        error.reason += f": {path} is not UTF-8. Nothing was changed; use update, which works on bytes"
        raise
