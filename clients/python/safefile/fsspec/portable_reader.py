"""An open file that can go to another process."""

from __future__ import annotations

import contextlib
from typing import Any

import grpc

from safefile.errors import Details, SafefileError
from safefile.files import start_of
from safefile.options import CallOptions
from safefile.reader import Reader


class PortableReader(Reader):
    """Its pickle opens the same content at the same position, also if the file has been replaced since."""

    def __init__(self, fs: Any, path: str, revision: int, options: CallOptions) -> None:
        is_past = fs.past is not None and not revision
        start = fs.past.start_of(path, options) if is_past else start_of(fs.client, path, revision, options)
        super().__init__(path, start)
        self._fs, self._options = fs, options

    def __reduce__(self) -> tuple[Any, ...]:
        revision = self.file.revision or self.revision.revision
        # A revision that is read through a deployed path has no number.
        etag = self.file.etag or ("" if revision else self.revision.etag)
        return _reopen, (self._fs, self.name, etag, revision, self._options, self.tell())

    def __reduce_ex__(self, _: object, /) -> tuple[Any, ...]:
        return self.__reduce__()


def _reopen(fs: Any, path: str, etag: str, revision: int, options: CallOptions, position: int) -> PortableReader:
    reader = _live(fs, path, etag, options) if etag else None
    if reader is None and not revision:
        message = f"{path} has changed since it was opened, and that content is no revision. Open it again."
        raise SafefileError(grpc.StatusCode.ABORTED, message, Details(metadata={"path": path}))
    reader = reader or PortableReader(fs, path, revision, options)
    reader.seek(position)
    return reader


def _live(fs: Any, path: str, etag: str, options: CallOptions) -> PortableReader | None:
    """The live file comes first, because the server reads a revision from its first byte."""
    with contextlib.suppress(FileNotFoundError):
        reader = PortableReader(fs, path, 0, options)
        if etag in (reader.file.etag, reader.revision.etag):
            return reader
        reader.close()
    return None
