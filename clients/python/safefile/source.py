"""Sources of uploads."""

from __future__ import annotations

import contextlib
import io
import os
import stat
import weakref
from collections.abc import AsyncIterator, Callable, Generator, Iterable, Iterator
from pathlib import Path
from typing import IO, Any, Protocol, TypeAlias, cast, runtime_checkable

from safefile.content import CHUNK_BYTES, Data

# The `read` of a stream may wait until it has all that was asked for. With this size, 1 kB a second is not idle.
_STREAM_READ_BYTES = 16 * 1024


@runtime_checkable
class Readable(Protocol):
    """A binary file, or anything with this method."""

    def read(self, size: int, /) -> bytes: ...


Opened: TypeAlias = Readable | Iterable[Data]
UploadSource: TypeAlias = "Data | os.PathLike[str] | Opened | Callable[[], Opened]"
"""The source of an upload: bytes, a path, a binary file, an iterable of bytes, or a function that opens one of the last
two.
"""


_spent: weakref.WeakValueDictionary[int, object] = weakref.WeakValueDictionary()


def spend(source: object) -> None:
    """Refuses an iterator or stream that an upload has read before. It would commit only what that one has left."""
    if id(source) in _spent:
        raise ValueError("the source was read by an earlier upload: open it again. Nothing was changed.")
    if isinstance(source, Iterator | AsyncIterator):
        # Some built-in iterators, such as that of a list, allow no weak reference.
        with contextlib.suppress(TypeError):
            _spent[id(source)] = source


class PathWithMode(os.PathLike[str]):
    """A local file whose copy gets another mode than its own, if that copy is new."""

    def __init__(self, path: str, mode: int) -> None:
        self._path, self.mode = path, mode

    def __fspath__(self) -> str:
        return self._path


def mode_of(source: object) -> int | None:
    """The permission bits of a local file. None for any other source. If the file is missing, opening it reports so."""
    if isinstance(source, PathWithMode):
        return source.mode
    # The mode of a temporary file without a name says nothing about its content. Windows has no modes.
    path = source if isinstance(source, os.PathLike) else getattr(source, "name", None)
    with contextlib.suppress(OSError, ValueError, AttributeError):
        if isinstance(path, str | os.PathLike) and os.name == "posix":
            mode = os.stat(path if path is source else cast(IO[bytes], source).fileno()).st_mode
            return mode & 0o777 if stat.S_ISREG(mode) else None
    return None


class Source:
    """A source, with whether it can be read again, and whether it can seek."""

    def __init__(self, given: UploadSource, *, is_steady: bool = False) -> None:
        """`is_steady`: a path that is opened again must hold the same file, because its pieces will be joined."""
        if isinstance(given, str):
            raise TypeError("a str may be text or a file's name: give bytes or a pathlib.Path, or use write for text")
        self._is_steady = is_steady
        self._stamp: tuple[int, int, int] | None = None
        self._given = given
        self._base = 0
        self.can_seek = False
        self.is_memory = isinstance(given, bytes | bytearray | memoryview)
        if self.is_memory or isinstance(given, os.PathLike):
            self.can_seek = True
        elif isinstance(given, Readable) and _can_seek(given):
            self.can_seek = True
            self._base = given.tell()  # type: ignore[attr-defined]
        self.can_repeat = self.can_seek or (callable(given) and not isinstance(given, Readable))

    def pieces(self, start: int) -> Generator[Data, None, None]:
        """Yields the bytes from `start` on. `start` is 0 unless the source can seek."""
        given: Any = self._given
        if not self.can_repeat:
            spend(given)
        if isinstance(given, bytes | bytearray | memoryview):
            yield memoryview(given).cast("B")[start:]
        elif isinstance(given, os.PathLike):
            with Path(given).open("rb") as file:
                self._check_steady(file.name, os.fstat(file.fileno()))
                file.seek(start)
                yield from _read(file)
        elif isinstance(given, Readable):
            if self.can_seek:
                given.seek(self._base + start)  # type: ignore[attr-defined]
            yield from _read(given)
        elif callable(given):
            yield from _opened(given())
        else:
            yield from given

    def _check_steady(self, name: str, found: os.stat_result) -> None:
        stamp = (found.st_ino, found.st_size, found.st_mtime_ns)
        if self._is_steady and self._stamp not in (None, stamp):
            raise OSError(f"{name} has changed since its upload began, so that cannot go on. Upload it again.")
        self._stamp = stamp


def _opened(opened: Any) -> Iterator[Data]:
    try:
        yield from _read(opened) if isinstance(opened, Readable) else opened
    finally:
        close = getattr(opened, "close", None)
        if close is not None:
            close()


def _read(file: Readable) -> Iterator[Data]:
    size = CHUNK_BYTES if _can_seek(file) else _STREAM_READ_BYTES
    # A pipe or a socket. A subclass or a wrapper may count or change what passes its `read`.
    pipe: Any = file if type(file) is io.BufferedReader and size < CHUNK_BYTES else None
    while True:
        # `read1` returns what has come, but does not tell the end from a non-blocking file without bytes.
        data = read_bytes(file.read(size) if pipe is None else pipe.read1(CHUNK_BYTES) or pipe.read(1))
        if len(data) == 0:
            return
        yield data


def read_bytes(data: bytes | None) -> bytes:
    """Checks what a file returned. None comes from a non-blocking file, for which this code cannot wait."""
    if data is None:
        raise BlockingIOError("a source of an upload must block until it has bytes")
    return data


def _can_seek(file: Any) -> bool:
    seekable = getattr(file, "seekable", None)
    return seekable is not None and bool(seekable())
