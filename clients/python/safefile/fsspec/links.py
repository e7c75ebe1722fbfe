"""The service follows no symbolic link but that of a deployed path. Here the client follows them, to read.

Each step is an ordinary call, so the caller needs its rights at the link and at the target.
"""

from __future__ import annotations

import errno
import os
import posixpath
import warnings
from collections.abc import Callable
from functools import cached_property
from pathlib import PurePosixPath
from typing import NamedTuple, TypeVar

from safefile.client import Client
from safefile.errors import SafefileError
from safefile.fsspec.entries import MISSING, Entry, entry_of, warn_of
from safefile.fsspec.options import Options
from safefile.fsspec.past_tree import PastTree
from safefile.v1.admin_service_pb2 import GetVersionRequest
from safefile.v1.admin_service_pb2_grpc import AdminServiceStub
from safefile.v1.common_pb2 import FILE_TYPE_DIRECTORY, FILE_TYPE_SYMLINK, FileInfo

T = TypeVar("T")
Files = list[FileInfo]
Entries = list[Entry]

# As many as Linux follows for one path.
_LINKS_MAX = 40
_ERRORS = (OSError, SafefileError)


class LinkError(OSError):
    """A link cannot be followed. This is no FileNotFoundError, after which fsspec and zarr would go on without it."""

    def __init__(self, path: str, problem: str) -> None:
        super().__init__(errno.ELOOP, f"The symbolic link {problem}", path)

    def __reduce__(self) -> tuple[type[OSError], tuple[object, ...]]:
        return OSError, (self.errno, self.strerror, self.filename)


class Found(NamedTuple):
    """An entry, and the links that have led to it."""

    file: FileInfo
    links: tuple[str, ...] = ()

    @property
    def path(self) -> str:
        """Where it lies, with no link on the way."""
        return self.file.release_path or self.file.path


