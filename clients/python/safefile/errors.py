"""Errors: why a call failed, and what became of the file."""

from __future__ import annotations

import dataclasses
import errno
import re
from collections.abc import Iterable, Mapping
from typing import Any, Literal, NamedTuple, TypeVar, cast

import grpc
from google.protobuf.any_pb2 import Any as AnyMessage
from google.protobuf.message import DecodeError, Message
from google.rpc.error_details_pb2 import (
    BadRequest,
    ErrorInfo,
    PreconditionFailure,
    QuotaFailure,
    ResourceInfo,
    RetryInfo,
)
from google.rpc.status_pb2 import Status

Outcome = Literal["NOT_COMMITTED", "COMMITTED", "UNKNOWN"]
"""What became of the file after a failed change."""

_DETAILS_KEY = "grpc-status-details-bin"
_DOMAIN = "safefile"
_OUTCOMES = ("NOT_COMMITTED", "COMMITTED", "UNKNOWN")
# These reasons leave the outcome open. Every other one means an unchanged file, unless the error says otherwise.
_OUTCOME_OPEN = ("OUTCOME_UNKNOWN", "INTERNAL")
# How the gRPC library begins its message when no address could be reached, so that nothing was sent.
_NEVER_SENT = (
    "failed to connect to all addresses",
    "DNS resolution failed",
    "Name resolution failure",
    "empty address list",
)
# How the gRPC library reports the answers of a proxy.
_TOO_LARGE = re.compile(r"header with status: 413\b")
# While the library is still sending, it reports its own failed write, and drops the status of such an answer.
_ANSWERED_EARLY = "Pending writes failed due to stream closure (Data frame with END_STREAM flag received)"
_STREAM_BROKE = re.compile(r"RST_STREAM with error code [012]\b")
# How it reports a connection that ends under a call, with one of these codes if not with UNAVAILABLE.
_CONNECTION_ENDED = re.compile(r"Stream removed|GOAWAY|Socket closed|RST_STREAM with error code [578]\b")
_TRANSPORT_CODES = (grpc.StatusCode.UNKNOWN, grpc.StatusCode.INTERNAL, grpc.StatusCode.CANCELLED)
_TOO_LARGE_MESSAGE = (
    "A proxy refused the request as too large (HTTP 413). Nothing was changed. "
    "Raise the proxy's limit; in nginx it is client_max_body_size."
)
_ANSWERED_EARLY_MESSAGE = (
    "A proxy refused the request before it had all of it. The proxy has no replica, or the request is above its limit; "
    "in nginx that is client_max_body_size."
)
_CODES = {code.value[0]: code for code in grpc.StatusCode}
_ERRNO_OF_REASON = {
    "PATH_NOT_FOUND": errno.ENOENT,
    "BACKUP_VERSION": errno.ENOENT,
    "ALREADY_EXISTS": errno.EEXIST,
    "PERMISSION_DENIED": errno.EACCES,
    "UNAUTHENTICATED": errno.EACCES,
    "DIRECTORY_NOT_EMPTY": errno.ENOTEMPTY,
    "VOLUME_FULL": errno.ENOSPC,
    "VOLUME_READ_ONLY": errno.EROFS,
}
# By `what` in the metadata of PATH_INVALID. A link is ELOOP, as for O_NOFOLLOW.
_ERRNO_OF_OBSTACLE = {
    "directory": errno.EISDIR,
    "file": errno.ENOTDIR,
    "not-a-directory": errno.ENOTDIR,
    "symlink": errno.ELOOP,
}

M = TypeVar("M", bound=Message)


class FieldViolation(NamedTuple):
    """A field of the request that is wrong."""

    field: str
    description: str


class ConditionViolation(NamedTuple):
    """A condition that does not hold."""

    type: str
    subject: str
    description: str


class QuotaViolation(NamedTuple):
    """A quota that is used up."""

    subject: str
    description: str


class Resource(NamedTuple):
    """What was not found, or was in the way."""

    type: str
    name: str


@dataclasses.dataclass(frozen=True)
class Details:
    """The details of an error besides its code and message."""

    reason: str | None = None
    outcome: Outcome | None = None
    metadata: Mapping[str, str] = dataclasses.field(default_factory=dict)
    field_violations: tuple[FieldViolation, ...] = ()
    precondition_violations: tuple[ConditionViolation, ...] = ()
    quota_violations: tuple[QuotaViolation, ...] = ()
    resource: Resource | None = None
    retry_after: float | None = None


