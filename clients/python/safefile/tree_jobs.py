# Generated from aio/tree_jobs.py by `dev.sh blocking`. Do not edit.
"""Jobs that move, delete and copy trees in batches."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from typing import Unpack

from safefile import requests
from safefile.cancellation import Cancellation
from safefile.connection import Connection
from safefile.keywords import checks_keywords
from safefile.options import CallOptions, TreeJobAction, TreeJobOptions, plan_of
from safefile.own_locks import changed_by
from safefile.path import StrPath
from safefile.service import Service
from safefile.v1 import tree_service_pb2 as v1
from safefile.v1.tree_service_pb2_grpc import TreeServiceStub


@checks_keywords
class TreeJobs(Service):
    """Moves, deletes and copies trees of any size, in batches; `client.tree_jobs`."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._stub = TreeServiceStub(connection.channel)

    def start(
        self, action: TreeJobAction, path: StrPath, target: StrPath = "", **options: Unpack[TreeJobOptions]
    ) -> v1.TreeJob:
        """Starts a job. Each of its batches is atomic; the whole is not. A move and a copy need `target`."""
        request = requests.start_tree_job(self._volume(options), action, path, target, options)
        plan = plan_of(self._connection.settings, options, request.request_id)
        self._connection.own_locks.fence(request.volume, request)
        with self._connection.own_locks.naming(request.volume, changed_by(request), request.lock_id):
            return self._connection.unary(self._stub.StartTreeJob, request, plan).job

    def run(
        self,
        action: TreeJobAction,
        path: StrPath,
        target: StrPath = "",
        *,
        on_progress: Callable[[v1.TreeJob], object] | None = None,
        **options: Unpack[TreeJobOptions],
    ) -> v1.TreeJob:
        """Starts a job and waits for its end. Only the state SUCCEEDED means that all of it is done.

        `on_progress` is called with each state of the job.
        """
        paths = changed_by(requests.start_tree_job("", action, path, target, options))
        with self._connection.own_locks.passing(self._volume(options), paths, options):
            job = self.start(action, path, target, **options)
        for job in self.watch(job.job_id, cancel=options.get("cancel")):  # noqa: B020 - the last one counts
            if on_progress is not None:
                on_progress(job)
        return job

    def get(self, job_id: str, **options: Unpack[CallOptions]) -> v1.TreeJob:
        """The present state of a job."""
        request = v1.GetTreeJobRequest(job_id=job_id)
        return self._ask(self._stub.GetTreeJob, request, options).job

    def list(
        self, *, active_only: bool = False, page_size: int = 0, **options: Unpack[CallOptions]
    ) -> Iterator[v1.TreeJob]:
        """Yields the jobs, newest first, over all pages."""
        request = v1.ListTreeJobsRequest(volume=self._volume(options), active_only=active_only, page_size=page_size)
        for page in self._connection.pages(self._stub.ListTreeJobs, request, options):
            yield from page.jobs

    def watch(self, job_id: str, *, cancel: Cancellation | None = None) -> Iterator[v1.TreeJob]:
        """Yields each state of a job until it ends. After a broken connection it goes on, at any replica."""
        request = v1.WatchTreeJobRequest(job_id=job_id)
        with self._stream(self._stub.WatchTreeJob, request, cancel, breaks_max=math.inf) as events:
            for event in events:
                yield event.job

    def cancel(self, job_id: str, **options: Unpack[CallOptions]) -> v1.TreeJob:
        """Asks a job to stop. The batches that are done stay."""
        request = v1.CancelTreeJobRequest(job_id=job_id)
        return self._ask(self._stub.CancelTreeJob, request, options).job
