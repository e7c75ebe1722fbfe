"""Downloads of the asynchronous client."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable
from types import TracebackType
from typing import Any, Protocol, Self

import grpc
import grpc.aio

from safefile.aio.connection import Connection, Incoming, bind_call, is_own
from safefile.cancellation import Cancellation
from safefile.content import Part, ReceivedContent
from safefile.download import came_to_a_halt, too_large, was_closed
from safefile.errors import SafefileError, cancelled
from safefile.path import StrPath, path_of
from safefile.v1.common_pb2 import FileInfo, Revision


class SupportsWrite(Protocol):
    """A target for content: a binary file, or one whose methods are coroutines."""

    def write(self, data: bytes, /) -> object: ...


class Download(AsyncIterator[bytes]):
    """The content of one revision as a stream: iterate over it, `read` from it, or write it to a file.

    It is complete only when it has ended without an error: then every byte came, in order, and matches the server's
    digests. A slow reader slows the server down. `close`, or the end of an `async with` block, ends it early.
    After a broken connection it goes on with the same content, at any replica.
    """

    def __init__(
        self,
        connection: Connection,
        start: Callable[[], Incoming[Part]],
        path: str,
        cancel: Cancellation | None,
    ) -> None:
        """Call `open` next, which waits for the header."""
        self._path = path
        self._cancel = cancel
        self._idle_timeout = connection.settings.idle_timeout
        self._wait = connection.wait
        self._call = start()
        bind_call(cancel, self._call)
        self._ended = False
        self._complete = False
        self._failure: SafefileError | None = None
        self._left = b""
        self._retry = connection.retry()
        self._reopen: Callable[[int, int, int], Awaitable[Download]] | None = None
        self._content = ReceivedContent(path)

    async def open(self) -> Self:
        """Waits for the header, so that a file that cannot be read fails here."""
        try:
            self._content.begin(await self._next_part())
        except BaseException:
            await self.close()
            raise
        return self

    @classmethod
    async def opened(
        cls, connection: Connection, start: Callable[[], Incoming[Part]], path: StrPath, cancel: Cancellation | None
    ) -> Self:
        """Starts the call and waits for its header."""
        return await cls(connection, start, path_of(path), cancel).open()

    def resuming_by(self, reopen: Callable[[int, int, int], Awaitable[Download]] | None) -> Self:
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

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> bytes:
        if self._left:
            data, self._left = self._left, b""
            return data
        if self._complete:
            raise StopAsyncIteration
        if self._ended:
            raise self._failure or was_closed(self._path)
        try:
            while not self._complete:
                part = await self._next_of_any_stream()
                data = self._content.take(part)
                if data:
                    return data
                self._complete = part is None
        except BaseException as failure:
            if isinstance(failure, SafefileError):
                self._failure = failure
            await self.close()
            raise
        raise StopAsyncIteration

    async def read(self, size: int = -1, /) -> bytes:
        """Returns at most `size` bytes, b"" only at the end. A negative `size` reads everything that is left."""
        if size < 0:
            return b"".join([data async for data in self])
        if size == 0:
            return b""
        data = await anext(self, b"")
        data, self._left = data[:size], data[size:]
        return data

    async def write_to(self, target: SupportsWrite) -> int:
        """Writes everything to a file, in a thread unless `write` is a coroutine. Returns the number of bytes."""
        written = 0
        async for data in self:
            if inspect.iscoroutinefunction(target.write):
                await target.write(data)
            else:
                await asyncio.to_thread(target.write, data)
            written += len(data)
        return written

    async def whole(self, bytes_max: int) -> bytes:
        """Reads everything into memory. More than `bytes_max` raises ValueError before any content is taken."""
        if self.size_bytes > bytes_max:
            await self.close()
            raise too_large(self._path, self.size_bytes, bytes_max)
        return await self.read()

    async def close(self) -> None:
        """Ends the download early; a later read raises. After the end of the content it has no effect."""
        self._left = b""
        if not self._ended:
            self._ended = True
            self._call.cancel()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None
    ) -> None:
        await self.close()

    async def _next_of_any_stream(self) -> Part | None:
        while True:
            try:
                part = await self._next_part()
            except SafefileError as failure:
                if self._reopen is None or self._content.has_ended:
                    raise
                if not await self._wait(self._retry.pause_after(failure), self._cancel):
                    raise cancelled(None, None) from failure
            else:
                self._retry.reset()
                return part
            rest = await self._open_rest(self._reopen)
            if self._ended:
                await rest.close()
                raise was_closed(self._path)
            self._call = rest._call

    async def _open_rest(self, reopen: Callable[[int, int, int], Awaitable[Download]]) -> Download:
        """Opens what is missing. The live file comes first, because the server reads a revision from its first byte."""
        offset, limit = self._content.resume()
        if self._content.header.HasField("file") or not self.revision.revision:
            try:
                live = await reopen(0, offset, limit)
                if (live.file.etag, live.revision.etag) == (self.file.etag, self.revision.etag):
                    return live
                await live.close()
            except SafefileError as failure:
                if failure.code is not grpc.StatusCode.NOT_FOUND:
                    raise
        return await reopen(self._content.stored_revision(), offset, limit)

    async def _next_part(self) -> Part | None:
        """Waits for the next message. Returns None after the last one.

        The stream is read to its status: to cancel after the last byte would reset it, and servers limit the number of
        resets.
        """
        try:
            async with asyncio.timeout(self._idle_timeout):
                part: Any = await self._call.read()
        except TimeoutError as error:
            raise came_to_a_halt(self._path, self._idle_timeout) from error
        except asyncio.CancelledError as error:
            if is_own(self._call, self._cancel):
                raise cancelled(None, None) from error
            raise
        except grpc.RpcError as error:
            raise SafefileError.from_call(error) from error
        if part is grpc.aio.EOF:
            self._ended = True
            return None
        found: Part = part
        return found
