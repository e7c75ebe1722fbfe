"""A volume as a file system of fsspec."""

from __future__ import annotations

import contextlib
import datetime
import errno
import os
import posixpath
import stat
import warnings
from collections.abc import Callable
from glob import has_magic
from pathlib import Path
from typing import IO, Any, cast

from fsspec.callbacks import DEFAULT_CALLBACK
from fsspec.compression import compr
from fsspec.core import get_compression
from fsspec.implementations.local import LocalFileSystem, make_path_posix

from safefile.draft import Draft
from safefile.files import binary_mode_of, draft_of, refusal, text_of, write_whole
from safefile.fsspec import options as given
from safefile.fsspec.compression import compressing
from safefile.fsspec.entries import MISSING
from safefile.fsspec.links import LinkError
from safefile.fsspec.local_file import local_mode
from safefile.fsspec.parquet_cleanup import spare_local_files
from safefile.fsspec.portable_reader import PortableReader
from safefile.fsspec.reading import ReadingFileSystem
from safefile.fsspec.transaction import SafefileTransaction, lineage_of
from safefile.fsspec.tree_copy import TreeCopy
from safefile.fsspec.write_cache import gives_up_half_written
from safefile.options import ChangeOptions
from safefile.path import path_of
from safefile.source import PathWithMode, mode_of
from safefile.tree_transaction import TreeTransaction
from safefile.v1.common_pb2 import FILE_TYPE_DIRECTORY, MutationResult

_OF_COPY = ("revision", "overwrite", "target_etag", "target_if_revision")


