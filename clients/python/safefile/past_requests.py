"""Builds the requests about captures, snapshots and the past for both clients, and checks their answers."""

from __future__ import annotations

import datetime
from collections.abc import Callable, Sequence
from typing import NoReturn, TypeAlias, TypeVar

import grpc
from google.protobuf.timestamp_pb2 import Timestamp

from safefile.errors import Details, SafefileError
from safefile.options import CaptureOptions, SnapshotListOptions, SnapshotOptions, duration_of, guard, request_id_of
from safefile.path import StrPath, path_of
from safefile.requests import texts
from safefile.settings import PAGE_SIZE
from safefile.transaction import timestamp_of
from safefile.v1.capture_service_pb2 import StartCaptureRequest
from safefile.v1.common_pb2 import REVISION_KIND_MOVE, Point, Revision
from safefile.v1.history_service_pb2 import PathNote
from safefile.v1.recovery_service_pb2 import ListRevisionsResponse
from safefile.v1.snapshot_service_pb2 import CreateSnapshotRequest, ListSnapshotsRequest

A = TypeVar("A")

At: TypeAlias = Point | datetime.datetime | Timestamp
"""A point in the past: a time, `Point(operation=id)` or `Point(snapshot=name)`."""

# How often the making of a snapshot goes on after a failure. Progress alone does not show that it can succeed.
SNAPSHOT_BREAKS_MAX = 8


def point_of(at: At) -> Point:
    return at if isinstance(at, Point) else Point(time=timestamp_of(at))


def start_capture(volume: str, path: StrPath, options: CaptureOptions) -> StartCaptureRequest:
    return StartCaptureRequest(
        volume=volume,
        path=path_of(path),
        exclude=texts(options.get("exclude", ())),
        request_id=request_id_of(options.get("request_id")),
        labels=options.get("labels", {}),
    )


def create_snapshot(volume: str, path: StrPath, name: str, options: SnapshotOptions) -> CreateSnapshotRequest:
    lifetime = options.get("lifetime")
    return CreateSnapshotRequest(
        volume=volume,
        path=path_of(path),
        name=name,
        lifetime=None if lifetime is None else duration_of(lifetime),
        exclude=texts(options.get("exclude", ())),
        labels=options.get("labels", {}),
        skip_capture=options.get("skip_capture", False),
        request_id=request_id_of(options.get("request_id")),
        lock_id=guard("lock_id", options.get("lock_id")),
    )


def list_snapshots(volume: str, path: StrPath, options: SnapshotListOptions) -> ListSnapshotsRequest:
    return ListSnapshotsRequest(
        volume=volume,
        path=path_of(path),
        labels=options.get("labels", {}),
        name_prefix=options.get("name_prefix", ""),
        newest_first=options.get("newest_first", False),
        page_size=options.get("page_size") or PAGE_SIZE,
    )


def present(answer: A | None) -> A:
    """Returns the last message that every such stream has."""
    if answer is None:
        raise SafefileError(grpc.StatusCode.INTERNAL, "The server ended the call without an answer.")
    return answer


def revisions_in(
    page: ListRevisionsResponse, follow: bool, on_not_followed: Callable[[], object]
) -> Sequence[Revision]:
    if follow and not page.followed and any(each.kind == REVISION_KIND_MOVE and each.etag for each in page.revisions):
        on_not_followed()
    return page.revisions


def refuse_not_followed() -> NoReturn:
    raise SafefileError(
        grpc.StatusCode.UNIMPLEMENTED, "The replica did not follow a move. List the old name by itself."
    )


def refuse_unknown(unknown: PathNote) -> NoReturn:
    message = f"The listing would be incomplete. {unknown.path}: {unknown.note} Give on_unknown to list the rest."
    raise SafefileError(grpc.StatusCode.NOT_FOUND, message, Details(metadata={"path": unknown.path}))


def refuse_damage(warning: str) -> NoReturn:
    raise SafefileError(grpc.StatusCode.DATA_LOSS, warning)
