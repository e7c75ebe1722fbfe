"""A watch that yields only changes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from types import TracebackType
from typing import Self

import grpc

from safefile.aio.follow import Watch
from safefile.errors import Details, SafefileError
from safefile.v1.file_ops_service_pb2 import FileChange, WatchFilesResponse

_GAP = (
    "Changes may be missing, because the watch was too far behind, or the index was rebuilt. "
    "List the files again, then watch from the resume_token in this error's metadata."
)


class Changes(AsyncIterator[FileChange]):
    """Yields each change at least once, in order for each path, and resumes after a broken connection.

    It reports all that is committed after its `async with` block has begun. Without a block, it begins when the first
    change is asked for.
    """

    def __init__(self, events: Watch[WatchFilesResponse], resume_token: str) -> None:
        self._events = events
        self._next: WatchFilesResponse | None = None
        self.resume_token = resume_token
        """Give this to a later call of `changes` to continue after the last change that was yielded."""

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> FileChange:
        while True:
            event = await anext(self._events) if self._next is None else self._next
            if event.HasField("gap"):
                await self.aclose()
                # The gap stays, so that asking again does not look like an orderly end.
                self._next = event
                details = Details(reason="WATCH_GAP", metadata={"resume_token": event.resume_token})
                raise SafefileError(grpc.StatusCode.DATA_LOSS, _GAP, details)
            self._next, self.resume_token = None, event.resume_token
            if event.HasField("change"):
                return event.change

    async def aclose(self) -> None:
        self._next = None
        await self._events.aclose()

    async def __aenter__(self) -> Self:
        # The first message comes at once, and shows that the service watches.
        self._next = self._next or await anext(self._events, None)
        if self._next is not None and self._next.HasField("heartbeat"):
            self.resume_token = self._next.resume_token
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None
    ) -> None:
        await self.aclose()
