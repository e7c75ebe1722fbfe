"""The steps of a large transaction."""

from __future__ import annotations

import datetime
import os
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple, Self, TypedDict, Unpack

from google.protobuf.timestamp_pb2 import Timestamp

from safefile.keywords import checks_keywords
from safefile.options import condition_of
from safefile.path import StrPath, path_of
from safefile.source import mode_of
from safefile.transaction import timestamp_of
from safefile.v1.file_ops_service_pb2 import TransactionAttributes, TransactionMove
from safefile.v1.tree_service_pb2 import TreeCopy, TreeDelete, TreeDirectory, TreeLink, TreeOperation, TreeWrite

if TYPE_CHECKING:
    from safefile.aio.source import UploadSource

TREE_PATHS_MAX = 250_000
"""The most paths of one large transaction."""


class Condition(TypedDict, total=False):
    """What must be true of the path of a step before the transaction."""

    etag: str | None
    if_revision: int | None


class Step(NamedTuple):
    """An operation and, for a write, its content."""

    operation: TreeOperation
    content: UploadSource | None
    sources: dict[object, Any]
    """The content as each kind of client reads it. A later call thus reads a file from the same position."""


@checks_keywords
class TreeTransaction:
    """Collects the steps of a large transaction. `client.change_tree` sends them.

    Only one step may change a path. `replace_type` lets a step replace an entry of another type; other steps must
    remove or move all entries of a directory that is replaced.
    """

    def __init__(self) -> None:
        self._steps: list[Step] = []

    @property
    def steps(self) -> tuple[Step, ...]:
        """The steps collected so far, in order."""
        return tuple(self._steps)

    def write(
        self,
        path: StrPath,
        content: UploadSource | str,
        *,
        mode: int | None = None,
        update_time: datetime.datetime | Timestamp | None = None,
        size_bytes: int | None = None,
        sha256: bytes | None = None,
        delta_base_path: StrPath | None = None,
        replace_type: bool = False,
        **condition: Unpack[Condition],
    ) -> Self:
        """Creates or replaces a file, from text as UTF-8, or from any source of an upload that can be read again.

        With `size_bytes` and `sha256` the content is read only to send it. Otherwise it is read once more, before.
        `delta_base_path` names a similar file, such as this one in the release before. The history stores only what
        differs from it. Without `mode`, if the content is a path or a named file, a new file gets its mode.
        """
        if (size_bytes is None) != (sha256 is None):
            raise ValueError("give both size_bytes and sha256, or neither")
        if isinstance(content, str):
            content = content.encode()
        copied = mode_of(content) if mode is None else None
        write = TreeWrite(
            size_bytes=size_bytes or 0,
            sha256=sha256 or b"",
            mode=mode if copied is None else copied,
            keep_rights=copied is not None,
            update_time=_time_of(update_time),
            delta_base_path="" if delta_base_path is None else path_of(delta_base_path),
        )
        return self._add(TreeOperation(path=path_of(path), write=write, replace_type=replace_type), condition, content)

    def remove(self, path: StrPath, *, recursive: bool = False, **condition: Unpack[Condition]) -> Self:
        """Deletes a file, link or directory. Without `recursive`, other steps must remove or move all its entries."""
        return self._add(TreeOperation(path=path_of(path), delete=TreeDelete(recursive=recursive)), condition)

    def make_directory(
        self,
        path: StrPath,
        *,
        mode: int | None = None,
        sticky: bool | None = None,
        keep_rights: bool = False,
        replace_type: bool = False,
        **condition: Unpack[Condition],
    ) -> Self:
        """Makes a directory unless it exists, and gives it the mode and the sticky bit.

        `keep_rights` takes them as those of a source that is copied, so a directory that exists keeps its own.
        """
        directory = TreeDirectory(mode=mode, sticky=sticky, keep_rights=keep_rights)
        return self._add(TreeOperation(path=path_of(path), directory=directory, replace_type=replace_type), condition)

    def link(
        self,
        path: StrPath,
        target: StrPath | bytes,
        *,
        update_time: datetime.datetime | Timestamp | None = None,
        replace_type: bool = False,
        **condition: Unpack[Condition],
    ) -> Self:
        """Makes a symbolic link."""
        link = TreeLink(target=os.fsencode(target), update_time=_time_of(update_time))
        return self._add(TreeOperation(path=path_of(path), link=link, replace_type=replace_type), condition)

    def move(
        self,
        path: StrPath,
        target: StrPath,
        *,
        overwrite: bool = False,
        target_etag: str | None = None,
        target_if_revision: int | None = None,
        **condition: Unpack[Condition],
    ) -> Self:
        """Moves a file, a link, or a directory with all that is in it."""
        precondition = condition_of(target_etag, target_if_revision)
        move = TransactionMove(target_path=path_of(target), overwrite=overwrite, target_precondition=precondition)
        return self._add(TreeOperation(path=path_of(path), move=move), condition)

    def copy(
        self,
        path: StrPath,
        target: StrPath,
        *,
        revision: int = 0,
        mode: int | None = None,
        update_time: datetime.datetime | Timestamp | None = None,
        overwrite: bool = False,
        target_etag: str | None = None,
        target_if_revision: int | None = None,
        **condition: Unpack[Condition],
    ) -> Self:
        """Copies a file, a link, or a directory with all that is in it. Revision, mode and time are only for a file."""
        copy = TreeCopy(
            target_path=path_of(target),
            overwrite=overwrite,
            target_precondition=condition_of(target_etag, target_if_revision),
            revision=revision,
            mode=mode,
            update_time=_time_of(update_time),
        )
        return self._add(TreeOperation(path=path_of(path), copy=copy), condition)

    def attributes(
        self,
        path: StrPath,
        *,
        mode: int | None = None,
        update_time: datetime.datetime | Timestamp | None = None,
        set_xattrs: Mapping[str, bytes] | None = None,
        remove_xattrs: Iterable[str] = (),
        **condition: Unpack[Condition],
    ) -> Self:
        """Changes attributes of a file."""
        attributes = TransactionAttributes(
            mode=mode, update_time=_time_of(update_time), set_xattrs=set_xattrs or {}, remove_xattrs=remove_xattrs
        )
        return self._add(TreeOperation(path=path_of(path), attributes=attributes), condition)

    def check(self, path: StrPath, **condition: Unpack[Condition]) -> Self:
        """Changes nothing. The transaction commits only if the condition holds."""
        return self._add(TreeOperation(path=path_of(path)), condition)

    def _add(self, step: TreeOperation, condition: Condition, content: UploadSource | None = None) -> Self:
        # A misspelled condition raises TypeError here, so it cannot pass as none.
        precondition = condition_of(**{"etag": None, "if_revision": None, **condition})  # type: ignore[arg-type]
        if precondition is not None:
            step.precondition.CopyFrom(precondition)
        self._steps.append(Step(step, content, {}))
        return self


def _time_of(time: datetime.datetime | Timestamp | None) -> Timestamp | None:
    return None if time is None else timestamp_of(time)
