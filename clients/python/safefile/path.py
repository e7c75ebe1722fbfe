"""Paths in a volume."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import PurePath
from typing import TypeAlias

StrPath: TypeAlias = str | os.PathLike[str]
"""A path relative to the root of the volume: a text, or an object such as `pathlib.PurePosixPath`."""


def path_of(path: StrPath) -> str:
    """The path as the service takes it. A text is passed on as it is."""
    if isinstance(path, PurePath):
        # pathlib spells the empty path ".".
        return path.as_posix() if path.parts else ""
    return os.fspath(path) if isinstance(path, os.PathLike) else path


def paths_of(given: StrPath | Iterable[StrPath]) -> list[str]:
    """One path counts as a list of one."""
    return [path_of(given)] if isinstance(given, str | os.PathLike) else [path_of(each) for each in given]
