"""Several files as they were at one moment. This module does no input or output."""

from __future__ import annotations

import dataclasses
import unicodedata
from collections.abc import Mapping
from types import MappingProxyType
from typing import NamedTuple

import grpc

from safefile.content import crc32c
from safefile.errors import Details, SafefileError
from safefile.path import StrPath, path_of
from safefile.v1.common_pb2 import FILE_TYPE_DIRECTORY, FILE_TYPE_FILE, FILE_TYPE_SYMLINK, FileInfo
from safefile.v1.file_ops_service_pb2 import ReadFilesRequest, ReadFilesResponse, StateTrailer


class StateFile(NamedTuple):
    """An entry of a state, in the form that `read` returns."""

    data: bytes
    """Empty for a directory or a link, and with `without_contents`."""
    file: FileInfo


@dataclasses.dataclass(frozen=True)
class State:
    """It has all of a transaction or deploy, or none of it."""

    files: Mapping[str, StateFile]
    """By path. A path that was named is spelled as it was given."""
    missing: tuple[str, ...]
    """The named paths that hold nothing."""
    resume_token: str = dataclasses.field(compare=False)
    """A watch with this token misses no later change."""
    _tree: str | None = dataclasses.field(default="", compare=False, repr=False)
    """The tree that was read, or None for named paths."""

    def text(self, path: StrPath) -> str | None:
        """A content as text; None for a missing file.

        A link, a directory, and a path that the read did not cover raise PATH_INVALID. Bytes that are not UTF-8 raise
        UnicodeDecodeError.
        """
        if (found := self.files.get(name := path_of(path))) is None:
            self._check_missing(name)
            return None
        if found.file.type != FILE_TYPE_FILE or len(found.data) != found.file.size_bytes:
            raise no_content(name, found.file)
        return found.data.decode()

    def _check_missing(self, path: str) -> None:
        """Raises unless the read has shown that nothing is at this path."""
        if path in self.missing:
            return
        if problem := _spelling_problem(path):
            raise _invalid(path, problem)
        if (tree := self._tree) is None:
            raise _invalid(path, "is not among the paths that were read. Name it in the read")
        if tree and not f"{path}/".startswith(f"{tree}/"):
            raise _invalid(
                path, f"is outside the tree {tree} that was read. Give the whole path from the volume's root"
            )
        while path := path.rpartition("/")[0]:
            if (above := self.files.get(path)) is not None and above.file.type == FILE_TYPE_SYMLINK:
                raise no_content(path, above.file)


def _spelling_problem(path: str) -> str | None:
    """Says why the service would never spell a path so."""
    if path.startswith("/"):
        return "is absolute; give it relative to the volume's root"
    if {"", ".", ".."} & set(path.split("/")):
        return "has a component that is empty, . or ..; leave that out"
    if any(unicodedata.category(each) == "Cc" for each in path):
        return "has a control character"
    return None if unicodedata.is_normalized("NFC", path) else "is not in Unicode normal form NFC"


def no_content(path: str, file: FileInfo) -> SafefileError:
    """The error for an entry that must not pass for an empty file or tree."""
    problem = {
        FILE_TYPE_FILE: "was read without its content. Read the state with contents",
        FILE_TYPE_DIRECTORY: "is a directory, and has no text. Name a file in it",
        FILE_TYPE_SYMLINK: f"is a symbolic link to {file.link_target.decode(errors='replace')}, "
        "which the service does not resolve. Use the path of its target",
    }.get(file.type, "is a special file, and has no text")
    return _invalid(path, problem)


def _invalid(path: str, problem: str) -> SafefileError:
    details = Details(reason="PATH_INVALID", metadata={"path": path})
    return SafefileError(grpc.StatusCode.INVALID_ARGUMENT, f"{path} {problem}.", details)


class ReceivedState:
    """Checks and joins the messages of one state."""

    def __init__(self, request: ReadFilesRequest) -> None:
        self._request = request
        self._entries: list[tuple[str, FileInfo | None, list[bytes]]] = []
        self._trailer: StateTrailer | None = None

    def take(self, message: ReadFilesResponse) -> None:
        if self._trailer is not None:
            raise _broken("went on after its end")
        for entry in message.entries:
            if not entry.continued:
                # A copy, because a part of a message keeps all of that in memory.
                file = FileInfo.FromString(entry.file.SerializeToString()) if entry.HasField("file") else None
                self._entries.append((entry.path, file, []))
            if crc32c(data := entry.data) != entry.crc32c or not self._entries:
                raise _broken("was damaged on the way")
            self._entries[-1][2].append(data)
        if message.HasField("trailer"):
            self._trailer = message.trailer

    @property
    def is_whole(self) -> bool:
        return self._trailer is not None

    @property
    def has_begun(self) -> bool:
        return self.is_whole or bool(self._entries)

    def state(self) -> State:
        files: dict[str, StateFile] = {}
        token = self.apply_to(files)
        if self._request.HasField("tree"):
            return _tree_state(self._request.tree, files, token)
        missing = tuple(path for path in dict.fromkeys(self._request.paths) if path not in files)
        return State(MappingProxyType(files), missing, token, None)

    def apply_to(self, files: dict[str, StateFile]) -> str:
        """Changes the files of the state in `changed_since` into those of this one, and returns its token."""
        named = self._request.paths
        if self._trailer is None or (named and len(named) != len(self._entries)):
            raise _broken("was cut short")
        if not self._trailer.delta:
            files.clear()
        for index, (path, file, parts) in enumerate(self._entries):
            if file is None:
                files.pop(path, None)
                continue
            data = b"".join(parts)
            parts.clear()
            if file.type == FILE_TYPE_FILE and not self._request.without_contents and len(data) != file.size_bytes:
                raise _broken(f"came with {len(data)} of the {file.size_bytes} bytes of {path}")
            files[named[index] if named else path] = StateFile(data, file)
        return self._trailer.resume_token


class TreeCopy:
    """The files of a followed tree, to which answers are applied in place."""

    def __init__(self, tree: str, base: State | None) -> None:
        self._tree = tree
        self._files = {} if base is None else dict(base.files)
        self.resume_token = "" if base is None else base.resume_token

    def apply(self, received: ReceivedState) -> None:
        self.resume_token = received.apply_to(self._files)
        root = self._files.get(self._tree) or self._files.get(unicodedata.normalize("NFC", self._tree))
        if root is not None and root.file.type == FILE_TYPE_SYMLINK:
            raise no_content(self._tree, root.file)

    def state(self) -> State:
        return _tree_state(self._tree, self._files, self.resume_token)


def _tree_state(tree: str, files: Mapping[str, StateFile], token: str) -> State:
    return State(MappingProxyType({path: files[path] for path in sorted(files)}), (), token, tree)


def _broken(what: str) -> SafefileError:
    return SafefileError(grpc.StatusCode.DATA_LOSS, f"The state {what}. Read it again.")
