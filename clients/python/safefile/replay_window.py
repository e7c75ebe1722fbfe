"""What an upload keeps of a source that can be read only once. This module does no input or output."""

from __future__ import annotations

import collections
import time

import grpc

from safefile.errors import SafefileError

REPLAY_BYTES = 16 * 1024 * 1024
# While the window has room, the service is asked once for each so many new bytes.
_PROBE_BYTES = REPLAY_BYTES // 8
# A full window waits so long for a confirmation. The service takes a stream for idle after 30 s.
_FULL_SECONDS_MAX = 10.0
PROBE_SECONDS_MAX = 5.0
PROBE_PAUSE_SECONDS = 0.02


class ReplayWindow:
    """The chunks from `start` on, which the service has not confirmed as durable.

    Where the service confirms nothing, a full window forgets its oldest chunks. The upload then goes on, and can still
    resume if the service turns out to hold those.
    """

    def __init__(self) -> None:
        self.chunks: collections.deque[bytes] = collections.deque()
        self.start = self._end = self._probed_end = 0
        self.source_failed = False
        """A generator that has raised looks as if it had ended, so no further attempt may read it."""
        self.begin(may_probe=False)

    def begin(self, *, may_probe: bool) -> None:
        """Begins an attempt, perhaps at another replica."""
        self._may_probe = may_probe
        self._full_since: float | None = None
        self.was_confirmed = False

    @property
    def is_full(self) -> bool:
        return self._end - self.start >= REPLAY_BYTES

    @property
    def needs_probe(self) -> bool:
        is_due = self._end - self.start > REPLAY_BYTES // 2 and self._end - self._probed_end >= _PROBE_BYTES
        return self._may_probe and (is_due or self.is_full)

    def add(self, chunk: bytes) -> None:
        self._forget(self._end + len(chunk) - REPLAY_BYTES if self.is_full else 0)
        self.chunks.append(chunk)
        self._end += len(chunk)

    def probed(self, answer: SafefileError | None) -> None:
        """Takes the error with which the service answers a probe. None means that the request id is committed."""
        self._probed_end = self._end
        durable = answer.metadata.get("upload_durable_offset", "") if answer else ""
        if durable.isdecimal():
            before = self.start
            self._forget(int(durable))
            self.was_confirmed |= self.start > before
        elif answer is None or answer.code not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
            self._may_probe = False
        self._full_since = (self._full_since or time.monotonic()) if self.is_full else None
        if self._full_since is not None and time.monotonic() - self._full_since > _FULL_SECONDS_MAX:
            self._may_probe = False

    def _forget(self, offset: int) -> None:
        while self.chunks and self.start + len(self.chunks[0]) <= offset:
            self.start += len(self.chunks.popleft())
