"""The half of the file system that changes nothing."""

from __future__ import annotations

import contextlib
import datetime
import os
import posixpath
import re
import stat
import warnings
from collections.abc import Callable, Container, Sequence
from glob import has_magic
from typing import Any, cast

from fsspec.callbacks import DEFAULT_CALLBACK
from fsspec.implementations.local import make_path_posix, trailing_sep
from fsspec.utils import isfilelike

from safefile.client import Client
from safefile.errors import SafefileError
from safefile.files import refusal
from safefile.fsspec import options as given
from safefile.fsspec.entries import MISSING, Entry, entry_of, raise_unless_missing, type_behind, version_of
from safefile.fsspec.fencing import FencedFileSystem
from safefile.fsspec.links import Links
from safefile.fsspec.local_file import local_mode, remove_link, replacing
from safefile.fsspec.parquet_cleanup import spare_local_files
from safefile.fsspec.past_tree import PastTree, point_from
from safefile.fsspec.tree_copy import TreeCopy
from safefile.path import path_of

_VERSIONED = re.compile(r"(.+)\?version_id=([0-9]+)", re.DOTALL)


class ReadingFileSystem(FencedFileSystem):
    """Describes, lists and fetches the files of a volume, as they are or as they were."""

    def __init__(
        self,
        address: str | Sequence[str] | None = None,
        *,
        profile: str | None = None,
        version_aware: bool = False,
        snapshot: str | None = None,
        as_of: datetime.datetime | str | None = None,
        **options: Any,
    ) -> None:
        """`options` are those of `Client`. Without `address`, it is `Client.from_environment(profile)`.

        With `version_aware`, a path that ends in `?version_id=3` names that revision. With the name of a `snapshot`, or
        a time with its zone as `as_of`, the file system is the volume as it was, and can only be read.
        """
        super().__init__()
        if address is not None and profile is not None:
            raise ValueError("give an address or a profile, not both")
        point = point_from(snapshot, as_of)
        options = given.for_client(options)
        spare_local_files()
        self.version_aware = version_aware
        self.client = Client.from_environment(profile, **options) if address is None else Client(address, **options)
        """For all other calls, such as `update` and `locks.hold`."""
        self._own_locks.adopts = True
        self.past = None if point is None else PastTree(self.client, point)
        self._links = Links(self.client, self.past)

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(each) for each in path]
        return super()._strip_protocol(path_of(path)).lstrip("/")

    def info(self, path: str, version_id: int | str | None = None, **options: Any) -> Entry:
        """A link has the type and size of its target. With `follow_links=False`, as in a listing, it is a "link"."""
        path, revision = self._split(path, version_id)
        if not revision and not options.get("follow_links", True):
            return entry_of(self._links.locate(path, given.for_listing(options)).file) | {"name": path}
        if not revision:
            return self._links.info(path, given.for_listing(options))
        found = self.client.get_revision(path, revision, **given.for_listing(options))
        if not found.etag:
            raise refusal(path, "BACKUP_VERSION", f"was no file at revision {revision}")
        return version_of(found)

    def versions(self, path: str) -> list[Entry]:
        """The revisions at which the path was a file or a link, newest first. Each has its `version_id`."""
        return [version_of(each) for each in self.client.revisions(self._strip_protocol(path)) if each.etag]

    def exists(self, path: str, **options: Any) -> bool:
        return self._type_of(path, **options) is not None

    def isdir(self, path: str) -> bool:
        return self._type_of(path) == "directory"

    def isfile(self, path: str) -> bool:
        return self._type_of(path) == "file"

    def modified(self, path: str) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.info(path)["mtime"], datetime.UTC)

    def ls(self, path: str, detail: bool = True, **options: Any) -> list[Any]:
        entries = self._list(path, False, options)
        return entries if detail else [entry["name"] for entry in entries]

    def walk(
        self, path: str, maxdepth: int | None = None, topdown: bool = True, on_error: Any = None, **options: Any
    ) -> Any:
        return super().walk(path, maxdepth, topdown, on_error or raise_unless_missing, **options)

    def find(
        self, path: str, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **options: Any
    ) -> Any:
        if maxdepth is not None:
            return super().find(path, maxdepth, withdirs, detail, **options)
        path, found = self._strip_protocol(path), {}
        with contextlib.suppress(*MISSING):
            entries = self._list(path, True, options)
            if withdirs and path and not self._is_versioned(path):
                entries.append(self.info(path, follow_links=options.get("follow_links", True)))
            found = {entry["name"]: entry for entry in entries if withdirs or entry["type"] != "directory"}
        return {name: found[name] for name in sorted(found)} if detail else sorted(found)

    def glob(self, path: str, maxdepth: int | None = None, **options: Any) -> Any:
        if not self._is_versioned(path):
            return super().glob(path, maxdepth, **options)
        return self.find(path, detail=options.get("detail", False))

    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **options: Any) -> bytes:
        with self.open(path, "rb", **options) as file:
            start, end, _ = slice(start, end).indices(file.size)
            file.seek(start)
            return cast(bytes, file.read(max(0, end - start)))

    def get(self, rpath: Any, lpath: Any, recursive: bool = False, *others: Any, **options: Any) -> None:
        """Copies what links lead to. Of a tree or a glob, it skips each special file with a warning."""
        if not recursive and not (isinstance(rpath, str) and has_magic(rpath) and not self._is_versioned(rpath)):
            super().get(rpath, lpath, recursive, *others, **options)
            return
        # Only these are followed if they are links. Any other may come from an earlier copy, and lead anywhere.
        kept = {os.path.abspath(each) for each in (lpath if isinstance(lpath, list) else [lpath])}
        if recursive and not isinstance(lpath, list):
            rpath, lpath = self._pinned(rpath, make_path_posix(lpath), os.path.isdir)
            if os.path.abspath(lpath) not in kept:
                remove_link(lpath)
        tree = TreeCopy(self._named(rpath, lpath) if recursive else (), self._mode_at, local_mode, self._real_path)
        super().get(rpath, lpath, recursive, *others, **options, tree=tree, kept=kept)
        tree.end()

    def get_file(
        self,
        rpath: str,
        lpath: Any = None,
        callback: Any = DEFAULT_CALLBACK,
        outfile: Any = None,
        *,
        tree: TreeCopy | None = None,
        kept: Container[str] = (),
        **options: Any,
    ) -> None:
        """The local file is replaced only when all of the content has arrived."""
        outfile = lpath if outfile is None and isfilelike(lpath) else outfile
        kind = self._type_of(rpath, **options) if outfile is None else "file"
        if tree and kind == "other":
            warnings.warn(f"{rpath} is a special file, and was skipped.", RuntimeWarning, stacklevel=2)
            return
        with tree.entry() if tree else contextlib.nullcontext(), contextlib.ExitStack() as opened:
            source = None if kind == "directory" else opened.enter_context(self.open(rpath, "rb", **options))
            if tree and os.path.abspath(lpath) not in kept:
                remove_link(lpath)
            if source is None:
                if not os.path.isdir(lpath):
                    mode = self._mode_at(rpath, options) | 0o700
                    mode = tree.narrowed(rpath, lpath, mode, is_directory=True) if tree else mode
                    os.makedirs(lpath, mode, exist_ok=True)
                return
            if outfile is None:
                mode = self._mode_at(rpath, options) & 0o777 | 0o600
                wanted = local_mode(lpath) if os.path.exists(lpath) else mode
                lost = wanted ^ tree.narrowed(rpath, lpath, wanted) if tree else 0
                outfile = opened.enter_context(replacing(lpath, mode, lost))
            callback.set_size(getattr(source, "size", None))
            while data := source.read(self.blocksize):
                outfile.write(data)
                callback.relative_update(len(data))

    def _pinned(self, source: Any, target: str, is_directory: Callable[[str], bool]) -> tuple[Any, str]:
        """The arguments that copy a directory from where its links lead now, so that a deploy mixes no two releases."""
        if isinstance(source, list) or has_magic(path := self._strip_protocol(source)) or not self.isdir(path):
            return source, target
        real = self._links.resolve(path, {}).path
        if real in (path, "") or has_magic(real):
            return source, target
        is_into = not trailing_sep(path_of(source)) and (trailing_sep(target) or is_directory(target))
        return f"{real}/", posixpath.join(target, posixpath.basename(path)) if is_into else target

    def _named(self, source: Any, target: Any) -> list[str]:
        """The sources of a copy that the caller gave, or that a glob matches."""
        return cast(list[str], self._strip_protocol(source) if isinstance(target, list) else self.expand_path(source))

    def _real_path(self, path: str) -> str:
        """Where the links in the path lead. A revision has none, and the copy reports a path that it cannot read."""
        with contextlib.suppress(*MISSING, PermissionError):
            if path and not self._is_versioned(path):
                return self._links.resolve(path, {}).path
        return path

    def _mode_at(self, path: str, options: given.Options | None = None) -> int:
        """The mode for a new copy, with the sticky bit of a directory. The root of the volume shows no mode."""
        entry = self.info(path, **options or {}) if self._strip_protocol(path) else {"mode": 0o777}
        return int(entry.get("mode", 0)) | (stat.S_ISVTX if entry.get("sticky") else 0)

    def _list(self, path: str, recursive: bool, options: given.Options) -> list[Entry]:
        """The entries of a directory. Anything else is its own only entry."""
        path = self._strip_protocol(path)
        if self._is_versioned(path):
            return [self.info(path) | {"name": path}]
        return self._links.list(path, recursive, given.for_listing(options), options.get("follow_links", True))

    def _own_type_of(self, path: str) -> str | None:
        """The type for a change, which acts on a link itself."""
        return self._type_of(path, follow_links=False)

    def _type_of(self, path: str, **options: Any) -> str | None:
        try:
            return cast(str, self.info(path, **options)["type"])
        except (OSError, SafefileError) as error:
            return type_behind(error)

    def _is_versioned(self, path: str) -> bool:
        return self.version_aware and _VERSIONED.fullmatch(self._strip_protocol(path)) is not None

    def _split(self, path: str, version_id: int | str | None = None) -> tuple[str, int]:
        """The path and the revision that it names. 0 is the live file."""
        path = self._strip_protocol(path)
        if self.version_aware and (found := _VERSIONED.fullmatch(path)):
            if version_id is not None and int(version_id) != int(found[2]):
                raise ValueError(f"{path} names another version than version_id={version_id}")
            path, version_id = found[1], found[2]
        if version_id is not None and int(version_id) < 1:
            raise ValueError("a version_id is the number of a revision, from 1 on")
        return path, int(version_id or 0)
