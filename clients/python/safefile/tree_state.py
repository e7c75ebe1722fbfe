"""The messages of a large transaction. This module does no input or output."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator
from typing import Any, Generic, Protocol, TypeVar

import grpc

from safefile.content import CHUNK_BYTES, Chunker, Data
from safefile.errors import Details, Outcome, SafefileError, cancelled, failed_change
from safefile.options import TreeOptions, mutation_options
from safefile.retry import Retry
from safefile.tree_transaction import TREE_PATHS_MAX, TreeTransaction
from safefile.v1.common_pb2 import ContentChunk
from safefile.v1.tree_service_pb2 import (
    ChangeTreeRequest,
    ChangeTreeResponse,
    TreeCommit,
    TreeHeader,
    TreeOperation,
    TreeOperations,
    TreeResult,
)

SILENT = "The server was silent for too long during the transaction."
ENDED = "The server ended the transaction without a result."


class _Source(Protocol):
    can_repeat: bool
    can_seek: bool


S = TypeVar("S", bound=_Source)


class Content(Generic[S]):
    """The content of one write."""

    def __init__(self, operation: TreeOperation, source: S) -> None:
        if not source.can_repeat:
            raise ValueError(
                f"the content of {operation.path!r} cannot be read again: give bytes, a path or a function"
            )
        self.source = source
        self.path = operation.path
        self.write = operation.write
        self._digest: Any = None

    def measure(self, piece: Data) -> None:
        self._digest = self._digest or hashlib.sha256()
        self._digest.update(piece)
        self.write.size_bytes += memoryview(piece).nbytes

    def end_measuring(self) -> None:
        self.write.sha256, self._digest = (self._digest or hashlib.sha256()).digest(), None


class TreeState(Generic[S]):
    """A large transaction over all its attempts."""

    def __init__(
        self,
        volume: str,
        transaction: TreeTransaction,
        options: TreeOptions,
        source_of: Callable[[Any], S],
        retry: Retry,
    ) -> None:
        steps = transaction.steps
        self.header = TreeHeader(
            volume=volume,
            options=mutation_options(options),
            operation_count=len(steps),
        )
        self._options = options
        self._retry = retry
        self._request_id = self.header.options.request_id
        self._operations: list[TreeOperation] = []
        self._contents: list[Content[S]] = []
        # The server refuses too many by their number alone, so their contents need not be read.
        for operation, content, sources in steps if len(steps) <= TREE_PATHS_MAX else ():
            # A copy, because the caller may send the transaction again when a content has changed.
            self._operations.append(TreeOperation())
            self._operations[-1].CopyFrom(operation)
            if operation.HasField("write"):
                source = sources.setdefault(source_of, source_of(content))
                self._contents.append(Content(self._operations[-1], source))
        self._held_bytes_max = 0
        self.begin()

    def begin(self) -> None:
        """Begins an attempt."""
        self.is_ready = False
        """Whether the server waits for the contents."""
        self.result: TreeResult | None = None
        self._chunker = Chunker()
        self._sent_bytes = self._total_bytes = self._skip_bytes = self._left_bytes = 0
        # Only the last message asks the server to commit.
        self._unanswered: Outcome = "NOT_COMMITTED"

    def unmeasured(self) -> list[Content[S]]:
        return [content for content in self._contents if not content.write.sha256]

    def opening(self) -> Iterator[ChangeTreeRequest]:
        """The header and the operations, in messages well below 1 MiB."""
        yield ChangeTreeRequest(header=self.header)
        first = size_bytes = 0
        for end, operation in enumerate(self._operations, 1):
            size_bytes += operation.ByteSize()
            if size_bytes >= CHUNK_BYTES or end == len(self._operations):
                yield ChangeTreeRequest(operations=TreeOperations(operations=self._operations[first:end]))
                first, size_bytes = end, 0

    def hear(self, answer: ChangeTreeResponse) -> None:
        on_stage = self._options.get("on_stage")
        if answer.HasField("result"):
            self.result = answer.result
        elif answer.HasField("ready"):
            self.is_ready, self._sent_bytes = True, answer.ready.offset
            if self._sent_bytes > self._held_bytes_max:
                self._held_bytes_max = self._sent_bytes
                self._retry.reset()
        elif answer.HasField("progress") and on_stage is not None:
            on_stage(answer.progress)

    def lacking(self) -> Iterator[tuple[Content[S], int]]:
        """The contents that the server lacks, each with the offset to read it from. Give each piece to `chunks`."""
        self._total_bytes, skip = sum(content.write.size_bytes for content in self._contents), self._sent_bytes
        for content in self._contents:
            if skip >= content.write.size_bytes:
                skip -= content.write.size_bytes
                continue
            start = skip if content.source.can_seek else 0
            self._skip_bytes, self._left_bytes, skip = skip - start, content.write.size_bytes - start, 0
            yield content, start
            if self._left_bytes != 0:
                raise self._resized(content)

    def chunks(self, content: Content[S], piece: Data) -> Iterator[ChangeTreeRequest]:
        view = memoryview(piece).cast("B")
        self._left_bytes -= len(view)
        if self._left_bytes < 0:
            raise self._resized(content)
        view, self._skip_bytes = view[self._skip_bytes :], max(0, self._skip_bytes - len(view))
        return self._messages_of(self._chunker.feed(view))

    def closing(self) -> Iterator[ChangeTreeRequest]:
        """The last chunk, and the message that asks for the commit."""
        yield from self._messages_of(self._chunker.rest())
        self._unanswered = "UNKNOWN"
        yield ChangeTreeRequest(commit=TreeCommit())

    def pause_after(self, failure: Exception) -> float:
        """Returns how many seconds to wait before the next attempt. Raises the error to report when there is none."""
        # A content could not be read again. The earlier attempt may have committed, so its outcome stays open.
        if not isinstance(failure, SafefileError) and self._retry.unsettled is not None:
            raise self._retry.unsettled from failure
        pause = self._retry.pause_after(failure)
        self.begin()
        return pause

    def check_cancel(self) -> None:
        cancel = self._options.get("cancel")
        if cancel is not None and cancel.cancelled:
            raise self.cancelled()

    def cancelled(self) -> SafefileError:
        return cancelled(self._request_id, "UNKNOWN" if self._retry.unsettled else self._unanswered)

    def failed(self, error: grpc.RpcError) -> SafefileError:
        return failed_change(SafefileError.from_call(error), self._request_id, self._unanswered)

    def broken(self, message: str) -> SafefileError:
        details = Details(outcome=self._unanswered, metadata={"request_id": self._request_id})
        return SafefileError(grpc.StatusCode.UNAVAILABLE, message, details)

    def _messages_of(self, chunks: Iterator[bytes]) -> Iterator[ChangeTreeRequest]:
        on_sent = self._options.get("on_sent")
        for data in chunks:
            yield ChangeTreeRequest(chunk=ContentChunk(data=data, offset=self._sent_bytes))
            self._sent_bytes += len(data)
            if on_sent is not None:
                on_sent(self._sent_bytes, self._total_bytes)

    def _resized(self, content: Content[S]) -> SafefileError:
        message = (
            f"The content of {content.path!r} no longer has {content.write.size_bytes} bytes. Nothing was changed."
        )
        details = Details(outcome="NOT_COMMITTED", metadata={"path": content.path, "request_id": self._request_id})
        return SafefileError(grpc.StatusCode.INVALID_ARGUMENT, message, details)
