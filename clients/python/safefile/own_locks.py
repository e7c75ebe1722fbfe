"""The locks that a client holds, and which of them a change uses without being told."""

from __future__ import annotations

import dataclasses
import os
import threading
import time
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from weakref import WeakValueDictionary

from safefile import forks
from safefile.errors import SafefileError
from safefile.identity import Identity
from safefile.options import Change, RestoreOptions, TreeJobOptions
from safefile.renewal import deposed
from safefile.v1 import file_ops_service_pb2 as files
from safefile.v1 import tree_service_pb2 as trees
from safefile.v1.common_pb2 import MutationOptions
from safefile.v1.lock_service_pb2 import LOCK_MODE_SHARED, LOCK_SCOPE_SUBTREE, AcquireLockRequest, Lock, LockTarget
from safefile.v1.recovery_service_pb2 import ImportHeader, PinRevisionRequest, StartRestoreRequest

_FENCED_BY_LEAD = (
    "That was the lock of a lead of this client. While a lead's work runs, it fences all changes of the client that "
    "name no lock, because any thread may be part of that work. Give unrelated work a client of its own."
)
_FENCED_BY_BLOCK = (
    "That was the lock of a block of this client. Until that block ends, its lost lock fences all changes of the "
    "client that name no lock, because any thread may be part of it. Give unrelated work a client of its own."
)
# The service takes this many `releasable_lock_ids`.
_BLOCKS_MAX = 64
# The innermost lock comes first.
_SCOPES: ContextVar[tuple[Scope, ...]] = ContextVar("safefile_lock_scopes", default=())
# The `lock_id` that the library itself has put into the options of the running call.
_CHOSEN_ID: ContextVar[str] = ContextVar("safefile_chosen_lock_id", default="")
# The locks of the leads whose work runs, of all clients. Each operation on it is atomic, so a fork needs no care.
_LEADS: list[Scope] = []
# The locks whose blocks run, oldest first, each with its process. A forked child would never see a block end.
_BLOCKS: dict[Scope, int] = {}


@dataclasses.dataclass(eq=False)
class Scope:
    """The block of a held lock. It reaches the code in it and the tasks that it starts.

    Its state is in flags, because tasks that outlive the block have their own copy of the context variable.
    """

    owner: OwnLocks
    lock: Lock
    session: str
    is_released: bool = False
    is_lost: bool = False
    on_loss: Callable[[SafefileError], object] | None = None
    """Set while a leader works. It is called when a call fails because this lock has ended."""

    @property
    def fences(self) -> bool:
        """A lost lock does so for ever, so that even a task that outlives the block fails with LOCK_LOST."""
        return self.is_lost or not self.is_released

    @contextmanager
    def leading(self, on_loss: Callable[[SafefileError], object]) -> Iterator[None]:
        """The block of a leader's work. The lock then also fences changes outside it (`OwnLocks.fencing_leads`)."""
        self.on_loss = on_loss
        _LEADS.append(self)
        try:
            yield
        finally:
            _LEADS.remove(self)
            self.on_loss = None

    def enter(self) -> None:
        _BLOCKS[self] = os.getpid()
        # A task that outlives a lost lock may take a new one. Within that, the old lock no longer fences it.
        outer = [each for each in _SCOPES.get() if each.fences]
        self._replaced = [each for each in outer if each.owner is self.owner and each.is_released]
        _SCOPES.set((self, *(each for each in outer if each not in self._replaced)))

    def exit(self) -> None:
        _BLOCKS.pop(self, None)
        # Not `reset`: blocks in generators may end out of order, or in another context.
        if self in _SCOPES.get():
            _SCOPES.set((*(each for each in _SCOPES.get() if each is not self), *self._replaced))
        self._replaced = []