class SafefileFileSystem(ReadingFileSystem):
    """The files of one volume, as `safefile://reports/a.csv`. Revisions are its versions.

    Only a missing path counts as missing: `exists`, `isdir`, `walk` and their kin raise all other errors.
    """

    protocol = "safefile"
    transaction_type = SafefileTransaction

    def open(
        self,
        path: str,
        mode: str = "rb",
        block_size: int | None = None,
        cache_options: object = None,
        compression: str | None = None,
        **options: Any,
    ) -> Any:
        """Opens a file as `Client.open` does. It takes `version_id` to read, and `etag` or `if_revision` to write."""
        spare_local_files()
        text = tuple(options.pop(name, None) for name in ("encoding", "errors", "newline"))
        binary = binary_mode_of(mode, () if "b" in mode else text)
        file = self._open(self._strip_protocol(path), binary, compression=compression, **given.without_tuning(options))
        return file if "b" in mode else text_of(file, *text)

    def _open(
        self,
        path: str,
        mode: str = "rb",
        *,
        autocommit: bool | None = None,
        compression: str | None = None,
        version_id: int | str | None = None,
        **options: Any,
    ) -> Any:
        # Only the caches call this directly, and only one of them so.
        if options.get("cache_type") == "none":
            raise NotImplementedError("blockcache could mix blocks of two revisions. Use simplecache or filecache.")
        options = given.without_tuning(options)
        path, revision = self._split(path, version_id)
        compression = get_compression(path, compression)
        if mode == "rb":

            def reader_of(path: str) -> PortableReader:
                return PortableReader(self, path, revision, cast(Any, options))

            reader = reader_of(path) if revision else self._links.read(path, given.for_listing(options), reader_of)
            return reader if compression is None else compr[compression](reader, mode="r")
        self._check_changeable(path, revision)
        return self._draft(path, mode, autocommit, compression, cast(ChangeOptions, options))

    def pipe_file(self, path: str, value: bytes, mode: str = "overwrite", **options: Any) -> None:
        with self.open(path, "xb" if given.creates(mode) else "wb", **options) as file:
            file.write(value)

    def put(
        self,
        lpath: Any,
        rpath: Any,
        recursive: bool = False,
        callback: Any = DEFAULT_CALLBACK,
        maxdepth: int | None = None,
        **options: Any,
    ) -> None:
        """Sends what links lead to."""
        if not recursive:
            super().put(lpath, rpath, False, callback, maxdepth, **options)
            return
        local = LocalFileSystem()
        paths = [os.path.abspath(make_path_posix(each)) for each in (lpath if isinstance(lpath, list) else [lpath])]
        named = paths if isinstance(rpath, list) else local.expand_path(paths)
        tree = TreeCopy(named, local_mode, self._widest_mode, lambda path: make_path_posix(os.path.realpath(path)))
        # With maxdepth, fsspec passes no directory to put_file. A glob may have all its matches at the last level.
        with contextlib.suppress(FileNotFoundError):
            for each in local.expand_path(paths, True, maxdepth - 1) if maxdepth and maxdepth > 1 else ():
                if each not in tree.named and os.path.islink(each) and os.path.isdir(each):
                    warnings.warn(f"{each} is a link to a directory, which maxdepth leaves out.", RuntimeWarning, 2)
        super().put(lpath, rpath, True, callback, maxdepth, **options, tree=tree)
        tree.end()

    def put_file(
        self,
        lpath: str,
        rpath: str,
        callback: Any = DEFAULT_CALLBACK,
        mode: str = "overwrite",
        *,
        tree: TreeCopy | None = None,
        **options: Any,
    ) -> None:
        options = given.without_tuning(options) | ({"if_revision": 0} if given.creates(mode) else {})
        if tree is not None:
            source = os.path.abspath(lpath)
            # fsspec enters a link to a directory only if the caller has named it.
            enters = os.path.islink(source) and source not in tree.named
            self._put_entry(source, self._live(rpath), callback, options, tree, enters)
        elif os.path.isdir(lpath):
            self._put_directory(lpath, rpath, options, None)
        elif not gives_up_half_written(rpath):
            self._put_content(lpath, self._live(rpath), callback, options)

    def _put_entry(
        self, source: str, path: str, callback: Any, options: given.Options, tree: TreeCopy, enters: bool
    ) -> None:
        with tree.entry():
            if os.path.islink(source) and not os.path.exists(source):
                raise LinkError(source, f"leads to {os.readlink(source)!r}, which cannot be read")
            if not os.path.isdir(source):
                copied = named = None
                if tree.is_exposed(source, path):
                    # A file that is replaced would keep its own mode, so it needs a named one.
                    there = self._mode_if_any(path)
                    wanted = local_mode(source) if there is None else there
                    if (narrowed := tree.narrowed(source, path, wanted)) != wanted:
                        copied, named = narrowed, None if there is None else narrowed
                self._put_content(source, path, callback, options, copied, named)
                return
            self._put_directory(source, path, options, tree)
            if not enters:
                return
            real = os.path.realpath(source)
            if os.path.islink(source) and any(each.resolve().is_relative_to(real) for each in Path(source).parents):
                warnings.warn(f"{source} is a link to a directory above it, and is not entered.", RuntimeWarning, 2)
                return
            for name in sorted(os.listdir(source)):
                self._put_entry(f"{source}/{name}", posixpath.join(path, name), DEFAULT_CALLBACK, options, tree, True)

    def _put_directory(self, source: str, path: str, options: given.Options, tree: TreeCopy | None) -> None:
        # Windows has no modes.
        mode = os.stat(source).st_mode & (0o777 | stat.S_ISVTX) if os.name == "posix" else None
        self._copy_directory(source, self._live(path), mode, options, tree)

    def _copy_directory(
        self, source: str, path: str, mode: int | None, options: given.Options, tree: TreeCopy | None
    ) -> None:
        """Makes a directory with the mode of its source. One that exists keeps its own."""

        def bits() -> given.Options:
            if mode is None:
                return {}
            # The owner may always write, or the replica could not fill the directory.
            copied = mode & 0o777 | 0o700
            if tree is not None:
                copied = tree.made[path] = tree.narrowed(source, path, copied, is_directory=True)
            return {"mode": copied, "sticky": bool(mode & stat.S_ISVTX), "keep_rights": True}

        self._make_directory(path, True, given.for_directory(options), bits)

    def _put_content(
        self,
        source: str,
        path: str,
        callback: Any,
        options: given.Options,
        copied: int | None = None,
        named: int | None = None,
    ) -> None:
        """A new file gets `copied` in place of the mode of its source. One that exists gets `named`."""
        size_bytes = os.path.getsize(source)
        callback.set_size(size_bytes)
        if self._intrans:
            with open(source, "rb") as content:
                self.transaction.write(path, content, options, mode_of(content) if copied is None else copied, named)
            callback.absolute_update(size_bytes)
        else:
            local = Path(source) if copied is None else PathWithMode(source, copied)
            self._fenced().upload(
                path, local, mode=named, size_bytes=size_bytes, on_progress=callback.absolute_update, **options
            )

    def _mode_if_any(self, path: str) -> int | None:
        try:
            return self._mode_at(path) & 0o777
        except (*MISSING, PermissionError):
            return None

    def _widest_mode(self, path: str) -> int:
        """A directory whose mode is not known counts as open."""
        return self._mode_if_any(path) or 0o777

    def touch(self, path: str, truncate: bool = True, **options: Any) -> None:
        path, now = self._live(path), datetime.datetime.now(datetime.UTC)
        options = given.for_change("touch", options, self._intrans)
        if truncate or not self.exists(path):
            self.pipe_file(path, b"", "overwrite" if truncate else "create", **options)
        elif self._intrans:
            self.transaction.check_untouched(path)
            self.transaction.add(path, lambda steps: steps.attributes(path, update_time=now, **options))
        else:
            self._fenced().set_attributes(path, update_time=now, **options)

    def mkdir(self, path: str, create_parents: bool = True, **options: Any) -> None:
        parent = self._parent(path)
        if not create_parents and not (self._intrans and self.transaction.makes(parent)):
            self.info(parent)
        self.makedirs(path, **options)

    def makedirs(self, path: str, exist_ok: bool = False, mode: int | None = None, **options: Any) -> None:
        # This is the default of os.mkdir and of pathlib, which leaves the mode to the file system.
        self._make_directory(path, exist_ok, options, lambda: {"mode": None if mode == 0o777 else mode})

    def _make_directory(
        self, path: str, exist_ok: bool, options: given.Options, bits: Callable[[], given.Options]
    ) -> None:
        """`bits` gives the options about the mode. It is called only if the directory is missing."""
        options = given.for_change("mkdir", options, self._intrans)
        # fsspec makes the parent of each file that it writes. Looking first needs neither a lock nor a right there.
        path = self._live(path)
        found = None if self._intrans and self.transaction.removes(path) else self._type_of(path)
        if found == "directory" and exist_ok:
            return
        if found is not None:
            raise refusal(path, "ALREADY_EXISTS", "exists already")
        options |= bits()
        if self._intrans:
            self.transaction.add(path, lambda steps: steps.make_directory(path, **options), "directory")
        else:
            self._fenced().make_directory(path, allow_existing=exist_ok, **options)

    def rmdir(self, path: str) -> None:
        path = self._live(path)
        if self.info(path, follow_links=False)["type"] != "directory":
            raise refusal(path, "PATH_INVALID", "is no directory", what="not-a-directory")
        if self._intrans:
            self.transaction.remove(path, recursive=False)
        else:
            # Only a large transaction removes a directory on the condition that it is empty.
            self._fenced().change_tree(TreeTransaction().remove(path))

    def rm_file(self, path: str) -> None:
        self._remove(self._live(path), recursive=False)

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        """A directory goes with all that is in it as one change, unless `maxdepth` is given."""
        if recursive and maxdepth is not None:
            for each in reversed(self.expand_path(path, recursive=True, maxdepth=maxdepth, follow_links=False)):
                (self.rmdir if self._own_type_of(each) == "directory" else self.rm_file)(each)
            return
        removed: set[str] = set()
        for each in self.expand_path(path, follow_links=False):
            if removed.isdisjoint(lineage_of(each)):
                self._remove(self._live(each), recursive)
                removed.add(each)

    def copy(self, path1: Any, path2: Any, recursive: bool = False, *others: Any, **options: Any) -> None:
        """Copies what links lead to."""
        if not recursive:
            super().copy(path1, path2, False, *others, **options)
            return
        if not isinstance(path2, list):
            path1, path2 = self._pinned(path1, path_of(path2), self.isdir)
        tree = TreeCopy(self._named(path1, path2), self._mode_at, self._widest_mode, self._real_path)
        super().copy(path1, path2, True, *others, **options, tree=tree)
        tree.end()

    def cp_file(
        self,
        path1: str,
        path2: str,
        version_id: int | str | None = None,
        *,
        tree: TreeCopy | None = None,
        **options: Any,
    ) -> None:
        """`etag` and `if_revision` are about the target."""
        options = given.for_change("cp", options, self._intrans)
        (source, revision), target = self._split(path1, version_id), self._live(path2)
        copy = given.for_target(options) | {"revision": revision, "overwrite": True}
        if self._intrans and not revision:
            self.transaction.check_untouched(source)
        with tree.entry() if tree else contextlib.nullcontext():
            found = None if revision else self._links.resolve(source, {})
            real = found.path if found else source
            if self._intrans and found:
                self.transaction.check_untouched(real)
            if found and found.file.type == FILE_TYPE_DIRECTORY:
                mode = found.file.mode | (stat.S_ISVTX if found.file.sticky else 0) if real else None
                self._copy_directory(source, target, mode, options, tree)
                return
            narrowed = self._narrowed(source, target, found.file.mode, tree) if found and tree else None
            if self._intrans:
                self.transaction.add(target, lambda steps: steps.copy(real, target, mode=narrowed, **copy))
            elif narrowed is None:
                self._fenced().copy(real, target, **copy)
            else:
                # Only a step of a transaction copies with another mode.
                step = {name: copy.pop(name) for name in _OF_COPY if name in copy}
                self._fenced().change_tree(TreeTransaction().copy(real, target, mode=narrowed, **step), **copy)

    def _narrowed(self, source: str, target: str, mode: int, tree: TreeCopy) -> int | None:
        """The mode to name for the copy of a private file. None if the usual one is right."""
        if not tree.is_exposed(source, target):
            return None
        there = self._mode_if_any(target)
        wanted = mode if there is None else mode & (there | 0o700)
        return narrowed if (narrowed := tree.narrowed(source, target, wanted)) != wanted else None

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **options: Any) -> None:
        """Moves each file or directory atomically, with its history. A directory is never merged into another.

        `etag` and `if_revision` are about the target.
        """
        options = given.for_change("mv", options, self._intrans)
        if maxdepth is not None:
            raise NotImplementedError("a directory moves with all that is in it, so mv takes no maxdepth")
        if isinstance(path1, list) and isinstance(path2, list):
            for source, target in list(zip(path1, path2, strict=True)):
                self._move(self._live(source), self._live(target), given.for_target(options))
            return
        target = self._live(path2)
        is_many = isinstance(path1, list) or has_magic(path_of(path1))
        is_into = is_many or path_of(path2).endswith("/") or self._own_type_of(target) == "directory"
        sources = [self._live(each) for each in self.expand_path(path1, follow_links=False)]
        if sources == [target]:
            return
        targets = [f"{target}/{each.rpartition('/')[2]}".lstrip("/") if is_into else target for each in sources]
        if len(set(targets)) < len(targets):
            raise ValueError(f"several of the files would get the same name in {target}. Nothing was changed.")
        self.mv(sources, targets, **options)

    def _move(self, source: str, target: str, options: given.Options) -> None:
        if source == target:
            return
        if self._intrans:
            self.transaction.move(source, target, options)
        else:
            self._fenced().move(source, target, overwrite=True, **options)

    def _remove(self, path: str, recursive: bool) -> None:
        if not self._intrans:
            self._fenced().remove(path, recursive=recursive)
        elif not recursive and self._own_type_of(path) == "directory":
            raise refusal(path, "PATH_INVALID", "is a directory", what="directory")
        else:
            self.transaction.remove(path, recursive)

    def _draft(
        self, path: str, mode: str, autocommit: bool | None, compression: str | None, options: ChangeOptions
    ) -> Draft:
        if autocommit is False and not self._intrans:
            raise ValueError("to commit a file later, write it inside `with fs.transaction:`")
        if compression is not None and mode not in ("wb", "xb"):
            raise ValueError("a compressed file can only be read, or written anew")
        client = self._fenced()
        transaction = self.transaction if self._intrans and not autocommit else None
        if transaction is not None and mode not in ("wb", "w+b"):
            transaction.check_untouched(path)

        def write(content: IO[bytes], options: ChangeOptions) -> MutationResult | None:
            if transaction is None:
                return write_whole(client, path, content, options)
            transaction.write(path, content, options)
            return None

        own = write if transaction is not None else None
        draft = draft_of(client, path, mode, options, compressing(write, compression) if compression else own)
        if transaction is not None:
            transaction.files.append(draft)
        return draft

    def _live(self, path: str) -> str:
        path, revision = self._split(path)
        self._check_changeable(path, revision)
        return path

    def _check_changeable(self, path: str, revision: int) -> None:
        if revision:
            raise ValueError("a version can only be read")
        if self.past is not None:
            raise OSError(errno.EROFS, "With snapshot or as_of, the file system can only be read", path)
