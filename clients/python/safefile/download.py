"""Downloads."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Protocol, Self

import grpc

from safefile.cancellation import Cancellation, bind
from safefile.connection import Connection, Incoming
from safefile.content import Part, ReceivedContent
from safefile.errors import Details, SafefileError, cancelled
from safefile.path import StrPath, path_of
from safefile.v1.common_pb2 import FileInfo, Revision


class SupportsWrite(Protocol):
    """A binary file, or anything with this method."""

    def write(self, data: bytes, /) -> object: ...


class Download(Iterator[bytes]):
    """The content of one revision as a stream: iterate over it, `read` from it like a file, or write it to a file.

    It is complete only when it has ended without an error: then every byte came, in order, and matches the server's
    digests. A slow reader slows the server down. `close`, or the end of a `with` block, ends it early. After a
    broken connection it goes on with the same content, at any replica.
    """

    def __init__(
        self,
        connection: Connection,
        start: Callable[[], Incoming[Part]],
        path: str,
        cancel: Cancellation | None,
    ) -> None:
        """Waits for the header, so that a file that cannot be read fails here."""
        self._path = path
        self._cancel = cancel
        self._idle_timeout = connection.settings.idle_timeout
        self._wait = connection.wait
        self._call = start()
        self._idle = connection.watchdog.timer(self._idle_timeout, self._call.cancel)
        bind(cancel, self._call.cancel)
        self._ended = False
        self._complete = False
        self._failure: SafefileError | None = None
        self._left = b""
        self._retry = connection.retry()
        self._reopen: Callable[[int, int, int], Download] | None = None
        self._content = ReceivedContent(path)
        try:
            self._content.begin(self._next_part())
        except BaseException:
            self.close()
            raise

    @classmethod
    def opened(
        cls, connection: Connection, start: Callable[[], Incoming[Part]], path: StrPath, cancel: Cancellation | None
    ) -> Self:
        """Starts the call and waits for its header."""
        return cls(connection, start, path_of(path), cancel)

    def resuming_by(self, reopen: Callable[[int, int, int], Download] | None) -> Self:
        """`reopen` opens the same path by revision, offset and limit. Revision 0 is the live file or the point."""
        self._reopen = reopen
        return self

    @property
    def file(self) -> FileInfo:
        """The live file as it was when it was opened. Empty when a stored revision is read."""
        return self._content.header.file

    @property
    def revision(self) -> Revision:
        """The stored revision. Empty when the live file is read."""
        return self._content.header.revision

    @property
    def warnings(self) -> list[str]:
        """What an export has left out, and why."""
        return list(self._content.header.warnings)

    @property
    def exclude_warnings(self) -> list[str]:
        """The excludes of an export that are in the syntax of another tool, or seem to be paths of a host."""
        return list(self._content.header.exclude_warnings)

    @property
    def offset(self) -> int:
        """The position of the first byte in the content."""
        return self._content.header.offset

    @property
    def size_bytes(self) -> int:
        """How many bytes will come."""
        return self._content.header.size_bytes

    @property
    def sha256(self) -> bytes | None:
        """SHA-256 of the whole content, checked against the server's. None before the end, and for a part of a file."""
        return self._content.sha256

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> bytes:
        if self._left:
            data, self._left = self._left, b""
            return data
        if self._complete:
            raise StopIteration
        if self._ended:
            raise self._failure or was_closed(self._path)
        try:
            while not self._complete:
                part = self._next_of_any_stream()
                data = self._content.take(part)
                if data:
                    return data
                self._complete = part is None
        except BaseException as failure:
            if isinstance(failure, SafefileError):
                self._failure = failure
            self.close()
            raise
        self.close()
        raise StopIteration

    def read(self, size: int = -1, /) -> bytes:
        """Returns at most `size` bytes, b"" only at the end. A negative `size` reads everything that is left."""
        if size < 0:
            return b"".join(self)
        if size == 0:
            return b""
        data = next(self, b"")
        data, self._left = data[:size], data[size:]
        return data

    def write_to(self, target: SupportsWrite) -> int:
        """Writes everything to a file. Returns the number of bytes."""
        written = 0
        for data in self:
            target.write(data)
            written += len(data)
        return written

    def whole(self, bytes_max: int) -> bytes:
        """Reads everything into memory. More than `bytes_max` raises ValueError before any content is taken."""
        if self.size_bytes > bytes_max:
            self.close()
            raise too_large(self._path, self.size_bytes, bytes_max)
        return self.read()

    def close(self) -> None:
        """Ends the download early; a later read raises. After the end of the content it has no effect."""
        self._left = b""
        if not self._ended:
            self._ended = True
            self._call.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()

    def _next_of_any_stream(self) -> Part | None:
        while True:
            try:
                part = self._next_part()
            except SafefileError as failure:
                if self._reopen is None or self._content.has_ended:
                    raise
                if not self._wait(self._retry.pause_after(failure), self._cancel):
                    raise cancelled(None, None) from failure
            else:
                self._retry.reset()
                return part
            rest = self.part(*self._content.resume())
            if self._ended:
                rest.close()
                raise was_closed(self._path)
            self._call, self._idle = rest._call, rest._idle

    def part(self, offset: int, limit: int) -> Download:
        """Opens a part of the same content, also when the file has been replaced since.

        The live file comes first, because the server reads a revision from its first byte.
        """
        reopen = self._reopen
        if reopen is None:
            raise ValueError(f"this download of {self._path} has no parts")
        if self._content.header.HasField("file") or not self.revision.revision:
            try:
                live = reopen(0, offset, limit)
                if (live.file.etag, live.revision.etag) == (self.file.etag, self.revision.etag):
                    return live
                live.close()
            except SafefileError as failure:
                if failure.code is not grpc.StatusCode.NOT_FOUND:
                    raise
        return reopen(self._content.stored_revision(), offset, limit)

    def _next_part(self) -> Part | None:
        """Waits for the next message. Returns None after the last one.

        The stream is read to its status: to cancel after the last byte would reset it, and HTTP/2 servers close
        connections that reset some thousand streams (CVE-2023-44487).
        """
        try:
            with self._idle.during():
                return next(self._call)
        except StopIteration:
            self._ended = True
            return None
        except grpc.RpcError as error:
            if self._cancel is not None and self._cancel.cancelled:
                raise cancelled(None, None) from error
            if self._idle.expired:
                raise came_to_a_halt(self._path, self._idle_timeout) from error
            raise SafefileError.from_call(error) from error


def too_large(path: str, size_bytes: int, bytes_max: int) -> ValueError:
    return ValueError(f"{path} has {size_bytes} bytes, more than {bytes_max}: use download")


def was_closed(path: str) -> SafefileError:
    message = f"The download of {path} was closed before its end."
    return SafefileError(grpc.StatusCode.CANCELLED, message, Details(metadata={"path": path}))


def came_to_a_halt(path: str, seconds: float) -> SafefileError:
    message = f"The server sent nothing of {path} for {seconds:g} s. Read it again."
    return SafefileError(grpc.StatusCode.DEADLINE_EXCEEDED, message, Details(metadata={"path": path}))
