"""The locks that a client holds, and which of them a change uses without being told."""

from __future__ import annotations

import dataclasses
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar

from safefile.errors import SafefileError
from safefile.options import Change
from safefile.v1 import file_ops_service_pb2 as files
from safefile.v1 import tree_service_pb2 as trees
from safefile.v1.lock_service_pb2 import LOCK_MODE_SHARED, LOCK_SCOPE_SUBTREE, Lock, LockTarget

_SCOPES: ContextVar[tuple[Scope, ...]] = ContextVar("safefile_lock_scopes", default=())


class Scope:
    """The block of a held lock. It reaches the code in it and the tasks that it starts, until the lock is released."""

    def __init__(self, owner: OwnLocks | None, lock: Lock) -> None:
        self.owner = owner
        self.lock = lock
        self.is_open = True

    def enter(self) -> None:
        _SCOPES.set((*(scope for scope in _SCOPES.get() if scope.is_open), self))

    def end(self) -> None:
        # A flag, because tasks that outlive the block have their own copy of the variable.
        self.is_open = False


class OwnLocks:
    """The locks of one client."""

    def __init__(self) -> None:
        self._guard = threading.Lock()
        self._locks: dict[str, tuple[Lock, float]] = {}
        """By id, each with the monotonic time at which it ends."""
        self._count_max = 0

    def note(self, lock: Lock) -> Lock:
        """Notes a lock that was acquired or renewed, and returns it."""
        now = time.monotonic()
        with self._guard:
            self._locks[lock.lock_id] = (lock, now + lock.remaining.ToNanoseconds() / 1e9)
            # Locks that nobody releases are dropped whenever their number has doubled.
            if len(self._locks) > self._count_max:
                self._locks = {key: held for key, held in self._locks.items() if held[1] > now}
                self._count_max = 2 * len(self._locks)
        return lock

    def forget(self, lock_id: str) -> None:
        with self._guard:
            self._locks.pop(lock_id, None)

    def in_scope(self, volume: str, paths: Sequence[str]) -> str:
        """The id of the lock that a change of these paths uses here. "" for none.

        A change can name one lock, so it is the innermost of those that cover the most paths. A lock that is lost still
        counts: the service must refuse the change.
        """
        found, most = "", 1
        for scope in _SCOPES.get():
            if scope.is_open and scope.owner is self:
                targets = [each for each in _targets_of(scope.lock, volume) if each.mode != LOCK_MODE_SHARED]
                count = sum(any(_meets(target, path) for target in targets) for path in paths)
                if count >= most:
                    found, most = scope.lock.lock_id, count
        return found

    def claim(self, request: Change) -> AbstractContextManager[None]:
        """Gives a request the lock in scope, unless it names one. Send it in the block that this returns."""
        paths = changed_by(request)
        request.options.lock_id = request.options.lock_id or self.in_scope(request.volume, paths)
        return self.naming(request.volume, paths, request.options.lock_id)

    @contextmanager
    def naming(self, volume: str, paths: Sequence[str], used_id: str = "") -> Iterator[None]:
        """Adds to a LOCK_TIMEOUT in the block that a lock of this same client is in the way, if one is."""
        try:
            yield
        except SafefileError as error:
            found = self._in_the_way(volume, paths, used_id) if error.reason == "LOCK_TIMEOUT" else None
            if found is None:
                raise
            lock_id, target = found
            if target.mode == LOCK_MODE_SHARED:
                advice = "It is shared, so nothing can be changed under it: release it, or take an exclusive one."
            elif used_id:
                advice = "A change can use only one lock: lock all its paths by one call."
            else:
                advice = f'To make a change under it, pass lock_id="{lock_id}". It cannot be acquired a second time.'
            message = f"{error.message} This client itself holds a lock on {target.path or 'the volume'}. {advice}"
            details = dataclasses.replace(error.details, metadata={**error.metadata, "own_lock_id": lock_id})
            raise SafefileError(error.code, message, details) from error.__cause__

    def _in_the_way(self, volume: str, paths: Sequence[str], used_id: str) -> tuple[str, LockTarget] | None:
        with self._guard:
            locks = [lock for lock, end in self._locks.values() if end > time.monotonic() and lock.lock_id != used_id]
        for lock in locks:
            for target in _targets_of(lock, volume):
                if any(_meets(target, path) for path in paths):
                    return lock.lock_id, target
        return None


def changed_by(request: object) -> list[str]:
    """The paths that the service locks for a request, or for a step of a transaction. The source of a copy is none."""
    match request:
        case files.ExecuteTransactionRequest():
            return [path for operation in request.operations for path in changed_by(operation)]
        case files.TransactionOperation() | trees.TreeOperation() if request.HasField("copy"):
            return [request.copy.target_path]
        case files.TransactionOperation() | trees.TreeOperation() if request.HasField("move"):
            return [request.path, request.move.target_path]
        case files.CopyFileRequest():
            return [request.target_path]
        case files.MoveFileRequest() | trees.StartTreeJobRequest() if request.target_path:
            return [request.path, request.target_path]
        case _:
            return [getattr(request, "path", "")]


def _targets_of(lock: Lock, volume: str) -> list[LockTarget]:
    # An empty volume is the replica's only one.
    return [held.target for held in lock.targets] if volume in ("", lock.volume) else []


def _meets(target: LockTarget, path: str) -> bool:
    """Whether the lock covers the path, or lies in the tree that a move or a deletion of the path takes along."""
    return _is_within(target.path, path) or (target.scope == LOCK_SCOPE_SUBTREE and _is_within(path, target.path))


def _is_within(path: str, tree: str) -> bool:
    return tree in ("", path) or path.startswith(f"{tree}/")
