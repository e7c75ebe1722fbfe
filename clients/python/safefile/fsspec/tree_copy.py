"""The state of one `get`, `put` or `cp` of many files."""

from __future__ import annotations

import contextlib
import functools
import posixpath
import warnings
from collections.abc import Callable, Iterable, Iterator
from pathlib import PurePosixPath

from safefile.fsspec.links import LinkError

_GROUP, _OTHERS = 0o070, 0o007
_ALL = _GROUP | _OTHERS

ModeOf = Callable[[str], int]


class TreeCopy:
    """Keeps private entries private, and lets the copy go on after a link that cannot be followed.

    A file of mode 0644 is private in a directory of mode 0700, and must stay so in one of 0755. Only modes are
    compared, from the directories that the caller has named downwards. The TypeScript client has this rule in `Chain`.
    """

    def __init__(
        self, named: Iterable[str], source_mode: ModeOf, target_mode: ModeOf, real_path: Callable[[str], str]
    ) -> None:
        """`named` are the sources that the caller gave, or that a glob matches.

        The modes are those of directories. `real_path` follows all links in the path of a source.
        """
        self.named = set(named)
        self.made: dict[str, int] = {}
        """The modes of the directories that the copy has made, or that its transaction will make."""
        self._source_mode, self._target_mode = functools.cache(source_mode), target_mode
        self._real_path = functools.lru_cache(1024)(real_path)
        self._passing: dict[tuple[str, str | None], tuple[int, int]] = {}
        self._failure: LinkError | None = None

    def is_exposed(self, source: str, target: str) -> bool:
        """Whether the directories above the target let in users whom those above the source keep out."""
        return self._exposed(source, target) != 0

    def narrowed(self, source: str, target: str, mode: int, *, is_directory: bool = False) -> int:
        """The mode with which no such user can read the target. Warns if that is not `mode`."""
        exposed, reading = self._exposed(source, target), mode & (0o055 if is_directory else 0o044)
        # The entry may have another group than its directories, whose members then read it as others.
        lost = _ALL if reading & exposed & _GROUP else _OTHERS if exposed and reading & _OTHERS else 0
        if lost:
            message = (
                f"{target} gets at most the mode {mode & ~lost:04o}, because its source lies in a private directory."
            )
            warnings.warn(message, RuntimeWarning, stacklevel=2)
        return mode & ~lost

    @contextlib.contextmanager
    def entry(self) -> Iterator[None]:
        """Surrounds the copy of one entry."""
        try:
            yield
        except LinkError as error:
            if self._failure is None:
                self._failure = error
            else:
                self._failure.add_note(str(error))

    def end(self) -> None:
        if self._failure is not None:
            raise self._failure

    def _exposed(self, source: str, target: str) -> int:
        in_source, in_target = self._passing_in(posixpath.dirname(source), posixpath.dirname(target))
        return in_target & ~(in_source & self._passing_behind(source))

    def _passing_behind(self, source: str) -> int:
        """The classes that may pass the directories through which a link leads, apart from those above the link."""
        if not self.named:
            return _ALL
        here = PurePosixPath(self._real_path(posixpath.dirname(source)))
        passing = _ALL
        for each in PurePosixPath(self._real_path(source)).parents:
            if not here.is_relative_to(each):
                try:
                    passing &= _passing_of(self._source_mode(_text_of(each)))
                except PermissionError:
                    return 0
        return passing

    def _passing_in(self, source: str, target: str | None) -> tuple[int, int]:
        """The bits of the classes of users that may pass all directories down to these two. None counts as open."""
        if (source, target) not in self._passing:
            passing = _ALL, _ALL
            if source in self.named or any(_text_of(each) in self.named for each in PurePosixPath(source).parents):
                # A copy of a list of paths puts all files into one directory, which then stands for no other.
                is_parallel = target is not None and posixpath.basename(target) == posixpath.basename(source)
                parent = posixpath.dirname(source)
                above = posixpath.dirname(target) if target is not None and is_parallel else None
                in_source, in_target = passing if parent == source else self._passing_in(parent, above)
                mode = 0o777 if target is None else self.made.get(target) or self._target_mode(target)
                in_source &= self._passing_behind(source) & _passing_of(self._source_mode(source))
                passing = in_source, in_target & _passing_of(mode)
            self._passing[source, target] = passing
        return self._passing[source, target]


def _passing_of(mode: int) -> int:
    return (_GROUP if mode & 0o010 else 0) | (_OTHERS if mode & 0o001 else 0)


def _text_of(path: PurePosixPath) -> str:
    return str(path) if path.parts else ""
