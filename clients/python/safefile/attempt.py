"""What uploads and imports have in common. This module does no input or output."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Generic, TypeVar

import grpc

from safefile.errors import Details, Outcome, SafefileError, cancelled, failed_change

Q = TypeVar("Q")
A = TypeVar("A")
R = TypeVar("R")

# A replica copies the kept bytes before it reads on, and stores the whole content before it answers. An attempt allows
# for both at this rate.
COPY_BYTES_PER_SECOND = 1_000_000


class Attempt(ABC, Generic[Q, A, R]):
    """One stream of requests `Q`, whose answer `A` gives the result `R`."""

    def __init__(self, request_id: str) -> None:
        self._request_id = request_id
        self.reads = True
        """Whether the source has to be read."""
        self.ended = False
        """Whether the last message was sent, which asks the server to commit."""

    @abstractmethod
    def header(self) -> Q: ...

    @abstractmethod
    def chunk(self, data: bytes) -> Q | None: ...

    @abstractmethod
    def last(self) -> Q:
        """The message that asks the server to commit. Sets `ended`."""

    @abstractmethod
    def result_of(self, response: A) -> R: ...

    @abstractmethod
    def storing_seconds(self) -> float:
        """How much longer the answer may take for the bytes that were sent."""

    def read_from(self, can_seek: bool) -> int:
        """Returns where to begin reading the source."""
        return 0

    def sent(self) -> None:
        """Notes that the connection has taken the last message."""

    def failed(self, error: SafefileError) -> SafefileError:
        return failed_change(error, self._request_id, self._unanswered)

    def cancelled(self) -> SafefileError:
        return cancelled(self._request_id, self._unanswered)

    def expired(self) -> SafefileError:
        message = "The server took too long for the upload."
        return self.error(grpc.StatusCode.DEADLINE_EXCEEDED, message, self._unanswered)

    def error(self, code: grpc.StatusCode, message: str, outcome: Outcome) -> SafefileError:
        return SafefileError(code, message, Details(outcome=outcome, metadata={"request_id": self._request_id}))

    @property
    def _unanswered(self) -> Outcome:
        # The last message asks the server to commit. Until then a broken stream changes nothing.
        return "UNKNOWN" if self.ended else "NOT_COMMITTED"
