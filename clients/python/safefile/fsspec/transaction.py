"""A transaction of fsspec as one of the service."""

from __future__ import annotations

import shutil
import sys
import tempfile
import threading
import warnings
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import IO, Any, Literal, NamedTuple, NoReturn, TypeAlias, cast

from fsspec.transaction import Transaction

from safefile.draft import SILENT_EXITS
from safefile.options import ChangeOptions
from safefile.source import UploadSource
from safefile.tree_transaction import Condition, TreeTransaction
from safefile.v1.file_ops_service_pb2 import LeftOutEntry
from safefile.v1.tree_service_pb2 import TreeResult

Step: TypeAlias = Callable[[TreeTransaction], object]
Kind: TypeAlias = Literal["write", "directory", "other"]


class _Change(NamedTuple):
    kind: Kind
    step: Step


class SafefileTransaction(Transaction):  # type: ignore[misc]
    """Collects writes, copies, moves, deletions and new directories. All are committed at its end, or none is.

    Until then, reads see the volume as it was. The steps of the service have no order, so a step that needs the result
    of another raises ValueError. But a write may replace an earlier one, and what was removed may be made anew.
    """

    fs: Any

    def __init__(self, fs: Any) -> None:
        super().__init__(fs)
        self.result: TreeResult | None = None
        """The change, once it is committed. None when there was nothing to change."""
        # pyarrow writes the files of a data set from several threads.
        self._guard = threading.RLock()
        self._changes: dict[str, _Change] = {}
        self._needed: set[str] = set()
        """The paths of `_changes`, and the directories above them."""
        self._removed: dict[str, bool] = {}
        """By path, whether all that is in it goes, too."""
        self._moved: set[str] = set()
        self._conditions: dict[str, Condition] = {}
        self._folder: tempfile.TemporaryDirectory[str] | None = None

    def start(self) -> None:
        if self.fs._intrans:
            raise RuntimeError("this file system is in a transaction already")
        super().start()

    def makes(self, path: str) -> bool:
        return path in self._needed

    def removes(self, path: str) -> bool:
        return any(each in self._removed or each in self._moved for each in lineage_of(path))

    def check_untouched(self, path: str) -> None:
        """For a step that builds on what the path holds."""
        if self.makes(path) or self.removes(path):
            _refuse(path)

    def add(self, path: str, step: Step, kind: Kind = "other") -> None:
        """Adds the step that makes or changes a path."""
        with self._guard:
            earlier = self._changes.get(path)
            if earlier is not None and (earlier.kind != kind or kind == "other"):
                _refuse(path)
            if not self._moved.isdisjoint(lineage_of(path)):
                _refuse(path)
            self._changes[path] = _Change(kind, step)
            self._needed.update(lineage_of(path))

    def move(self, source: str, target: str, condition: Mapping[str, Any]) -> None:
        with self._guard:
            self.check_untouched(source)
            self.add(target, lambda steps: steps.move(source, target, overwrite=True, **condition))
            self._moved.add(source)

    def remove(self, path: str, recursive: bool) -> None:
        with self._guard:
            self.check_untouched(path)
            self._removed[path] = recursive

    def write(
        self, path: str, content: IO[bytes], options: ChangeOptions, copied: int | None = None, mode: int | None = None
    ) -> None:
        """Keeps the content in a temporary file, so that many need neither memory nor descriptors.

        `copied` is the mode of the local file that it comes from. `mode` is set also on a file that exists.
        """
        if unknown := options.keys() - {"etag", "if_revision"}:
            raise TypeError(f"a file in a transaction takes no {min(unknown)}")
        with self._guard:
            self._folder = self._folder or tempfile.TemporaryDirectory(prefix="safefile-")
        with tempfile.NamedTemporaryFile(dir=self._folder.name, delete=False) as copy:
            shutil.copyfileobj(content, copy)
        # The condition of an earlier write still has to hold.
        condition = self._conditions.setdefault(path, {})
        for name, value in options.items():
            if value is not None and cast(Any, condition).setdefault(name, value) != value:
                _refuse(path)
        # A path passes on the mode of its file, and a function passes on none. The folder keeps the copy private.
        kept = Path(copy.name)
        if copied is not None:
            kept.chmod(copied | 0o400)
        source: UploadSource = (lambda: kept.open("rb")) if copied is None else kept
        self.add(path, lambda steps: steps.write(path, source, mode=mode, **condition), "write")

    def complete(self, commit: bool = True) -> None:
        fs, unclosed = self.fs, [file for file in self.files if not file.closed]
        try:
            if commit and unclosed:
                raise ValueError(
                    f"{unclosed[0].name} is still open at the end of the transaction. Nothing was changed."
                )
            if commit and (steps := self._steps()).steps:
                self.result = fs._fenced().change_tree(steps)
            if not commit and (self._changes or self._removed) and isinstance(sys.exception(), SILENT_EXITS):
                paths = [*self._changes, *self._removed]
                more = f" and {len(paths) - 1} more" if len(paths) > 1 else ""
                message = f"The transaction on {paths[0]}{more} was never completed, so nothing was changed."
                warnings.warn(message, RuntimeWarning, stacklevel=3)
        finally:
            fs._intrans, fs._transaction, self.fs = False, None, None
            for file in unclosed:
                file.discard()
            self.files.clear()
            if self._folder is not None:
                self._folder.cleanup()

    def _steps(self) -> TreeTransaction:
        steps = TreeTransaction()
        for change in self._changes.values():
            change.step(steps)
        removed: dict[str, bool] = {}
        for path, recursive in self._removed.items():
            if path not in self._needed:
                removed.setdefault(path, recursive)
            elif recursive and self.fs._own_type_of(path) == "directory":
                removed |= dict.fromkeys(self._leftovers(path), True)
        for path, recursive in removed.items():
            steps.remove(path, recursive=recursive)
        return steps

    def _leftovers(self, directory: str) -> Iterator[str]:
        """A directory that was removed and is filled again stays. Only the entries that are not made anew go."""
        for file in self.fs.client.list(directory, recursive=True, on_left_out=_refuse_name):
            is_topmost = file.path.rpartition("/")[0] in self._needed
            if is_topmost and file.path not in self._needed and file.path not in self._moved:
                yield file.path


def lineage_of(path: str) -> Iterator[str]:
    """The path and the directories above it, without the root."""
    while path:
        yield path
        path = path.rpartition("/")[0]


def _refuse(path: str) -> NoReturn:
    raise ValueError(f"This transaction has changed {path} already, and cannot build on that. Use a second one.")


def _refuse_name(entry: LeftOutEntry) -> NoReturn:
    raise ValueError(f"{entry.name!r} in {entry.directory} cannot be removed: {entry.reason}. Nothing was changed.")
