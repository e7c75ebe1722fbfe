"""An upload with all its attempts: what to send, and where to resume. This module only decides; the clients do the
sending.
"""

from __future__ import annotations

import time
from collections.abc import Callable

import grpc

from safefile.attempt import COPY_BYTES_PER_SECOND, Attempt
from safefile.content import OFFSET_MAX, SentContent, crc32c
from safefile.errors import SafefileError, cancelled, was_never_sent
from safefile.options import new_id
from safefile.replay_window import REPLAY_BYTES, ReplayWindow
from safefile.retry import Retry
from safefile.v1.common_pb2 import ContentChunk, MutationResult
from safefile.v1.file_ops_service_pb2 import UploadFileRequest, UploadFileResponse, UploadHeader

# How often the service may name another offset without holding more bytes than before.
_OFFSETS_WITHOUT_PROGRESS_MAX = 3
# A stream that has taken chunks for so long was working.
_PROGRESS_SECONDS = 1.0
# A replica that ends an attempt sooner may have refused it.
_WORKED_SECONDS = 5.0


class UploadState:
    """What is known of an upload between its attempts."""

    def __init__(
        self,
        header: UploadHeader,
        *,
        can_repeat: bool,
        upload_id: str | None,
        retry: Retry,
        on_progress: Callable[[int], object] | None,
        on_resumed: Callable[[int], object] | None,
    ) -> None:
        """`can_repeat`: the source can be read again."""
        self.window = None if can_repeat else ReplayWindow()
        self._header = UploadHeader()
        self._header.CopyFrom(header)
        self._header.upload_id = upload_id or new_id()
        # With replay_bytes the service keeps a broken upload for minutes only. A caller with an id may come back later.
        if not can_repeat and not upload_id:
            self._header.replay_bytes = REPLAY_BYTES
        self._retry = retry
        self._on_progress = on_progress
        self._on_resumed = on_resumed
        self._content = SentContent(is_declared=len(header.sha256) > 0)
        self._held_bytes = 0
        self._fruitless = 0
        # How much an earlier process has uploaded is not known. A first chunk behind it makes the service answer with
        # its offset.
        self._offset = self._end if upload_id and can_repeat else 0

    @property
    def request_id(self) -> str:
        return self._header.options.request_id

    @property
    def unsettled(self) -> SafefileError | None:
        """The last failure of an attempt that may have committed. None when there was none."""
        return self._retry.unsettled

    @property
    def _end(self) -> int:
        return self._header.size_bytes if self._header.HasField("size_bytes") else OFFSET_MAX

    def attempt(self) -> UploadAttempt:
        if self.window is not None:
            self.window.begin(may_probe=self._header.replay_bytes > 0)
        return UploadAttempt(self._header, self._offset, self._end, self._content, self._on_progress)

    def probe(self) -> UploadAttempt:
        """A stream that only asks how much the service holds."""
        return UploadAttempt(self._header, OFFSET_MAX, OFFSET_MAX, SentContent(is_declared=True), None)

    def pause_after(self, failure: SafefileError, attempt: UploadAttempt) -> float:
        """Returns how many seconds to wait before the next attempt. Raises the error to report when there is none."""
        if attempt.was_drained(failure):
            self._retry.reset()
        if self.window is not None:
            return self._replay_after(failure, attempt, self.window)
        named = _offset_in(failure)
        if named is not None and self._fruitless < _OFFSETS_WITHOUT_PROGRESS_MAX:
            progressed = named > self._held_bytes
            self._fruitless = 0 if progressed else self._fruitless + 1
            # The service holds more than before, so the attempts are counted from one again.
            if progressed:
                self._retry.reset()
            # The most bytes that the service ever held: if it loses bytes and receives them again, that is no progress.
            self._held_bytes = max(self._held_bytes, named)
            self._offset = named
            if named > 0 and self._on_resumed is not None:
                self._on_resumed(named)
            return 0.0
        pause = self._retry.pause_after(attempt.failed(failure))
        # This offset is a guess. If the service holds less than was handed to the connection, it names its own.
        self._offset = attempt.sent_bytes
        return pause

    def _replay_after(self, failure: SafefileError, attempt: UploadAttempt, window: ReplayWindow) -> float:
        if window.source_failed:
            raise self._retry.settle(failure)
        if (named := _offset_in(failure)) is not None and named < self._offset:
            message = (
                f"The upload of {self._header.path} broke, and the service holds only {named} bytes of it. The client "
                f"has kept those from {self._offset} on, and cannot read its source again. Upload it again."
            )
            raise self._retry.settle(attempt.error(grpc.StatusCode.UNAVAILABLE, message, "NOT_COMMITTED")) from failure
        has_worked = window.was_confirmed or (
            attempt.sending_seconds > _PROGRESS_SECONDS and not was_never_sent(failure)
        )
        if has_worked and attempt.sent_bytes > self._held_bytes:
            self._retry.reset()
        self._held_bytes = max(self._held_bytes, attempt.sent_bytes)
        pause = self._retry.pause_after(attempt.failed(failure))
        self._offset = window.start
        if self._offset > 0 and self._on_resumed is not None:
            self._on_resumed(self._offset)
        return pause

    def cancelled_after(self, failure: SafefileError) -> BaseException:
        """The error of an upload that was cancelled while it waited for the next attempt."""
        return self._retry.settle(cancelled(self.request_id, failure.outcome))


