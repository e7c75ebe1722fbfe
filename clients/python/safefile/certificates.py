"""The TLS credentials of a client, which follow its certificate files."""

from __future__ import annotations

import contextlib
from pathlib import Path

import grpc

from safefile.access import Access


class Certificates:
    """gRPC reads certificates only once for each channel, so new credentials need a new channel."""

    def __init__(self, access: Access) -> None:
        self._access = access
        self._stamps = self._stat()
        self._credentials = access.read() if access.is_encrypted and not access.credentials else access.credentials

    def current(self) -> grpc.ChannelCredentials | None:
        """The same object until the files change. None without TLS."""
        stamps = self._stat()
        if stamps != self._stamps:
            # While the files do not fit together, each call tries again.
            with contextlib.suppress(ValueError):
                self._credentials, self._stamps = self._access.read(), stamps
        return self._credentials

    def _stat(self) -> list[tuple[int, int, int]]:
        """What changes with the content of the files. Empty while one of them is missing."""
        try:
            found = [Path(file).stat() for file in self._access.files]
        except OSError:
            return []
        return [(file.st_ino, file.st_size, file.st_mtime_ns) for file in found]
