"""A volume as a file system of fsspec."""

from __future__ import annotations

import datetime
import errno
import os
import stat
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
from safefile.fsspec.parquet_cleanup import spare_local_files
from safefile.fsspec.portable_reader import PortableReader
from safefile.fsspec.reading import ReadingFileSystem
from safefile.fsspec.transaction import SafefileTransaction, lineage_of
from safefile.fsspec.write_cache import gives_up_half_written
from safefile.options import ChangeOptions
from safefile.path import path_of
from safefile.source import mode_of
from safefile.tree_transaction import TreeTransaction
from safefile.v1.common_pb2 import MutationResult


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
            reader = PortableReader(self, path, revision, cast(Any, options))
            return reader if compression is None else compr[compression](reader, mode="r")
        self._check_changeable(path, revision)
        return self._draft(path, mode, autocommit, compression, cast(ChangeOptions, options))

    def pipe_file(self, path: str, value: bytes, mode: str = "overwrite", **options: Any) -> None:
        with self.open(path, "xb" if given.creates(mode) else "wb", **options) as file:
            file.write(value)

    def put(self, lpath: Any, rpath: Any, recursive: bool = False, *others: Any, **options: Any) -> None:
        """Within a tree, it copies links as links. It follows a link that the caller names, or that a glob matches."""
        given_paths = [
            os.path.abspath(make_path_posix(each)) for each in (lpath if isinstance(lpath, list) else [lpath])
        ]
        named = set(LocalFileSystem().expand_path(given_paths)) if recursive else None
        super().put(lpath, rpath, recursive, *others, **options, named=named)

    def put_file(
        self,
        lpath: str,
        rpath: str,
        callback: Any = DEFAULT_CALLBACK,
        mode: str = "overwrite",
        *,
        named: set[str] | None = None,
        **options: Any,
    ) -> None:
        options = given.without_tuning(options) | ({"if_revision": 0} if given.creates(mode) else {})
        if named is not None and os.path.islink(lpath) and os.path.abspath(lpath) not in named:
            self._link(self._live(rpath), os.readlink(lpath), options)
            return
        if os.path.isdir(lpath):
            # The owner may always write, or the replica could not fill the directory. Windows has no modes.
            bits = os.stat(lpath).st_mode
            copied = {"mode": bits & 0o777 | 0o700, "sticky": bool(bits & stat.S_ISVTX), "keep_rights": True}
            self._make_directory(rpath, True, given.for_directory(options), copied if os.name == "posix" else {})
            return
        if gives_up_half_written(rpath):
            return
        path, size_bytes = self._live(rpath), os.path.getsize(lpath)
        callback.set_size(size_bytes)
        if self._intrans:
            with open(lpath, "rb") as content:
                self.transaction.write(path, content, options, mode_of(content))
            callback.absolute_update(size_bytes)
        else:
            self._fenced().upload(
                path, Path(lpath), size_bytes=size_bytes, on_progress=callback.absolute_update, **options
            )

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
        self._make_directory(path, exist_ok, options, {"mode": None if mode == 0o777 else mode})

    def _make_directory(self, path: str, exist_ok: bool, options: given.Options, bits: given.Options) -> None:
        options = given.for_change("mkdir", options, self._intrans) | bits
        # fsspec makes the parent of each file that it writes. Looking first needs neither a lock nor a right there.
        path = self._live(path)
        found = None if self._intrans and self.transaction.removes(path) else self._type_of(path)
        if found == "directory" and exist_ok:
            return
        if found is not None:
            raise refusal(path, "ALREADY_EXISTS", "exists already")
        if self._intrans:
            self.transaction.add(path, lambda steps: steps.make_directory(path, **options), "directory")
        else:
            self._fenced().make_directory(path, allow_existing=exist_ok, **options)

    def rmdir(self, path: str) -> None:
        path = self._live(path)
        if self.info(path)["type"] != "directory":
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
            for each in reversed(self.expand_path(path, recursive=True, maxdepth=maxdepth)):
                (self.rmdir if self.isdir(each) else self.rm_file)(each)
            return
        removed: set[str] = set()
        for each in self.expand_path(path):
            if removed.isdisjoint(lineage_of(each)):
                self._remove(self._live(each), recursive)
                removed.add(each)

    def cp_file(self, path1: str, path2: str, version_id: int | str | None = None, **options: Any) -> None:
        """`etag` and `if_revision` are about the target."""
        options = given.for_change("cp", options, self._intrans)
        (source, revision), target = self._split(path1, version_id), self._live(path2)
        copy = given.for_target(options) | {"revision": revision, "overwrite": True}
        if self._intrans and not revision:
            self.transaction.check_untouched(source)
        if not revision and self.info(source)["type"] == "directory":
            self.makedirs(target, exist_ok=True, **given.for_directory(options))
        elif self._intrans:
            self.transaction.add(target, lambda steps: steps.copy(source, target, **copy))
        else:
            self._fenced().copy(source, target, **copy)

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
        is_into = is_many or path_of(path2).endswith("/") or self.isdir(target)
        sources = [self._live(each) for each in self.expand_path(path1)]
        if sources == [target]:
            return
        targets = [f"{target}/{each.rpartition('/')[2]}".lstrip("/") if is_into else target for each in sources]
        if len(set(targets)) < len(targets):
            raise ValueError(f"several of the files would get the same name in {target}. Nothing was changed.")
        self.mv(sources, targets, **options)

    def _link(self, path: str, target: str, options: given.Options) -> None:
        if self._intrans:
            condition = given.for_change("put", options, True)
            self.transaction.add(path, lambda steps: steps.link(path, target, **condition), "write")
        else:
            self._fenced().link(path, target, overwrite=True, **options)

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
        elif not recursive and self.isdir(path):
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