class UploadAttempt(Attempt[UploadFileRequest, UploadFileResponse, MutationResult]):
    """The messages of one stream."""

    def __init__(
        self,
        header: UploadHeader,
        start: int,
        end: int,
        content: SentContent,
        on_progress: Callable[[int], object] | None,
    ) -> None:
        self._header = header
        self._start = start
        self._content = content
        self._on_progress = on_progress
        super().__init__(header.options.request_id)
        self._read_bytes = 0
        # The service may hold the whole content, so the source is not read yet.
        self.reads = not (start > 0 and start == end)
        self.began = False
        """Whether the source has been read."""
        self._opened = time.monotonic()
        self.sending_seconds = 0.0
        """How long after its beginning the stream last took a chunk."""
        self.sent_bytes = start
        """How far the source was handed to the connection, or was already held by the service."""
        self.copy_seconds = start / COPY_BYTES_PER_SECOND if start < OFFSET_MAX else 0.0
        """How much longer each wait for the service may take."""

    def storing_seconds(self) -> float:
        return self._read_bytes / COPY_BYTES_PER_SECOND

    def was_drained(self, failure: SafefileError) -> bool:
        """Whether a replica worked on this until it shut down. Its copy of the kept bytes shows no other progress."""
        return failure.reason == "REPLICA_DRAINING" and time.monotonic() - self._opened >= _WORKED_SECONDS

    def header(self) -> UploadFileRequest:
        if not self.reads and self._content.hashed_bytes < self._start:
            self._content.unread = True
        return UploadFileRequest(header=self._header)

    def read_from(self, can_seek: bool) -> int:
        """Returns where to begin reading the source."""
        self.began = True
        # From here on the source is read, even if it turns out to be empty.
        self._content.unread = False
        self._read_bytes = self._start if can_seek and self._content.may_skip(self._start) else 0
        return self._read_bytes

    def chunk(self, data: bytes) -> UploadFileRequest | None:
        """Turns the next bytes of the source into a message. None when the service holds all of them."""
        offset = self._read_bytes
        self._content.add(data, offset)
        self._read_bytes += len(data)
        rest = data[max(0, min(len(data), self._start - offset)) :]
        if not rest:
            self.sent_bytes = max(self.sent_bytes, self._read_bytes)
            return None
        # Filled in place: a chunk given to the constructor would be copied once more.
        message = UploadFileRequest()
        chunk: ContentChunk = message.chunk
        chunk.data, chunk.offset, chunk.crc32c = rest, offset + len(data) - len(rest), crc32c(rest)
        return message

    def sent(self) -> None:
        """Notes that the connection has taken the last message."""
        self.sending_seconds = time.monotonic() - self._opened
        self.sent_bytes = max(self.sent_bytes, self._read_bytes)
        if self._on_progress is not None:
            self._on_progress(self._read_bytes)

    def last(self) -> UploadFileRequest:
        """The empty chunk that ends the upload."""
        self.ended = True
        return UploadFileRequest(chunk=ContentChunk(offset=max(self._start, self._read_bytes)))

    def result_of(self, response: UploadFileResponse) -> MutationResult:
        if not response.HasField("result"):
            raise self.error(grpc.StatusCode.INTERNAL, "The server's answer holds no result.", "UNKNOWN")
        revision = response.result.revision
        # An answer before the end of the requests is that of an earlier attempt: the source was not read to its end.
        if self.ended and revision.sha256 and not self._content.equals(revision.sha256):
            message = (
                f"Revision {revision.revision} of {revision.path} does not hold the bytes that were sent. "
                "Upload it again."
            )
            raise self.error(grpc.StatusCode.DATA_LOSS, message, "COMMITTED")
        return response.result


def _offset_in(failure: SafefileError) -> int | None:
    """The offset up to which the service holds the upload, when the error names one."""
    text = failure.metadata.get("upload_offset", "")
    named = failure.code is grpc.StatusCode.INVALID_ARGUMENT and text.isascii() and text.isdigit() and len(text) <= 16
    return int(text) if named else None
