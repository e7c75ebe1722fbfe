"""Files and revisions as fsspec describes them."""

from __future__ import annotations

import os
import warnings
from typing import Any, TypeAlias

from safefile.v1 import common_pb2 as v1
from safefile.v1.file_ops_service_pb2 import LeftOutEntry

Entry: TypeAlias = dict[str, Any]

MISSING = (FileNotFoundError, NotADirectoryError)
_TYPES = {v1.FILE_TYPE_FILE: "file", v1.FILE_TYPE_DIRECTORY: "directory", v1.FILE_TYPE_SYMLINK: "link"}


def entry_of(file: v1.FileInfo) -> Entry:
    """`version_id` is None for a file that is no revision, because another program has written it."""
    entry = _entry(file, _TYPES.get(file.type, "other"), file.update_time.ToNanoseconds())
    return entry | {"sticky": True} if file.sticky else entry


def version_of(revision: v1.Revision) -> Entry:
    time = revision.update_time if revision.HasField("update_time") else revision.create_time
    entry = _entry(revision, "link" if revision.link_target else "file", time.ToNanoseconds())
    return entry | {"created": revision.create_time.ToNanoseconds() / 1e9, "labels": dict(revision.labels)}


def warn_of(entry: LeftOutEntry) -> None:
    where = entry.directory or "the root"
    message = f"The listing of {where} lacks {entry.name!r}: {entry.reason}. `safefile adopt` gives it another name."
    warnings.warn(message, RuntimeWarning, stacklevel=2)


def raise_unless_missing(error: Exception) -> None:
    if not isinstance(error, MISSING):
        raise error


def type_behind(error: Exception) -> str | None:
    """The type of a path for which `info` has raised: None if it is missing. The service describes no special file."""
    if getattr(error, "metadata", {}).get("what") == "other":
        return "other"
    raise_unless_missing(error)
    return None


def _entry(file: v1.FileInfo | v1.Revision, kind: str, time_ns: int) -> Entry:
    entry = {
        "name": file.path,
        "type": kind,
        "size": file.size_bytes,
        "mode": file.mode,
        "mtime": time_ns / 1e9,
        "etag": file.etag or None,
        "version_id": file.revision or None,
        "islink": kind == "link",
    }
    return entry | {"destination": os.fsdecode(file.link_target)} if kind == "link" else entry
