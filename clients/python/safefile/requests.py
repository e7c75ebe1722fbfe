"""Builds the requests for both clients."""

from __future__ import annotations

import datetime
import hashlib
import os
from collections.abc import Iterable, Mapping

from google.protobuf.timestamp_pb2 import Timestamp

from safefile.content import Data
from safefile.errors import refused
from safefile.options import (
    ChangeOptions,
    ExportOptions,
    ImportOptions,
    LockOptions,
    RestoreOptions,
    TransactionOptions,
    TreeJobAction,
    TreeJobOptions,
    condition_of,
    duration_of,
    guard,
    mutation_options,
    request_id_of,
)
from safefile.owner_name import owner_name
from safefile.path import StrPath, path_of
from safefile.transaction import Transaction, edits_bytes, timestamp_of
from safefile.v1 import tree_service_pb2 as trees
from safefile.v1.file_ops_service_pb2 import (
    AppendFileRequest,
    CopyFileRequest,
    DeleteFileRequest,
    ExecuteTransactionRequest,
    FileEdit,
    MakeDirectoryRequest,
    MakeLinkRequest,
    MoveFileRequest,
    PatchFileRequest,
    SetAttributesRequest,
    UploadHeader,
    WriteFileRequest,
)
from safefile.v1.lock_service_pb2 import (
    LOCK_MODE_EXCLUSIVE,
    LOCK_MODE_SHARED,
    LOCK_SCOPE_PATH,
    LOCK_SCOPE_SUBTREE,
    AcquireLockRequest,
    LockTarget,
    RenewLockRequest,
)
from safefile.v1.recovery_service_pb2 import (
    ExportTreeRequest,
    ImportHeader,
    RollbackFileRequest,
    StartRestoreRequest,
)

# The most content that WriteFile, AppendFile, PatchFile or a whole transaction may carry.
DATA_BYTES_MAX = 1024 * 1024


def write(
    volume: str,
    path: StrPath,
    data: Data,
    mode: int | None,
    update_time: datetime.datetime | Timestamp | None,
    options: ChangeOptions,
) -> WriteFileRequest:
    content = bytes(data)
    return WriteFileRequest(
        volume=volume,
        path=path_of(path),
        options=mutation_options(options),
        data=content,
        mode=mode,
        update_time=None if update_time is None else timestamp_of(update_time),
        sha256=hashlib.sha256(content).digest(),
    )


def upload_header(
    volume: str,
    path: StrPath,
    mode: int | None,
    update_time: datetime.datetime | Timestamp | None,
    size_bytes: int | None,
    sha256: bytes | None,
    options: ChangeOptions,
    copied: int | None = None,
) -> UploadHeader:
    """`copied` is the mode of a local source, for an upload without `mode`."""
    return UploadHeader(
        volume=volume,
        path=path_of(path),
        options=mutation_options(options, copied is not None),
        mode=mode if copied is None else copied,
        update_time=None if update_time is None else timestamp_of(update_time),
        size_bytes=size_bytes,
        sha256=sha256 or b"",
        explicit_end=True,
    )


def append(
    volume: str, path: StrPath, data: Data, mode: int | None, options: ChangeOptions, *, in_place: bool = False
) -> AppendFileRequest:
    carried = mutation_options(options)
    check_size(len(data), "data", carried.request_id)
    content = bytes(data)
    return AppendFileRequest(
        volume=volume,
        path=path_of(path),
        options=carried,
        data=content,
        mode=mode,
        sha256=hashlib.sha256(content).digest(),
        in_place=in_place,
    )


def patch(
    volume: str, path: StrPath, edits: Iterable[FileEdit], sha256: bytes, options: ChangeOptions
) -> PatchFileRequest:
    carried = mutation_options(options)
    listed = list(edits)
    check_size(edits_bytes(listed), "edits", carried.request_id)
    return PatchFileRequest(volume=volume, path=path_of(path), options=carried, edits=listed, sha256=sha256)


def set_attributes(
    volume: str,
    path: StrPath,
    mode: int | None,
    update_time: datetime.datetime | Timestamp | None,
    set_xattrs: Mapping[str, bytes] | None,
    remove_xattrs: Iterable[str],
    options: ChangeOptions,
) -> SetAttributesRequest:
    return SetAttributesRequest(
        volume=volume,
        path=path_of(path),
        options=mutation_options(options),
        mode=mode,
        update_time=None if update_time is None else timestamp_of(update_time),
        set_xattrs=set_xattrs or {},
        remove_xattrs=remove_xattrs,
    )


