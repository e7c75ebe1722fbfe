"""Several changes that are committed together."""

from __future__ import annotations

import datetime
import hashlib
from collections.abc import Iterable, Mapping
from typing import Self

from google.protobuf.timestamp_pb2 import Timestamp

from safefile.content import Data, data_of
from safefile.options import condition_of
from safefile.path import StrPath, path_of
from safefile.v1.common_pb2 import Precondition
from safefile.v1.file_ops_service_pb2 import (
    FileEdit,
    TransactionAppend,
    TransactionAttributes,
    TransactionCopy,
    TransactionDelete,
    TransactionMove,
    TransactionOperation,
    TransactionPatch,
    TransactionRollback,
    TransactionWrite,
)


class Transaction:
    """Collects the steps of a transaction. `client.transaction` sends them.

    There may be 1 to 1,000 steps with at most 1 MiB of data together. Only one step may change a path. The conditions
    `etag` and `if_revision` of a step are about its path as it was before the transaction.
    """

    def __init__(self) -> None:
        self._operations: list[TransactionOperation] = []

    @property
    def operations(self) -> tuple[TransactionOperation, ...]:
        """The steps collected so far, in order."""
        return tuple(self._operations)

    @property
    def data_bytes(self) -> int:
        """How many bytes of data all steps hold together."""
        return sum(
            len(step.write.data) + len(step.append.data) + edits_bytes(step.patch.edits) for step in self._operations
        )

    def write(
        self,
        path: StrPath,
        data: Data | str,
        *,
        mode: int | None = None,
        update_time: datetime.datetime | Timestamp | None = None,
        etag: str | None = None,
        if_revision: int | None = None,
    ) -> Self:
        """Creates or replaces a file. Text is written as UTF-8."""
        content = bytes(data_of(data))
        write = TransactionWrite(
            data=content,
            mode=mode,
            update_time=None if update_time is None else timestamp_of(update_time),
            sha256=hashlib.sha256(content).digest(),
        )
        return self._add(TransactionOperation(path=path_of(path), write=write), etag, if_revision)

    def append(
        self, path: StrPath, data: Data | str, *, etag: str | None = None, if_revision: int | None = None
    ) -> Self:
        """Adds bytes, or text as UTF-8, at the end of a file, and creates the file when it is missing."""
        return self._add(
            TransactionOperation(path=path_of(path), append=TransactionAppend(data=bytes(data_of(data)))),
            etag,
            if_revision,
        )

    def patch(
        self,
        path: StrPath,
        edits: Iterable[FileEdit],
        *,
        sha256: bytes = b"",
        etag: str | None = None,
        if_revision: int | None = None,
    ) -> Self:
        """Replaces parts of a file, as `client.patch` does."""
        patch = TransactionPatch(edits=edits, sha256=sha256)
        return self._add(TransactionOperation(path=path_of(path), patch=patch), etag, if_revision)

    def remove(self, path: StrPath, *, etag: str | None = None, if_revision: int | None = None) -> Self:
        """Deletes a file."""
        return self._add(TransactionOperation(path=path_of(path), delete=TransactionDelete()), etag, if_revision)

    def move(
        self,
        path: StrPath,
        target: StrPath,
        *,
        overwrite: bool = False,
        target_etag: str | None = None,
        target_if_revision: int | None = None,
        etag: str | None = None,
        if_revision: int | None = None,
    ) -> Self:
        """Moves a file. The target counts as a path of the transaction."""
        precondition = condition_of(target_etag, target_if_revision)
        move = TransactionMove(target_path=path_of(target), overwrite=overwrite, target_precondition=precondition)
        return self._add(TransactionOperation(path=path_of(path), move=move), etag, if_revision)

    def copy(
        self,
        path: StrPath,
        target: StrPath,
        *,
        revision: int = 0,
        overwrite: bool = False,
        target_etag: str | None = None,
        target_if_revision: int | None = None,
        etag: str | None = None,
        if_revision: int | None = None,
    ) -> Self:
        """Copies a file, or one of its revisions. The target counts as a path of the transaction."""
        precondition = condition_of(target_etag, target_if_revision)
        copy = TransactionCopy(
            target_path=path_of(target), overwrite=overwrite, target_precondition=precondition, revision=revision
        )
        return self._add(TransactionOperation(path=path_of(path), copy=copy), etag, if_revision)

    def rollback(
        self, path: StrPath, revision: int, *, etag: str | None = None, if_revision: int | None = None
    ) -> Self:
        """Sets a file back to an earlier revision."""
        rollback = TransactionRollback(revision=revision)
        return self._add(TransactionOperation(path=path_of(path), rollback=rollback), etag, if_revision)

    def attributes(
        self,
        path: StrPath,
        *,
        mode: int | None = None,
        update_time: datetime.datetime | Timestamp | None = None,
        set_xattrs: Mapping[str, bytes] | None = None,
        remove_xattrs: Iterable[str] = (),
        etag: str | None = None,
        if_revision: int | None = None,
    ) -> Self:
        """Changes attributes of a file."""
        attributes = TransactionAttributes(
            mode=mode,
            update_time=None if update_time is None else timestamp_of(update_time),
            set_xattrs=set_xattrs or {},
            remove_xattrs=remove_xattrs,
        )
        return self._add(TransactionOperation(path=path_of(path), attributes=attributes), etag, if_revision)

    def check(self, path: StrPath, *, etag: str | None = None, if_revision: int | None = None) -> Self:
        """Changes nothing. The transaction commits only if the condition holds."""
        return self._add(TransactionOperation(path=path_of(path)), etag, if_revision)

    def _add(self, step: TransactionOperation, etag: str | None, if_revision: int | None) -> Self:
        condition: Precondition | None = condition_of(etag, if_revision)
        if condition is not None:
            step.precondition.CopyFrom(condition)
        self._operations.append(step)
        return self


def edits_bytes(edits: Iterable[FileEdit]) -> int:
    return sum(len(edit.data) for edit in edits)


def timestamp_of(time: datetime.datetime | Timestamp) -> Timestamp:
    """Converts a time. A Timestamp is finer than microseconds, and is passed on."""
    if isinstance(time, Timestamp):
        return time
    if time.tzinfo is None:
        raise ValueError("a time needs its time zone")
    found = Timestamp()
    found.FromDatetime(time)
    return found