class SafefileError(Exception):
    """A failed call: why it failed, and what became of the file.

    Where a local file would raise an OSError, such as FileNotFoundError, the error is one of those, too.
    """

    def __init__(self, code: grpc.StatusCode, message: str, details: Details | None = None) -> None:
        super().__init__(message)
        details = details or Details()
        self.code = code
        """The gRPC status code."""
        self.message = message
        self.details = details
        self.reason = details.reason
        """The name of an ErrorReason without its prefix. None when the error does not come from the service itself."""
        self.outcome = details.outcome
        """What became of the file; set for every failed change. When it is UNKNOWN, call again with `request_id`."""
        self.metadata: Mapping[str, str] = dict(details.metadata)
        """The values in the message, as text, under the keys that errors.proto lists."""
        self.stage = self.metadata.get("stage")
        """The stage that failed, for example "lock". None when no stage ran."""
        self.request_id = self.metadata.get("request_id")
        """The id with which a failed change can be repeated."""
        self.field_violations = details.field_violations
        self.precondition_violations = details.precondition_violations
        self.quota_violations = details.quota_violations
        self.resource = details.resource
        self.retry_after = details.retry_after
        """How many seconds to wait before a repeat, when the server says so."""

    def __str__(self) -> str:
        # An OSError would show its errno and filename instead.
        return Exception.__str__(self)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.code, self.message, self.details)

    def having(self, outcome: Outcome | None, metadata: Mapping[str, str] | None = None) -> SafefileError:
        """A copy with another outcome, and with metadata for the keys that it lacks."""
        details = dataclasses.replace(
            self.details,
            outcome=outcome or self.outcome,
            metadata={**(metadata or {}), **self.metadata},
        )
        make = type(self) if isinstance(self, ClosedError) else error_of
        same = make(self.code, self.message, details)
        same.__cause__ = self.__cause__
        return same

    @classmethod
    def from_status(cls, status: Status) -> SafefileError:
        """Converts an error that came inside a message, as in RestoreItem."""
        return error_of(_CODES.get(status.code, grpc.StatusCode.UNKNOWN), status.message, _details_of(status))

    @classmethod
    def from_call(cls, call: grpc.RpcError) -> SafefileError:
        """Converts the error of a call of grpc or grpc.aio."""
        # Both kinds have these methods, but no type says so.
        failed: Any = call
        code: grpc.StatusCode = failed.code() or grpc.StatusCode.UNKNOWN
        status = _decode(failed.trailing_metadata())
        message = (status.message if status else "") or failed.details() or code.name
        details = _details_of(status) if status else None
        if status is None and _TOO_LARGE.search(message):
            code, message = grpc.StatusCode.RESOURCE_EXHAUSTED, _TOO_LARGE_MESSAGE
            details = Details(outcome="NOT_COMMITTED")
        elif status is None and _ANSWERED_EARLY in message:
            code, message = grpc.StatusCode.UNAVAILABLE, _ANSWERED_EARLY_MESSAGE
        elif status is None and _STREAM_BROKE.search(message):
            # A proxy resets the stream when it has lost its replica.
            code = grpc.StatusCode.UNAVAILABLE
        elif status is None and code in _TRANSPORT_CODES and _CONNECTION_ENDED.search(message):
            code = grpc.StatusCode.UNAVAILABLE
        found = error_of(code, message, details)
        found.__cause__ = call
        return found


class ClosedError(SafefileError):
    """A call on a closed client. Each client adds the class that gRPC raises for a closed channel."""

    @classmethod
    def made(cls) -> ClosedError:
        return cls(grpc.StatusCode.CANCELLED, "The client was closed.", Details(outcome="NOT_COMMITTED"))


class SafefileOSError(SafefileError, OSError):
    """An error with `errno`, `strerror` and `filename`."""

    def __init__(self, code: grpc.StatusCode, message: str, details: Details | None = None) -> None:
        super().__init__(code, message, details)
        self.errno = _errno_of(self.details)
        self.strerror = message
        self.filename = self.metadata.get("path")


class SafefileFileNotFoundError(SafefileOSError, FileNotFoundError):
    """There is no such file, revision or snapshot."""


class SafefileFileExistsError(SafefileOSError, FileExistsError):
    """Something is at a path that must be free."""


class SafefilePermissionError(SafefileOSError, PermissionError):
    """The caller is not known, or lacks a right."""


class SafefileIsADirectoryError(SafefileOSError, IsADirectoryError):
    """The call needs a file, and found a directory."""


class SafefileNotADirectoryError(SafefileOSError, NotADirectoryError):
    """The call needs a directory, and found something else."""


_KINDS: Mapping[int, type[SafefileError]] = {
    errno.ENOENT: SafefileFileNotFoundError,
    errno.EEXIST: SafefileFileExistsError,
    errno.EACCES: SafefilePermissionError,
    errno.EISDIR: SafefileIsADirectoryError,
    errno.ENOTDIR: SafefileNotADirectoryError,
}


