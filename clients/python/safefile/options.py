"""The keyword options of calls."""

from __future__ import annotations

import dataclasses
import datetime
import time
import uuid
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Literal, Protocol, TypeAlias, TypedDict

from google.protobuf.duration_pb2 import Duration
from google.protobuf.timestamp_pb2 import Timestamp

from safefile.cancellation import Cancellation
from safefile.errors import refused
from safefile.path import StrPath
from safefile.retry import RetryPolicy
from safefile.settings import Settings
from safefile.v1.common_pb2 import MutationOptions, Precondition
from safefile.v1.tree_service_pb2 import TreeProgress

_TREE_SECONDS = 3600.0


class ClientOptions(TypedDict, total=False):
    """The options of a client besides its address and credentials."""

    volume: str
    timeout: float
    idle_timeout: float
    retry: RetryPolicy | None
    interceptors: Iterable[Any]
    channel_options: Iterable[tuple[str, Any]]


class CallOptions(TypedDict, total=False):
    """Options of every call."""

    volume: str
    """The volume. Default: that of the client."""
    timeout: float | None
    """How many seconds the call may take, repeats included. For an upload or import they begin after its last byte,
    and grow by 1 for each MB."""
    cancel: Cancellation | None
    """Ends the call from another thread or task."""


class TransactionOptions(CallOptions, total=False):
    """Options of a transaction. Conditions belong to its steps."""

    request_id: str | None
    """Makes it safe to repeat the whole call. Default: a new UUID."""
    validate_only: bool
    """Check everything and change nothing."""
    lock_wait: float | None
    """How many seconds to wait while another operation holds the path. 0 does not wait. Default: the server's own."""
    priority: int
    """The order among waiting operations: -100 to 100, higher first."""
    lock_id: str
    """The client lock under which the change is made. The change fails with LOCK_LOST when the lock has ended.
    Default: the lock of a block of `locks.hold` around the call.
    """
    labels: Mapping[str, str]
    """Stored with the revision. No secrets."""


class ChangeOptions(TransactionOptions, total=False):
    """Options of every change except a transaction."""

    etag: str | None
    """Change the file only if it has exactly this etag."""
    if_revision: int | None
    """Change the file only if it is at exactly this revision. 0 means that nothing is there, or else ALREADY_EXISTS."""


class UpdateOptions(CallOptions, total=False):
    """Options of an update. `timeout` is for all its rounds together; without it, each call has the client's."""

    attempts: int
    """The most rounds of reading and writing. Default: 20."""
    bytes_max: int
    """A larger file raises ValueError. Default: 64 MiB."""
    mode: int | None
    lock_wait: float | None
    priority: int
    lock_id: str
    labels: Mapping[str, str]


@dataclasses.dataclass(frozen=True)
class Plan:
    """How one call is made."""

    timeout: float
    cancel: Cancellation | None
    request_id: str | None
    """The request id of a change; its errors then have an outcome. None for a call that changes nothing."""
    is_once: bool = False
    """The call belongs to a loop, which repeats it by itself."""


Overwrite = Literal["always", "never", "if-changed", "if-newer"]


class RestoreOptions(CallOptions, total=False):
    """Options of a restore. One of `as_of`, `as_of_operation` and `as_of_snapshot` is required."""

    as_of: datetime.datetime | Timestamp | None
    """The time to go back to."""
    as_of_operation: str | None
    """Go back to the state right after the operation with this id."""
    as_of_snapshot: str | None
    """Go back to the snapshot of this name."""
    tree: bool
    """Restore everything at and below the path."""
    overwrite: Overwrite
    """What to do with files that exist. Default: "always", which replaces them."""
    include: Iterable[str]
    exclude: Iterable[str]
    delete_extra: bool
    """Delete files that did not exist then."""
    keep_times: bool
    """Give the files the modification times that they had."""
    allow_writers: bool
    """Let other callers change the tree meanwhile. Files that they change are left alone and reported."""
    make_room: bool
    """If the restore does not fit otherwise, drop for good what other programs wrote after the point."""
    target_path: StrPath
    """Restore to this path and leave the original one alone."""
    lock_id: str | None
    """A lock of the caller under which the job acts. The job fails if the lock ends before it does."""
    dry_run: bool
    request_id: str | None
    priority: int
    labels: Mapping[str, str]


class ExportOptions(CallOptions, total=False):
    """Options of an export. Without a point in the past it takes the files as they are."""

    as_of: datetime.datetime | Timestamp | None
    as_of_operation: str | None
    as_of_snapshot: str | None
    include: Iterable[str]
    exclude: Iterable[str]
    allow_incomplete: bool
    """Leave out what cannot be exported, such as sockets and pipes. The download's `warnings` list it."""


class ImportOptions(CallOptions, total=False):
    """Options of an import."""

    overwrite: Overwrite
    """What to do with files that exist. Default: "always", which replaces them."""
    strip_components: int
    """Remove this many leading names from each entry's path."""
    keep_owners: bool
    """Give entries the numeric owners that the archive names. Only for administrators."""
    allow_incomplete: bool
    """Leave out what cannot be imported, such as sockets and pipes. The answer's `warnings` list it."""
    lock_id: str | None
    """A lock of the caller under which the job acts. The job fails if the lock ends before it does."""
    dry_run: bool
    request_id: str | None
    priority: int
    labels: Mapping[str, str]


