"""The messages of an import. This module does no input or output."""

from __future__ import annotations

import hashlib

from safefile.attempt import COPY_BYTES_PER_SECOND, Attempt
from safefile.v1.common_pb2 import ContentChunk, ContentTrailer
from safefile.v1.recovery_service_pb2 import ImportHeader, ImportTreeRequest, ImportTreeResponse


class ImportAttempt(Attempt[ImportTreeRequest, ImportTreeResponse, ImportTreeResponse]):
    """The one stream of an import."""

    def __init__(self, header: ImportHeader) -> None:
        super().__init__(header.request_id)
        self._header = header
        self._digest = hashlib.sha256()
        self._size_bytes = 0

    def header(self) -> ImportTreeRequest:
        return ImportTreeRequest(header=self._header)

    def chunk(self, data: bytes) -> ImportTreeRequest:
        chunk = ContentChunk(data=data, offset=self._size_bytes)
        self._digest.update(data)
        self._size_bytes += len(data)
        return ImportTreeRequest(chunk=chunk)

    def last(self) -> ImportTreeRequest:
        # The trailer asks the server to start the job.
        self.ended = True
        return ImportTreeRequest(trailer=ContentTrailer(sha256=self._digest.digest(), size_bytes=self._size_bytes))

    def result_of(self, response: ImportTreeResponse) -> ImportTreeResponse:
        return response

    def storing_seconds(self) -> float:
        return self._size_bytes / COPY_BYTES_PER_SECOND