def error_of(code: grpc.StatusCode, message: str, details: Details | None = None) -> SafefileError:
    """Makes an error of the class that fits its reason."""
    number = _errno_of(details or Details())
    kind = SafefileError if number is None else _KINDS.get(number, SafefileOSError)
    return kind(code, message, details)


def _errno_of(details: Details) -> int | None:
    # Code that catches an OSError takes it that nothing was changed.
    if details.outcome in ("UNKNOWN", "COMMITTED"):
        return None
    if details.reason == "PATH_INVALID":
        return _ERRNO_OF_OBSTACLE.get(details.metadata.get("what", ""))
    return _ERRNO_OF_REASON.get(details.reason or "")


def failed_change(error: SafefileError, request_id: str | None, unanswered: Outcome = "UNKNOWN") -> SafefileError:
    """Adds the outcome to the error of a change where the service gave none.

    A change that was never sent, that the server does not know, or whose caller it does not know, is NOT_COMMITTED. Any
    other gets the outcome `unanswered`.
    """
    if request_id is None:
        return error
    refused = error.reason is not None and error.reason not in _OUTCOME_OPEN
    unknown = error.code in (grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.UNAUTHENTICATED)
    began = not (was_never_sent(error) or unknown)
    if error.code is grpc.StatusCode.FAILED_PRECONDITION:
        # The refused answer of an older replica may have been the result, even before the last message of an upload.
        unanswered = "UNKNOWN"
    outcome = error.outcome or ("NOT_COMMITTED" if refused or not began else unanswered)
    return error.having(outcome, {"request_id": request_id})


def was_never_sent(error: SafefileError) -> bool:
    """Whether the call was never sent, because there was no connection."""
    return (
        error.code is grpc.StatusCode.UNAVAILABLE
        and error.reason is None
        and any(words in error.message for words in _NEVER_SENT)
    )


def cancelled(request_id: str | None, outcome: Outcome | None) -> SafefileError:
    """The error of a call that the caller cancelled."""
    details = Details() if request_id is None else Details(outcome=outcome, metadata={"request_id": request_id})
    return SafefileError(grpc.StatusCode.CANCELLED, "The call was cancelled.", details)


def refused(field: str, problem: str, request_id: str | None = None) -> SafefileError:
    """The error with which the service would refuse the request. Nothing was sent."""
    return SafefileError(
        grpc.StatusCode.INVALID_ARGUMENT,
        f"{field} {problem}. Nothing was changed.",
        Details(
            reason="ARGUMENT_INVALID",
            outcome="NOT_COMMITTED",
            metadata={"field": field, "problem": problem} | ({"request_id": request_id} if request_id else {}),
            field_violations=(FieldViolation(field, problem),),
        ),
    )


def _decode(trailers: Iterable[tuple[str, str | bytes]] | None) -> Status | None:
    """Decodes the status. None when the bytes are none, because they come from a proxy or another service."""
    for key, value in trailers or ():
        if key == _DETAILS_KEY and isinstance(value, bytes):
            try:
                return Status.FromString(value)
            except DecodeError:
                return None
    return None


def _details_of(status: Status) -> Details:
    info = _find(status.details, ErrorInfo)
    own = info if info is not None and info.domain == _DOMAIN else None
    outcome = own.metadata.get("outcome") if own else None
    fields = _find(status.details, BadRequest)
    conditions = _find(status.details, PreconditionFailure)
    quotas = _find(status.details, QuotaFailure)
    retry = _find(status.details, RetryInfo)
    resource = _find(status.details, ResourceInfo)
    has_delay = retry is not None and retry.HasField("retry_delay")
    return Details(
        reason=(own.reason or None) if own else None,
        outcome=cast(Outcome, outcome) if outcome in _OUTCOMES else None,
        metadata=dict(own.metadata) if own else {},
        field_violations=tuple(FieldViolation(v.field, v.description) for v in fields.field_violations)
        if fields
        else (),
        precondition_violations=tuple(
            ConditionViolation(v.type, v.subject, v.description) for v in conditions.violations
        )
        if conditions
        else (),
        quota_violations=tuple(QuotaViolation(v.subject, v.description) for v in quotas.violations) if quotas else (),
        resource=Resource(resource.resource_type, resource.resource_name) if resource else None,
        retry_after=retry.retry_delay.ToNanoseconds() / 1e9 if retry is not None and has_delay else None,
    )


def _find(details: Iterable[AnyMessage], kind: type[M]) -> M | None:
    """Finds the first detail of a type. None also when the details are unreadable: code and message remain."""
    try:
        for detail in details:
            message = kind()
            if detail.Unpack(message):
                return message
    except DecodeError:
        return None
    return None