def move(
    volume: str,
    path: StrPath,
    target: StrPath,
    overwrite: bool,
    target_etag: str | None,
    target_if_revision: int | None,
    options: ChangeOptions,
) -> MoveFileRequest:
    return MoveFileRequest(
        volume=volume,
        path=path_of(path),
        options=mutation_options(options),
        target_path=path_of(target),
        overwrite=overwrite,
        target_precondition=condition_of(target_etag, target_if_revision),
    )


def copy(
    volume: str,
    path: StrPath,
    target: StrPath,
    revision: int,
    overwrite: bool,
    target_etag: str | None,
    target_if_revision: int | None,
    options: ChangeOptions,
) -> CopyFileRequest:
    return CopyFileRequest(
        volume=volume,
        path=path_of(path),
        options=mutation_options(options),
        target_path=path_of(target),
        overwrite=overwrite,
        target_precondition=condition_of(target_etag, target_if_revision),
        revision=revision,
    )


def make_directory(
    volume: str,
    path: StrPath,
    mode: int | None,
    sticky: bool,
    keep_rights: bool,
    allow_existing: bool,
    options: ChangeOptions,
) -> MakeDirectoryRequest:
    return MakeDirectoryRequest(
        volume=volume,
        path=path_of(path),
        options=mutation_options(options, keep_rights),
        mode=mode,
        sticky=sticky,
        allow_existing=allow_existing,
    )


def link(
    volume: str,
    path: StrPath,
    target: StrPath | bytes,
    overwrite: bool,
    update_time: datetime.datetime | Timestamp | None,
    options: ChangeOptions,
) -> MakeLinkRequest:
    return MakeLinkRequest(
        volume=volume,
        path=path_of(path),
        options=mutation_options(options),
        target=os.fsencode(target),
        overwrite=overwrite,
        update_time=None if update_time is None else timestamp_of(update_time),
    )


def remove(volume: str, path: StrPath, recursive: bool, options: ChangeOptions) -> DeleteFileRequest:
    return DeleteFileRequest(volume=volume, path=path_of(path), options=mutation_options(options), recursive=recursive)


def rollback(volume: str, path: StrPath, revision: int, options: ChangeOptions) -> RollbackFileRequest:
    return RollbackFileRequest(volume=volume, path=path_of(path), options=mutation_options(options), revision=revision)


def transaction(volume: str, steps: Transaction, options: TransactionOptions) -> ExecuteTransactionRequest:
    carried = mutation_options(options)
    check_size(steps.data_bytes, "operations", carried.request_id)
    return ExecuteTransactionRequest(volume=volume, options=carried, operations=steps.operations)


def start_restore(volume: str, path: StrPath, options: RestoreOptions) -> StartRestoreRequest:
    as_of = options.get("as_of")
    return StartRestoreRequest(
        volume=volume,
        path=path_of(path),
        tree=options.get("tree", False),
        as_of_time=None if as_of is None else timestamp_of(as_of),
        as_of_operation=options.get("as_of_operation"),
        as_of_snapshot=_snapshot_of(options),
        overwrite_policy=_policy_of(options.get("overwrite")),
        keep_times=options.get("keep_times", False),
        make_room=options.get("make_room", False),
        allow_writers=options.get("allow_writers", False),
        include=texts(options.get("include", ())),
        exclude=texts(options.get("exclude", ())),
        delete_extra=options.get("delete_extra", False),
        target_path=path_of(options.get("target_path", "")),
        lock_id=guard("lock_id", options.get("lock_id")),
        dry_run=options.get("dry_run", False),
        request_id=request_id_of(options.get("request_id")),
        priority=options.get("priority", 0),
        labels=options.get("labels", {}),
    )


def export_tree(volume: str, path: StrPath, options: ExportOptions) -> ExportTreeRequest:
    as_of = options.get("as_of")
    return ExportTreeRequest(
        volume=volume,
        path=path_of(path),
        as_of_time=None if as_of is None else timestamp_of(as_of),
        as_of_operation=options.get("as_of_operation"),
        as_of_snapshot=_snapshot_of(options),
        include=texts(options.get("include", ())),
        exclude=texts(options.get("exclude", ())),
        allow_incomplete=options.get("allow_incomplete", False),
    )


