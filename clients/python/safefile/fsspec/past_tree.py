"""The volume as it was at a snapshot or a time."""

from __future__ import annotations

import contextlib
import datetime
import errno
import warnings
from collections.abc import Callable, Iterator
from typing import NoReturn

from safefile.client import Client
from safefile.download import Download
from safefile.errors import SafefileError
from safefile.fsspec.options import Options
from safefile.keywords import check_keywords
from safefile.options import CallOptions
from safefile.past_requests import point_of
from safefile.v1.common_pb2 import FileInfo, Point
from safefile.v1.history_service_pb2 import PathNote


def point_from(snapshot: str | None, as_of: datetime.datetime | str | None) -> Point | None:
    """The point that the options of a file system name. None is the live tree."""
    if snapshot is not None and as_of is not None:
        raise ValueError("give a snapshot or as_of, not both")
    if snapshot == "":
        raise ValueError("the name of the snapshot is empty")
    if snapshot is not None:
        return Point(snapshot=snapshot)
    if isinstance(as_of, str):
        # Each process that gets the options would take "2h" for another time.
        try:
            as_of = datetime.datetime.fromisoformat(as_of)
        except ValueError:
            raise ValueError(f"as_of is a datetime, or a text such as 2026-05-04T13:00:00Z, not {as_of!r}") from None
    return None if as_of is None else point_of(as_of)


class PastTree:
    """What history does not know is an OSError with EIO, and a doubt is a RuntimeWarning."""

    def __init__(self, client: Client, point: Point) -> None:
        self._history, self._point = client.history, point

    def stat(self, path: str, options: Options) -> FileInfo:
        with _known(path):
            return self._history.stat(path, self._point, **options).file

    def list(self, path: str, recursive: bool, options: Options) -> list[FileInfo]:
        with _known(path):
            return list(
                self._history.list(path, self._point, recursive=recursive, on_unknown=_lack, on_note=_doubt, **options)
            )

    def start_of(self, path: str, options: CallOptions) -> Callable[[int], Download]:
        """How a `Reader` opens its content."""
        check_keywords("open, to read,", options, CallOptions.__annotations__)

        def start(limit: int) -> Download:
            with _known(path):
                download = self._history.download(path, self._point, limit=limit, **options)
            unsteady = ["It changed while it was captured, and may mix several states."] * download.revision.unsteady
            with contextlib.ExitStack() as undo:
                # The program may have made warnings errors.
                undo.callback(download.close)
                for note in (*download.warnings, *unsteady):
                    _doubt(PathNote(path=path, note=note))
                undo.pop_all()
            return download

        return start


@contextlib.contextmanager
def _known(path: str) -> Iterator[None]:
    """The client raises FileNotFoundError here. fsspec and pyarrow would go on, with fewer files or none."""
    try:
        yield
    except SafefileError as error:
        if error.reason != "BACKUP_VERSION":
            raise
        raise OSError(errno.EIO, str(error), path) from error


def _lack(unknown: PathNote) -> NoReturn:
    raise OSError(errno.EIO, f"The listing would be incomplete. {unknown.note}", unknown.path)


def _doubt(note: PathNote) -> None:
    warnings.warn(f"{note.path}: {note.note}", RuntimeWarning, stacklevel=2)