class TreeOptions(TransactionOptions, total=False):
    """Options of a large transaction. Conditions belong to its steps."""

    on_sent: Callable[[int, int], object] | None
    """Called after each chunk with the bytes that were sent, those of earlier attempts included, and the total."""
    on_stage: Callable[[TreeProgress], object] | None
    """Called every few seconds while the server is at work."""


class CaptureOptions(CallOptions, total=False):
    """Options of a capture."""

    exclude: Iterable[str]
    """Globs, relative to the path, of what to leave out."""
    request_id: str | None
    labels: Mapping[str, str]


TreeJobAction: TypeAlias = Literal["move", "remove", "copy"]


class TreeJobOptions(CallOptions, total=False):
    """Options of a job that moves, deletes or copies a tree in batches."""

    merge: bool
    """Directories may exist at the target, as after a job that has ended early. No file is replaced."""
    request_id: str | None
    lock_id: str | None
    """A lock of the caller, under which the job acts."""
    priority: int
    labels: Mapping[str, str]


class SnapshotOptions(CallOptions, total=False):
    """Options of a new snapshot."""

    lifetime: float | None
    """The snapshot is deleted this many seconds after it is made. Default: never."""
    exclude: Iterable[str]
    """Globs, relative to the path, of what is no part of the snapshot."""
    labels: Mapping[str, str]
    """Stored with the snapshot, for `list` and `find`. At most 16. No secrets."""
    skip_capture: bool
    """Take only what has a history already."""
    lock_id: str | None
    """A lock of the caller on the tree, under which the capture acts."""
    request_id: str | None


class SnapshotListOptions(CallOptions, total=False):
    """Options of a listing of snapshots. A timeout holds for each page."""

    labels: Mapping[str, str]
    """Only the snapshots that have all these labels."""
    name_prefix: str
    """Only the snapshots whose names begin with this."""
    newest_first: bool
    page_size: int
    """How many snapshots one call fetches. Default and most: 1,000."""


class LockOptions(CallOptions, total=False):
    """Options of a lock."""

    subtree: bool
    """For paths given as text: lock everything below them, too."""
    shared: bool
    """For paths given as text: share the lock with others who ask for a shared one. Nothing can change them meanwhile.
    """
    ttl: float | None
    """How many seconds the lock lasts unless it is renewed. Default: the server's own."""
    lock_wait: float | None
    """How many seconds to wait for the lock. 0 does not wait. Default: the server's own."""
    priority: int
    """The order among waiting operations: -100 to 100, higher first."""
    request_id: str | None
    """Makes it safe to repeat the whole call. Default: a new UUID."""
    owner: str
    """A name of the caller, shown to people who list locks. Default: PROGRAM@HOST:PID."""
    session: str
    """The same for all locks that a program holds together, so that the service finds deadlocks between them.
    Default: that of the enclosing block of `locks.hold`, or else the request id.
    """
    labels: Mapping[str, str]
    """Shown to people who list locks. No secrets."""


class Change(Protocol):
    """The request of a change."""

    volume: str

    @property
    def options(self) -> MutationOptions: ...


class PageRequest(Protocol):
    """The request of a listing."""

    page_token: str


class Page(Protocol):
    """One page of a listing."""

    next_page_token: str


def plan_of(
    settings: Settings, options: CallOptions, request_id: str | None = None, lock_wait: float | None = None
) -> Plan:
    timeout = options.get("timeout")
    if timeout is None:
        timeout = settings.timeout + max(0.0, lock_wait or 0.0)
    return Plan(timeout, options.get("cancel"), request_id)


def for_tree(settings: Settings, options: ChangeOptions) -> ChangeOptions:
    """Gives a call the time to move or delete a directory with 250,000 entries, unless its caller has chosen one."""
    is_default = options.get("timeout") is None and settings.timeout == Settings.timeout
    return {**options, "timeout": _TREE_SECONDS} if is_default else options


def new_id() -> str:
    """A new request id. All attempts of a call share it."""
    # A UUID of version 7 begins with the time, by which a replica can tell that it is new.
    stamp = f"{time.time_ns() // 1_000_000:012x}"
    return f"{stamp[:8]}-{stamp[8:]}-7{str(uuid.uuid4())[15:]}"


def guard(field: str, value: str | None) -> str:
    """Returns an option that guards a change; "" when it is not given.

    On the wire an empty text means no guard, so it is refused: it usually comes from a variable that was not set.
    """
    if value == "":
        raise refused(field, "must not be empty: give a value, or leave the option out")
    return value or ""


def request_id_of(given: str | None) -> str:
    return guard("request_id", given) or new_id()


def mutation_options(options: ChangeOptions | TransactionOptions, keep_rights: bool = False) -> MutationOptions:
    condition = condition_of(options.get("etag"), options.get("if_revision"))  # type: ignore[arg-type]
    lock_wait = options.get("lock_wait")
    return MutationOptions(
        keep_rights=keep_rights,
        request_id=request_id_of(options.get("request_id")),
        validate_only=options.get("validate_only", False),
        precondition=condition,
        lock_wait=None if lock_wait is None else duration_of(lock_wait),
        priority=options.get("priority", 0),
        labels=options.get("labels", {}),
        lock_id=guard("lock_id", options.get("lock_id")),
    )


def condition_of(etag: str | None, if_revision: int | None) -> Precondition | None:
    """The condition as a message, or None when there is none."""
    if etag is None and if_revision is None:
        return None
    return Precondition(etag=guard("etag", etag), if_revision=if_revision)


def duration_of(seconds: float) -> Duration:
    found = Duration()
    found.FromNanoseconds(round(seconds * 1e9))
    return found
