"""The local file that a download replaces, or that an upload sends."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import secrets
import stat
import sys
from collections.abc import Iterator
from typing import IO

from safefile.path import StrPath

# To replace the file behind a descriptor would cut off the program that holds it.
_DESCRIPTOR = re.compile(r"/dev/std(out|err)|/(dev|proc/[^/]+)/fd/\d+")
_ACL = "system.posix_acl_access"


@contextlib.contextmanager
def replacing(path: StrPath, new_mode: int = 0o666, lost: int = 0) -> Iterator[IO[bytes]]:
    """The file gets all that the block writes, or stays as it is. It keeps its rights, and a link to it stays a link.

    A new one gets `new_mode`, less the umask of the process. Neither gets the bits `lost`. A pipe or a device is
    written to directly.
    """
    try:
        before = os.stat(path)
    except FileNotFoundError:
        before = None
    if before and (not stat.S_ISREG(before.st_mode) or _DESCRIPTOR.fullmatch(os.path.abspath(path))):
        with open(path, "wb") as stream:
            yield stream
        return
    # A rename would not ask.
    if before and not os.access(path, os.W_OK):
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), os.fspath(path))
    target = os.path.realpath(path)
    os.makedirs(os.path.dirname(target), exist_ok=True)
    staged = _staged_beside(target)
    mode = 0o600 if before else new_mode & ~lost
    try:
        with open(staged, "xb", opener=lambda name, flags: os.open(name, flags, mode)) as file:
            yield file
            file.flush()
            if before:
                _take_rights(staged, target, before, lost)
                # Otherwise a power cut could leave neither the old content nor the new one.
                os.fsync(file.fileno())
        os.replace(staged, target)
    except BaseException:
        with contextlib.suppress(FileNotFoundError):
            os.remove(staged)
        raise


def _take_rights(staged: str, target: str, before: os.stat_result, lost: int) -> None:
    # Only root may give a file away, and some file systems have neither owners nor modes.
    for owner in ((-1, before.st_gid), (before.st_uid, -1)) if hasattr(os, "chown") else ():
        with contextlib.suppress(OSError):
            os.chown(staged, *owner)
    mode = before.st_mode & 0o777 & ~lost
    if os.stat(staged).st_gid != before.st_gid:
        # Another group gets only what all others had.
        mode &= ~0o070 | (mode & 0o007) << 3
    if not _take_acl(staged, target, is_narrowed=lost != 0):
        mode &= 0o700
    with contextlib.suppress(PermissionError):
        os.chmod(staged, mode)


def _take_acl(staged: str, target: str, *, is_narrowed: bool) -> bool:
    """Gives `staged` the ACL of `target`, or none if that has none. False if that has failed, or would open it."""
    if sys.platform != "linux":
        return True
    try:
        try:
            acl = os.getxattr(target, _ACL)
        except OSError as error:
            if error.errno != errno.ENODATA:
                raise
            os.removexattr(staged, _ACL)
        else:
            if is_narrowed:
                return False
            os.setxattr(staged, _ACL, acl)
    except OSError as error:
        return error.errno in (errno.ENODATA, errno.ENOTSUP)
    return True


def _staged_beside(path: str) -> str:
    # Random, because the name of the file may already have the maximum length.
    return os.path.join(os.path.dirname(path), f".safefile-{secrets.token_hex(9)}.part")


def local_mode(path: str) -> int:
    """The permission bits of a local entry. One that is missing counts as open, as does each on Windows."""
    with contextlib.suppress(FileNotFoundError):
        if os.name == "posix":
            return os.stat(path or ".").st_mode & 0o777
    return 0o777


def remove_link(path: str) -> None:
    """Makes way for an entry of a tree. An earlier copy may have made a link there, which could lead anywhere."""
    if os.path.islink(path):
        os.remove(path)
