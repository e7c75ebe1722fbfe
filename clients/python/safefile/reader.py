"""A file that is open for reading."""

from __future__ import annotations

import contextlib
import errno
import hashlib
import io
from collections.abc import Callable
from typing import Any

import grpc

from safefile.content import CHUNK_BYTES
from safefile.download import Download
from safefile.errors import Details, SafefileError
from safefile.v1.common_pb2 import FileInfo, Revision

# How much is asked for at first and after a seek. While the reader goes straight on, each call asks for more.
_WINDOW_BYTES_MIN = CHUNK_BYTES
_WINDOW_GROWTH = 4
# A rest up to this size is received rather than cancelled: servers limit the number of streams that are reset.
_DRAIN_BYTES_MAX = 1024 * 1024


class Reader(io.BufferedReader):
    """A binary file that can seek. All its bytes are those of the file as it was opened, even if that is replaced."""

    def __init__(self, path: str, start: Callable[[int], Download]) -> None:
        """`start` opens at most that many bytes from the beginning."""
        parts = _Parts(path, start(_WINDOW_BYTES_MIN))
        super().__init__(parts)
        self.size = parts.size
        """The size in bytes."""
        self.file: FileInfo = parts.first.file
        """The live file as it was opened. Empty when a stored revision is read."""
        self.revision: Revision = parts.first.revision
        """The stored revision. Empty when the live file is read."""


class _Parts(io.RawIOBase):
    """Reads one content by downloads of its parts."""

    mode = "rb"

    def __init__(self, path: str, first: Download) -> None:
        self.name = path
        self.first = first
        described = first.file if first.file.path else first.revision
        self.size, self._sha256 = described.size_bytes, described.sha256
        self._position = 0
        self._download: Download | None = None
        self._download_at = self._download_end = first.size_bytes
        self._window_bytes = _WINDOW_BYTES_MIN
        self._hash = hashlib.sha256()
        self._hashed_bytes = 0
        # Read at once, so that a file which is merely open holds no stream.
        self._head = first.read()

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET, /) -> int:
        position = offset + {io.SEEK_SET: 0, io.SEEK_CUR: self._position, io.SEEK_END: self.size}[whence]
        if position < 0:
            raise OSError(errno.EINVAL, "The position lies before the beginning of the file", self.name)
        self._position = position
        return position

    def readinto(self, buffer: Any, /) -> int:
        view = memoryview(buffer).cast("B")
        data = self._next(len(view))
        view[: len(data)] = data
        return len(data)

    def readall(self) -> bytes:
        return b"".join(iter(lambda: self._next(self.size), b""))

    def close(self) -> None:
        self._leave()
        super().close()

    def _next(self, bytes_max: int) -> bytes:
        bytes_max = min(bytes_max, self.size - self._position)
        if bytes_max <= 0:
            return b""
        data = self._head[self._position : self._position + bytes_max] or self._receive(bytes_max)
        self._check(data)
        self._position += len(data)
        return data

    def _receive(self, bytes_max: int) -> bytes:
        if self._download is not None and self._download_at == self._position:
            try:
                return self._take(self._download, bytes_max)
            except SafefileError as error:
                # The service ends a stream whose reader has paused for long.
                if error.code is not grpc.StatusCode.DEADLINE_EXCEEDED:
                    raise
        self._leave()
        goes_on = self._download_at == self._position
        self._window_bytes = min(self._window_bytes * _WINDOW_GROWTH, self.size) if goes_on else _WINDOW_BYTES_MIN
        limit = min(max(bytes_max, self._window_bytes), self.size - self._position)
        download = self.first.part(self._position, limit)
        self._download_at, self._download_end = self._position, self._position + limit
        return self._take(download, bytes_max)

    def _take(self, download: Download, bytes_max: int) -> bytes:
        # A download that fails is not used again.
        self._download = None
        data = download.read(bytes_max)
        if not data:
            raise self._damaged(f"ended at byte {self._position} of {self.size}")
        if self._download_at + len(data) < self._download_end:
            self._download = download
        else:
            # The trailer and the status.
            download.read()
        self._download_at += len(data)
        return data

    def _leave(self) -> None:
        download, self._download = self._download, None
        if download is not None:
            with download, contextlib.suppress(SafefileError):
                if self._download_end - self._download_at <= _DRAIN_BYTES_MAX:
                    download.read()

    def _check(self, data: bytes) -> None:
        """Parts have only checksums. A file that is read from its beginning to its end is held against its digest."""
        if not self._sha256:
            return
        if self._position == self._hashed_bytes:
            self._hash.update(data)
            self._hashed_bytes += len(data)
        if self._hashed_bytes == self.size and self._hash.digest() != self._sha256:
            raise self._damaged("does not have the SHA-256 it came with")

    def _damaged(self, what: str) -> SafefileError:
        message = f"The content of {self.name} {what}. Open it again."
        return SafefileError(grpc.StatusCode.DATA_LOSS, message, Details(metadata={"path": self.name}))