class OwnLocks:
    """The locks of one client."""

    def __init__(self, identity: Identity | None = None) -> None:
        self._identity = identity
        self.adopts = False
        """Whether the locks of other clients with the same identity fence this one, too."""
        self._guard = threading.Lock()
        self._locks: dict[str, tuple[Lock, float]] = {}
        """By id, each with the monotonic time at which it ends."""
        self._count_max = 0
        self._scopes: WeakValueDictionary[str, Scope] = WeakValueDictionary()
        """Those of held locks that are not released, by id."""
        forks.register(self)

    def after_fork(self) -> None:
        self._guard = threading.Lock()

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

    def scope_of(self, lock: Lock, session: str) -> Scope:
        scope = Scope(self, lock, session)
        with self._guard:
            self._scopes[lock.lock_id] = scope
        return scope

    def forget(self, lock_id: str) -> Scope | None:
        """Notes that the release of a lock begins. Returns its scope, if it is a held lock."""
        with self._guard:
            self._locks.pop(lock_id, None)
            scope = self._scopes.pop(lock_id, None)
        if scope is not None:
            scope.is_released = True
        return scope

    def enclosing(self, volume: str = "") -> list[Scope]:
        """The locks of this client that fence the running code, the innermost first."""
        scopes = _SCOPES.get()
        return [each for each in scopes if self._has(each) and each.fences and volume in ("", each.lock.volume)]

    def fencing_leads(self, volume: str = "") -> list[Scope]:
        """The leads of this client that fence the running code although they do not enclose it.

        A thread inherits no scope, so any code may be part of a leader's work, unless it is in the scope of a lead.
        """
        leads = [each for each in _LEADS.copy() if self._has(each) and each.fences]
        if any(each in leads for each in _SCOPES.get()):
            return []
        return [each for each in leads if volume in ("", each.lock.volume)]

    def fencing_blocks(self, volume: str = "") -> list[Scope]:
        """The blocks of this client whose lost lock fences the running code although they do not enclose it.

        Any code may be part of a block, unless it is in the scope of one. Locks that are known to be lost come first.
        """
        pid = os.getpid()
        blocks = [each for each, owner in _BLOCKS.copy().items() if owner == pid and self._has(each) and each.fences]
        if any(each in blocks for each in _SCOPES.get()):
            return []
        near = (each for each in blocks if volume in ("", each.lock.volume))
        return sorted(near, key=lambda each: not each.is_lost)[:_BLOCKS_MAX]

    def _has(self, scope: Scope) -> bool:
        own, other = self._identity, scope.owner._identity
        return scope.owner is self or (self.adopts and own is not None and other is not None and own.matches(other))

    def warn_of_foreign(self) -> None:
        if any(each.fences and not self._has(each) for each in _SCOPES.get()):
            message = (
                "The enclosing lock does not fence this change, because its client has another address or other "
                "credentials. Give the file system those of that client, or take the lock by fs.client."
            )
            warnings.warn(message, RuntimeWarning, stacklevel=4)

    def covers(self, volume: str, path: str) -> bool:
        """Whether an enclosing lock, even a shared one, is in the way of a new lock of this path."""
        return any(_meets(target, path) for each in self.enclosing(volume) for target in _targets_of(each.lock, volume))

    def session_of(self, request: AcquireLockRequest) -> str:
        return next((each.session for each in self.enclosing()), request.request_id)

    def in_scope(self, volume: str, paths: Sequence[str]) -> str:
        """The id of the lock that a change of these paths passes here. "" for none."""
        locks = {each.lock.lock_id: _targets_of(each.lock, volume) for each in self.enclosing(volume)}
        for lock_id, targets in locks.items():
            if any(_meets(target, path) for target in targets if target.mode != LOCK_MODE_SHARED for path in paths):
                return lock_id
        # A change that passed a shared lock could alter what that lock keeps unchanged.
        for lock_id, targets in locks.items():
            if all(target.mode != LOCK_MODE_SHARED for target in targets):
                return lock_id
        return ""

    def fence(
        self, volume: str, message: MutationOptions | StartRestoreRequest | ImportHeader | trees.StartTreeJobRequest
    ) -> None:
        """Makes a request depend on the enclosing locks that it does not pass.

        If it names no lock, it also depends on leads and on other blocks. The release of those blocks does not fail it.
        """
        is_named = message.lock_id not in ("", _CHOSEN_ID.get())
        leads = [] if is_named else self.fencing_leads(volume)
        ids = [each.lock.lock_id for each in (*self.enclosing(volume), *leads)]
        message.fencing_lock_ids.extend(each for each in ids if each != message.lock_id)
        blocks = [] if is_named else [each.lock.lock_id for each in self.fencing_blocks(volume)]
        message.releasable_lock_ids.extend(each for each in blocks if each not in ids)

    def claim(self, request: Change, paths: Sequence[str] = ()) -> AbstractContextManager[None]:
        """Gives a change the enclosing locks. Send it in the block that this returns."""
        paths = paths or changed_by(request)
        # The service refuses a pin that passes a lock.
        if request.options.lock_id or isinstance(request, PinRevisionRequest):
            self.fence(request.volume, request.options)
        else:
            request.options.lock_id = self.in_scope(request.volume, paths)
            with chosen(request.options.lock_id):
                self.fence(request.volume, request.options)
        return self.naming(request.volume, paths, request.options.lock_id)

    @contextmanager
    def passing(self, volume: str, paths: Sequence[str], options: RestoreOptions | TreeJobOptions) -> Iterator[None]:
        """Gives an enclosing lock to a job that the caller waits for. Start the job in the block."""
        lock_id = ""
        if options.get("lock_id") is None:
            lock_id = self.in_scope(volume, paths)
            options["lock_id"] = lock_id or None
        with chosen(lock_id):
            yield

    @contextmanager
    def noticing(self) -> Iterator[None]:
        """Tells a leader's work of the loss that an error in the block shows, because the work may catch that error."""
        leads, blocks = self.fencing_leads(), self.fencing_blocks()
        try:
            yield
        except SafefileError as error:
            if error.reason == "LOCK_LOST":
                lock_id = error.metadata.get("lock_id", "")
                with self._guard:
                    own = self._scopes.get(lock_id)
                known = (*self.enclosing(), *leads)
                scope = own or next((each for each in known if each.lock.lock_id == lock_id), None)
                if scope is not None and not scope.is_released and (tell := scope.on_loss):
                    tell(deposed())
                for scopes, advice in ((leads, _FENCED_BY_LEAD), (blocks, _FENCED_BY_BLOCK)):
                    if any(each.lock.lock_id == lock_id for each in scopes):
                        raise SafefileError(error.code, f"{error.message} {advice}", error.details) from error.__cause__
            raise

    @contextmanager
    def naming(self, volume: str, paths: Sequence[str], used_id: str = "") -> Iterator[None]:
        """Adds to a LOCK_TIMEOUT in the block that a lock of this same client is in the way, if one is."""
        try:
            with self.noticing():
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


@contextmanager
def within(scopes: Sequence[Scope]) -> Iterator[None]:
    """Adds locks from another thread's block to those that enclose the running code."""
    token = _SCOPES.set(tuple(dict.fromkeys((*_SCOPES.get(), *scopes))))
    try:
        yield
    finally:
        _SCOPES.reset(token)


@contextmanager
def chosen(lock_id: str) -> Iterator[None]:
    """A change in the block that passes this lock has it from the library. So it counts as one that names no lock."""
    token = _CHOSEN_ID.set(lock_id)
    try:
        yield
    finally:
        _CHOSEN_ID.reset(token)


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
