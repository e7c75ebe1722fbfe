"""A file that is open for writing."""

from __future__ import annotations

import io
import sys
import tempfile
import warnings
from collections.abc import Callable, Iterable
from types import TracebackType
from typing import IO, Any, TypeAlias

from safefile.callers import is_in_finalizer
from safefile.v1.common_pb2 import MutationResult

# Larger contents wait in a temporary file.
_MEMORY_BYTES_MAX = 8 * 1024 * 1024

SILENT_EXITS = (SystemExit, GeneratorExit)
"""These end a `with` block without a traceback, so nothing else tells of what the block has dropped."""

Commit: TypeAlias = Callable[[IO[bytes]], MutationResult | None]
"""Commits what was written. Returns None when that is left to a transaction, or when there was nothing to change."""


class Draft(io.BufferedIOBase):
    """A binary file whose content reaches the volume, as a whole, when it is closed cleanly.

    Nothing is committed when its `with` block raises, when a write has failed, when it is dropped without `close`, or
    when it is closed while an exception that came after its opening is being handled. The last is how pandas, fsspec
    and `finally` close a file that is half written. `flush` sends nothing.
    """

    _content: IO[bytes] | None = None

    def __init__(self, path: str, mode: str, commit: Commit, *, kept_bytes: int = 0) -> None:
        """`kept_bytes` is the size of the file that is appended to."""
        self.name = path
        self.mode = mode
        self.result: MutationResult | None = None
        """The change, once it is committed."""
        self._commit = commit
        self._kept_bytes = kept_bytes
        self._handled_at_first = sys.exception()
        self._was_in_finalizer = is_in_finalizer()
        self._flaw: BaseException | None = None
        self._is_dropped = False
        self._is_changed = True
        self._content = tempfile.SpooledTemporaryFile(_MEMORY_BYTES_MAX)  # noqa: SIM115 - open until the draft ends

    def load(self, chunks: Iterable[bytes]) -> None:
        """Begins with the present content. Unless that is changed, closing commits nothing."""
        try:
            self.writelines(chunks)
        except BaseException:
            self.discard()
            raise
        self.seek(0)
        self._is_changed = False

    def commit(self) -> MutationResult | None:
        """Closes the file and commits it, also while an exception is being handled."""
        content, self._content = self._open(), None
        with content:
            if self._flaw is not None:
                raise OSError(f"A write to {self.name} has failed, so nothing was changed.") from self._flaw
            if self._is_changed:
                content.seek(0)
                self.result = self._commit(content)
        return self.result

    def discard(self) -> None:
        """Closes the file and changes nothing."""
        content, self._content = self._content, None
        if content is not None:
            content.close()

    def close(self) -> None:
        if self.closed:
            return
        # A writer that is dropped, such as pyarrow's ParquetWriter, ends its format and closes its file.
        if self._is_dropped or (is_in_finalizer() and not self._was_in_finalizer):
            self._give_up("was never closed")
        elif sys.exception() not in (None, self._handled_at_first):
            self._give_up(f"was closed during an exception ({type(sys.exception()).__name__})")
        else:
            self.commit()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        if self.closed:
            return
        if kind is None:
            self.commit()
        elif issubclass(kind, SILENT_EXITS):
            self._give_up(f"was never closed (its block ended with {kind.__name__})")
        else:
            self.discard()

    def __del__(self) -> None:
        self._is_dropped = True
        self.close()

    def _dealloc_warn(self, _: object) -> None:
        # A TextIOWrapper that is dropped calls this, and then `close`.
        self._is_dropped = True

    @property
    def closed(self) -> bool:
        return self._content is None

    def readable(self) -> bool:
        return "+" in self.mode

    def writable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def write(self, data: Any, /) -> int:
        content = self._open()
        self._is_changed = True
        try:
            return content.write(data)
        except BaseException as error:
            self._flaw = error
            raise

    def flush(self) -> None:
        self._open()

    def read(self, size: int | None = -1, /) -> bytes:
        return self._readable().read(-1 if size is None else size)

    def read1(self, size: int = -1, /) -> bytes:
        return self.read(size)

    def readline(self, size: int | None = -1, /) -> bytes:
        return self._readable().readline(-1 if size is None else size)

    def tell(self) -> int:
        return self._kept_bytes + self._open().tell()

    def seek(self, offset: int, whence: int = io.SEEK_SET, /) -> int:
        if "a" not in self.mode:
            return self._open().seek(offset, whence)
        if offset != (self.tell() if whence == io.SEEK_SET else 0):
            raise io.UnsupportedOperation(f"{self.name} is open for appending, so it stays at its end")
        return self.tell()

    def truncate(self, size: int | None = None, /) -> int:
        if "a" in self.mode:
            raise io.UnsupportedOperation(f"{self.name} is open for appending, so it cannot be truncated")
        content, position = self._open(), self.tell()
        size = position if size is None else size
        # In memory, truncating does not lengthen.
        if size > content.seek(0, io.SEEK_END):
            content.truncate(size)
            content.seek(size - 1)
            self.write(b"\0")
        content.truncate(size)
        content.seek(position)
        self._is_changed = True
        return size

    def _open(self) -> IO[bytes]:
        if self._content is None:
            raise ValueError("I/O operation on closed file")
        return self._content

    def _readable(self) -> IO[bytes]:
        if not self.readable():
            raise io.UnsupportedOperation(f"{self.name} is not open for reading")
        return self._open()

    def _give_up(self, why: str) -> None:
        self.discard()
        if self._is_changed:
            warnings.warn(f"{self.name} {why}, so nothing was written to it.", RuntimeWarning, stacklevel=3)


class TextDraft(io.TextIOWrapper):
    """A `Draft` for text."""

    def __init__(self, draft: Draft, encoding: str, errors: str | None, newline: str | None) -> None:
        # Nothing waits here, so the draft can end by itself.
        super().__init__(draft, encoding, errors, newline, write_through=True)
        self._draft = draft

    @property
    def mode(self) -> str:
        return self._draft.mode.replace("b", "")

    @property
    def result(self) -> MutationResult | None:
        """The change, once it is committed."""
        return self._draft.result

    def commit(self) -> MutationResult | None:
        """Closes the file and commits it, also while an exception is being handled."""
        return self._draft.commit()

    def discard(self) -> None:
        """Closes the file and changes nothing."""
        self._draft.discard()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self._draft.__exit__(kind, error, at)
