# Generated from aio/captures.py by `dev.sh blocking`. Do not edit.
"""Captures, their schedules, and what is not protected yet."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Unpack

from safefile import past_requests
from safefile.cancellation import Cancellation
from safefile.connection import Connection
from safefile.follow import Watch
from safefile.keywords import checks_keywords
from safefile.options import CallOptions, CaptureOptions, duration_of
from safefile.path import StrPath, path_of
from safefile.requests import texts
from safefile.service import Service
from safefile.v1 import capture_service_pb2 as v1
from safefile.v1.capture_service_pb2 import RestorePoints
from safefile.v1.capture_service_pb2_grpc import CaptureServiceStub


@checks_keywords
class Captures(Service):
    """Protection for files that other programs write; `client.captures`. The path "" is the whole volume."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._stub = CaptureServiceStub(connection.channel)

    def start(self, path: StrPath, **options: Unpack[CaptureOptions]) -> v1.Capture:
        """Starts a job that gives a revision to everything at and below `path` that differs from its history."""
        request = past_requests.start_capture(self._volume(options), path, options)
        return self._ask(self._stub.StartCapture, request, options).capture

    def run(
        self,
        path: StrPath,
        *,
        on_progress: Callable[[v1.Capture], object] | None = None,
        **options: Unpack[CaptureOptions],
    ) -> v1.Capture:
        """Starts a capture and waits for its end. Only the state SUCCEEDED means that everything has a revision.

        `on_progress` is called with each state of the job.
        """
        capture = self.start(path, **options)
        for capture in self.watch(capture.capture_id, cancel=options.get("cancel")):  # noqa: B020 - the last one counts
            if on_progress is not None:
                on_progress(capture)
        return capture

    def get(self, capture_id: str, **options: Unpack[CallOptions]) -> v1.Capture:
        """The present state of a capture."""
        request = v1.GetCaptureRequest(capture_id=capture_id)
        return self._ask(self._stub.GetCapture, request, options).capture

    def list(
        self, *, active_only: bool = False, page_size: int = 0, **options: Unpack[CallOptions]
    ) -> Iterator[v1.Capture]:
        """Yields the captures, newest first, over all pages."""
        request = v1.ListCapturesRequest(volume=self._volume(options), active_only=active_only, page_size=page_size)
        for page in self._connection.pages(self._stub.ListCaptures, request, options):
            yield from page.captures

    def watch(self, capture_id: str, *, cancel: Cancellation | None = None) -> Iterator[v1.Capture]:
        """Yields each state of a capture until it ends. After a broken connection it goes on, at any replica."""
        request = v1.WatchCaptureRequest(capture_id=capture_id)
        with self._stream(self._stub.WatchCapture, request, cancel, breaks_max=math.inf) as events:
            for event in events:
                yield event.capture

    def cancel(self, capture_id: str, **options: Unpack[CallOptions]) -> v1.Capture:
        """Asks a capture to stop. What it has stored stays."""
        request = v1.CancelCaptureRequest(capture_id=capture_id)
        return self._ask(self._stub.CancelCapture, request, options).capture

    def status(
        self,
        path: StrPath = "",
        *,
        exclude: Iterable[str] = (),
        fold: bool = False,
        entries_max: int = 0,
        **options: Unpack[CallOptions],
    ) -> Watch[v1.GetStatusResponse]:
        """Yields what has no history, and what other programs have changed or deleted. The last event is the summary.

        `fold` reports a directory as one entry when nothing in it has history, or when it was deleted. `entries_max`
        limits the entries of each state. There is no timeout. After a broken connection it fails; call it again.
        """
        request = v1.GetStatusRequest(
            volume=self._volume(options), path=path_of(path), exclude=texts(exclude), fold=fold, entries_max=entries_max
        )
        return self._stream(self._stub.GetStatus, request, options.get("cancel"))

    def schedule(
        self,
        path: StrPath,
        interval: float,
        *,
        exclude: Iterable[str] = (),
        keep: RestorePoints | None = None,
        replace: bool = False,
        **options: Unpack[CallOptions],
    ) -> v1.CaptureSchedule:
        """Has `path` captured every `interval` seconds.

        `keep` says which of its captures stay as snapshots. Unless `replace` is true, an earlier schedule keeps each
        rule that the call does not name, and its excludes if the call names none. Naming only some of them is refused.
        """
        request = v1.SetCaptureScheduleRequest(
            volume=self._volume(options),
            path=path_of(path),
            exclude=texts(exclude),
            interval=duration_of(interval),
            keep=keep,
            replace=replace,
        )
        return self._ask(self._stub.SetCaptureSchedule, request, options).schedule

    def unschedule(self, path: StrPath, **options: Unpack[CallOptions]) -> bool:
        """Removes the schedule of `path`. Returns False when it had none."""
        request = v1.DeleteCaptureScheduleRequest(volume=self._volume(options), path=path_of(path))
        return self._ask(self._stub.DeleteCaptureSchedule, request, options).deleted

    def schedules(self, **options: Unpack[CallOptions]) -> Sequence[v1.CaptureSchedule]:
        """The schedules of the volume, sorted by path."""
        request = v1.ListCaptureSchedulesRequest(volume=self._volume(options), page_size=1000)
        pages = self._connection.pages(self._stub.ListCaptureSchedules, request, options)
        return [each for page in pages for each in page.schedules]