def import_header(volume: str, path: StrPath, options: ImportOptions) -> ImportHeader:
    return ImportHeader(
        volume=volume,
        path=path_of(path),
        overwrite_policy=_policy_of(options.get("overwrite")),
        strip_components=options.get("strip_components", 0),
        keep_owners=options.get("keep_owners", False),
        allow_incomplete=options.get("allow_incomplete", False),
        lock_id=guard("lock_id", options.get("lock_id")),
        dry_run=options.get("dry_run", False),
        request_id=request_id_of(options.get("request_id")),
        priority=options.get("priority", 0),
        labels=options.get("labels", {}),
    )


def texts(given: Iterable[str]) -> Iterable[str]:
    """One text counts as a list of one, not of its characters."""
    return [given] if isinstance(given, str) else given


def _snapshot_of(options: RestoreOptions | ExportOptions) -> str | None:
    """A message would keep only the last of several points."""
    name = options.get("as_of_snapshot")
    if name is not None and (options.get("as_of") is not None or options.get("as_of_operation") is not None):
        raise ValueError("as_of_snapshot goes with neither as_of nor as_of_operation")
    return name


def _policy_of(overwrite: str | None) -> str:
    """The name in the enum. A message refuses an unknown one with a ValueError."""
    return f"OVERWRITE_POLICY_{(overwrite or 'always').upper().replace('-', '_')}"


def acquire(
    volume: str, targets: StrPath | LockTarget | Iterable[StrPath | LockTarget], options: LockOptions
) -> AcquireLockRequest:
    wishes = [targets] if isinstance(targets, str | os.PathLike | LockTarget) else list(targets)
    subtree, shared = options.get("subtree", False), options.get("shared", False)
    ttl, lock_wait = options.get("ttl"), options.get("lock_wait")
    return AcquireLockRequest(
        volume=volume,
        targets=[wish if isinstance(wish, LockTarget) else _target(wish, subtree, shared) for wish in wishes],
        ttl=None if ttl is None else duration_of(ttl),
        lock_wait=None if lock_wait is None else duration_of(lock_wait),
        priority=options.get("priority", 0),
        request_id=request_id_of(options.get("request_id")),
        owner_name=options.get("owner", ""),
        process_name=owner_name(),
        session=options.get("session", ""),
        labels=options.get("labels", {}),
    )


def renew(lock_id: str, ttl: float | None) -> RenewLockRequest:
    return RenewLockRequest(lock_id=lock_id, ttl=None if ttl is None else duration_of(ttl))


def check_size(size_bytes: int, field: str, request_id: str) -> None:
    """Refuses content too large for a message. gRPC would refuse it without saying what became of the file."""
    if size_bytes > DATA_BYTES_MAX:
        raise refused(field, f"must be at most {DATA_BYTES_MAX} bytes", request_id)


def _target(path: StrPath, subtree: bool, shared: bool) -> LockTarget:
    return LockTarget(
        path=path_of(path),
        scope=LOCK_SCOPE_SUBTREE if subtree else LOCK_SCOPE_PATH,
        mode=LOCK_MODE_SHARED if shared else LOCK_MODE_EXCLUSIVE,
    )


_TREE_JOB_ACTIONS = {
    "move": trees.TREE_JOB_ACTION_MOVE,
    "remove": trees.TREE_JOB_ACTION_DELETE,
    "copy": trees.TREE_JOB_ACTION_COPY,
}


def start_tree_job(
    volume: str, action: TreeJobAction, path: StrPath, target: StrPath, options: TreeJobOptions
) -> trees.StartTreeJobRequest:
    return trees.StartTreeJobRequest(
        volume=volume,
        path=path_of(path),
        action=_TREE_JOB_ACTIONS.get(action, trees.TREE_JOB_ACTION_UNSPECIFIED),
        target_path=path_of(target),
        merge=options.get("merge", False),
        request_id=request_id_of(options.get("request_id")),
        lock_id=guard("lock_id", options.get("lock_id")),
        priority=options.get("priority", 0),
        labels=options.get("labels", {}),
    )
