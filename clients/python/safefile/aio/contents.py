"""The calls that read and write the whole content of a file."""

from __future__ import annotations

import datetime
import functools
import hashlib
from collections.abc import Awaitable, Callable
from typing import Unpack

from google.protobuf.timestamp_pb2 import Timestamp

from safefile import requests
from safefile.aio.connection import metadata
from safefile.aio.download import Download
from safefile.aio.source import AsyncSource, UploadSource
from safefile.aio.trees import Trees
from safefile.aio.upload import upload
from safefile.cancellation import following
from safefile.content import Data, data_of
from safefile.keywords import checks_keywords
from safefile.options import CallOptions, ChangeOptions, plan_of
from safefile.path import StrPath, path_of
from safefile.settings import WHOLE_BYTES_MAX
from safefile.source import mode_of
from safefile.upload_state import UploadState
from safefile.v1.common_pb2 import FileInfo, MutationResult, Revision
from safefile.v1.file_ops_service_pb2 import (
    ReadFileRequest,
)
from safefile.v1.recovery_service_pb2 import (
    ReadRevisionRequest,
)


@checks_keywords
class Contents(Trees):
    """A part of `Client`."""

    async def read(
        self,
        path: StrPath,
        *,
        offset: int = 0,
        limit: int = 0,
        bytes_max: int = WHOLE_BYTES_MAX,
        **options: Unpack[CallOptions],
    ) -> tuple[bytes, FileInfo]:
        """Reads a small file, or at most `limit` bytes of it, into memory. More than `bytes_max` raises ValueError."""

        def start() -> Awaitable[Download]:
            return self.download(path, offset=offset, limit=limit, **options)

        data, download = await self._whole(start, bytes_max, options)
        return data, download.file

    async def download(
        self, path: StrPath, *, offset: int = 0, limit: int = 0, **options: Unpack[CallOptions]
    ) -> Download:
        """Opens a file of any size as a stream. Its content is complete only once it has ended without an error."""
        request = ReadFileRequest(volume=self._volume(options), path=path_of(path), offset=offset, limit=limit)
        download = await self._open(path, lambda: self._files.ReadFile(request, metadata=metadata()), options)
        return self._resumable(download, path, options)

    async def write(
        self,
        path: StrPath,
        data: Data | str,
        *,
        mode: int | None = None,
        update_time: datetime.datetime | Timestamp | None = None,
        **options: Unpack[ChangeOptions],
    ) -> MutationResult:
        """Creates or replaces a file. Text is written as UTF-8. More than 1 MiB is sent as an upload.

        `update_time` is the file's modification time.
        """
        data = data_of(data)
        if len(data) > requests.DATA_BYTES_MAX:
            return await self.upload(path, data, mode=mode, update_time=update_time, **options)
        request = requests.write(self._volume(options), path, data, mode, update_time, options)
        return (await self._connection.change(self._files.WriteFile, request, options)).result

    async def upload(
        self,
        path: StrPath,
        source: UploadSource,
        *,
        mode: int | None = None,
        update_time: datetime.datetime | Timestamp | None = None,
        size_bytes: int | None = None,
        sha256: bytes | None = None,
        upload_id: str | None = None,
        on_progress: Callable[[int], object] | None = None,
        on_resumed: Callable[[int], object] | None = None,
        **options: Unpack[ChangeOptions],
    ) -> MutationResult:
        """Creates or replaces a file of any size, from bytes, a path, a binary file, or a function that opens one.

        No more of the source is read than the server takes. When the connection breaks it goes on from what the server
        holds; of an iterable or a file that cannot seek, it keeps up to 16 MiB for that. With `size_bytes` and
        `sha256` of the whole the server refuses anything else.

        Without `mode`, if the source is a path or a named file, a new file gets its mode.

        `upload_id` is the name under which the service keeps the bytes when the stream breaks: give one to go on with
        an upload of an earlier process. `on_progress` is told how many bytes were sent, `on_resumed` from where the
        upload goes on.
        """
        if isinstance(source, bytes | bytearray | memoryview):
            size_bytes = memoryview(source).nbytes if size_bytes is None else size_bytes
            sha256 = hashlib.sha256(source).digest() if sha256 is None else sha256
        opened = AsyncSource(source, is_steady=True)
        copied = mode_of(source) if mode is None else None
        header = requests.upload_header(
            self._volume(options), path, mode, update_time, size_bytes, sha256, options, copied
        )
        claim = self._connection.own_locks.claim(header)
        state = UploadState(
            header,
            can_repeat=opened.can_repeat,
            upload_id=upload_id,
            retry=self._connection.retry(),
            on_progress=on_progress,
            on_resumed=on_resumed,
        )
        plan = plan_of(self._settings, options, state.request_id, options.get("lock_wait"))
        with claim:
            return await upload(
                self._files.UploadFile,
                opened,
                state,
                cancel=following(plan.cancel, self._connection.closing),
                idle_timeout=self._settings.idle_timeout,
                answer_timeout=plan.timeout,
            )

    async def read_revision(
        self,
        path: StrPath,
        revision: int,
        *,
        offset: int = 0,
        limit: int = 0,
        bytes_max: int = WHOLE_BYTES_MAX,
        **options: Unpack[CallOptions],
    ) -> tuple[bytes, Revision]:
        """Reads the content of a revision into memory. Revision 0 is the newest."""

        def start() -> Awaitable[Download]:
            return self.download_revision(path, revision, offset=offset, limit=limit, **options)

        data, download = await self._whole(start, bytes_max, options)
        return data, download.revision

    async def download_revision(
        self, path: StrPath, revision: int, *, offset: int = 0, limit: int = 0, **options: Unpack[CallOptions]
    ) -> Download:
        """Opens a revision of any size as a stream, also of a file that is deleted by now. Revision 0 is the newest."""
        request = ReadRevisionRequest(
            volume=self._volume(options), path=path_of(path), revision=revision, offset=offset, limit=limit
        )
        download = await self._open(path, lambda: self._recovery.ReadRevision(request, metadata=metadata()), options)
        return self._resumable(download, path, options)

    def _resumable(self, download: Download, path: StrPath, options: CallOptions) -> Download:
        return download.resuming_by(functools.partial(self._reopen, path, options))

    async def _reopen(self, path: StrPath, options: CallOptions, revision: int, offset: int, limit: int) -> Download:
        if revision == 0:
            return await self.download(path, offset=offset, limit=limit, **options)
        return await self.download_revision(path, revision, offset=offset, limit=limit, **options)