class Links:
    """Describes and lists the volume, as it is or as it was, with what each link leads to in its place."""

    def __init__(self, client: Client, past: PastTree | None) -> None:
        self._client, self._past = client, past

    def locate(self, path: str, options: Options, links: tuple[str, ...] = ()) -> Found:
        """Follows the links above the path, but not the path itself."""
        try:
            file = self._past.stat(path, options) if self._past else self._client.stat(path, **options)
        except _ERRORS as error:
            parent, _, name = path.rpartition("/")
            if not parent or not self._may_come_from_link(error):
                raise
            try:
                above = self._follow(self.locate(parent, options, links), options)
            except _ERRORS as other:
                raise other if isinstance(other, LinkError) or not self._past else error from None
            if above.links == links:
                raise
            return self.locate(posixpath.join(above.path, name), options, above.links)
        return Found(file, links)

    def resolve(self, path: str, options: Options) -> Found:
        """Follows all links."""
        return self._follow(self.locate(path, options), options)

    def read(self, path: str, options: Options, call: Callable[[str], T]) -> T:
        """Makes a call about a file. A path without links costs no further one."""
        try:
            return call(path)
        except _ERRORS as error:
            if not self._may_come_from_link(error) or not (found := self.resolve(path, options)).links:
                raise
        return call(found.path)

    def info(self, path: str, options: Options) -> Entry:
        return self._describe(path, self.locate(path, options), options)[0]

    def list(self, path: str, recursive: bool, options: Options, follows: bool) -> Entries:
        """The entries of a directory. Anything else is its own only entry."""
        top = Found(FileInfo(path=path))
        try:
            files = self._files_in(path, recursive, options)
        except _ERRORS as error:
            if getattr(error, "reason", None) != "PATH_INVALID" and not self._may_come_from_link(error):
                raise
            found = self.locate(path, options)
            entry, target = self._describe(path, found, options) if follows else (entry_of(found.file), found)
            if isinstance(target, Exception) or target.file.type != FILE_TYPE_DIRECTORY:
                return [entry]
            if not target.links:
                raise
            top, files = target, self._files_in(target.path, recursive, options)
        if not follows:
            return [entry_of(file) | {"name": _moved(file.path, top.path, path)} for file in files]
        return self._entries(path, top, files, recursive, options)

    def _entries(self, path: str, top: Found, files: Files, recursive: bool, options: Options) -> Entries:
        """Describes the `files` of the directory `top` under its name `path`."""
        entries = []
        for file in files:
            name, found = _moved(file.path, top.path, path), Found(file, top.links)
            entry, target = self._describe(name, found, options)
            entries.append(entry)
            if isinstance(target, Exception):
                warnings.warn(f"{name} cannot be read: {target}", RuntimeWarning, stacklevel=2)
            elif file.type != FILE_TYPE_SYMLINK or target.file.type != FILE_TYPE_DIRECTORY:
                continue
            elif any(PurePosixPath(each).is_relative_to(target.path) for each in (*top.links, found.path)):
                # fsspec's `walk` enters each entry that has the type of a directory.
                entry["type"] = "link"
                warnings.warn(f"{name} is a link to a directory above it, and is not entered.", RuntimeWarning, 2)
            elif recursive:
                try:
                    below = self._files_in(target.path, True, options)
                except MISSING as error:
                    raise LinkError(name, "has lost its target") from error
                entries += self._entries(name, target, below, True, options)
        return entries

    def _describe(self, name: str, found: Found, options: Options) -> tuple[Entry, Found | Exception]:
        """The entry, and what it leads to or why that is not known.

        A link that cannot be followed counts as a file, whose opening fails. pyarrow would pass over any other type.
        """
        entry = entry_of(found.file) | {"name": name}
        if found.links:
            # A number would be taken for a revision of the name.
            entry["version_id"] = None
        if found.file.type != FILE_TYPE_SYMLINK:
            return entry, found
        link = {"name": name, "islink": True, "destination": entry["destination"], "version_id": None}
        try:
            target = self._follow(found, options)
        except (LinkError, PermissionError) as error:
            return entry | link | {"type": "file"}, error
        return entry_of(target.file) | link, target

    def _follow(self, found: Found, options: Options) -> Found:
        if found.file.type != FILE_TYPE_SYMLINK:
            return found
        link, links = found.path, (*found.links, found.path)
        if len(links) > _LINKS_MAX:
            raise LinkError(link, "leads in a circle")
        text = os.fsdecode(found.file.link_target)
        path, rest = ("", self._within_volume(link, text)) if text.startswith("/") else (posixpath.dirname(link), text)
        try:
            is_plain = True
            for name in (each for each in rest.split("/") if each not in ("", ".")):
                if name != "..":
                    path, is_plain = posixpath.join(path, name), False
                    continue
                if not is_plain:
                    above = self._follow(self.locate(path, options, links), options)
                    path, links, is_plain = above.path, above.links, True
                if not path:
                    raise LinkError(link, f"leads out of the volume, to {text!r}")
                path = posixpath.dirname(path)
            return self._follow(self.locate(path, options, links), options)
        except (LinkError, PermissionError):
            raise
        except (*_ERRORS, UnicodeError) as error:
            is_lasting = getattr(error, "reason", None) in ("PATH_INVALID", "ARGUMENT_INVALID")
            if not is_lasting and not isinstance(error, OSError | UnicodeError):
                raise
            raise LinkError(link, f"leads to {text!r}, which cannot be read ({error})") from error

    def _within_volume(self, link: str, target: str) -> str:
        """The rest of an absolute target, if this host has the volume at its start. DVC writes such links."""
        for root in reversed(PurePosixPath(target).parents):
            try:
                # New file systems give out the same inodes, so the link itself must be there, too.
                is_root = os.lstat(root / ".safefile").st_ino == self._store_inode
                if is_root and (self._past or os.readlink(root / link) == target):
                    return str(PurePosixPath(target).relative_to(root))
            except (*MISSING, PermissionError):
                continue
        raise LinkError(link, f"leads to {target!r}, which on this host is no path of the volume")

    @cached_property
    def _store_inode(self) -> int:
        return self._client.call(AdminServiceStub(self._client.channel).GetVersion, GetVersionRequest()).store_inode

    def _files_in(self, path: str, recursive: bool, options: Options) -> Files:
        if self._past:
            return self._past.list(path, recursive, options)
        return [*self._client.list(path, recursive=recursive, on_left_out=warn_of, **options)]

    def _may_come_from_link(self, error: Exception) -> bool:
        """The history only says that it has nothing below a link."""
        if self._past and isinstance(error, OSError) and not isinstance(error, PermissionError):
            return True
        return bool(getattr(error, "metadata", {}).get("what") == "symlink")


def _moved(path: str, top: str, name: str) -> str:
    """The path below `top`, if `top` is called `name`."""
    return path if top == name else f"{name}/{path.removeprefix(top).lstrip('/')}"
