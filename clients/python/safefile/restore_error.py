"""Whether a restore, undo or import has done all."""

from __future__ import annotations

import grpc

from safefile.errors import Details, SafefileError
from safefile.v1 import recovery_service_pb2 as v1


def restore_error(restore_id: str, last: v1.RestoreProgress) -> SafefileError | None:
    """The error JOB_INCOMPLETE of a job, from its last progress. None when it has done all."""
    if last.complete:
        return None
    if last.HasField("incomplete_error"):
        return SafefileError.from_status(last.incomplete_error)
    cause = _cause_by_counts(last)
    if cause is None:
        return None
    message = f"The job is not complete ({cause}). `safefile jobs {restore_id}` shows what it has done."
    details = Details(reason="JOB_INCOMPLETE", metadata={"job_id": restore_id, "cause": cause})
    return SafefileError(grpc.StatusCode.FAILED_PRECONDITION, message, details)


def _cause_by_counts(last: v1.RestoreProgress) -> str | None:
    """A replica up to version 0.4.0 does not say whether a job is complete."""
    causes = {
        "cancelled": last.state == v1.RESTORE_STATE_CANCELLED,
        "failed": last.state not in (v1.RESTORE_STATE_SUCCEEDED, v1.RESTORE_STATE_PARTIALLY_FAILED),
        "paths_failed": last.files_failed > 0,
        "paths_left": last.files_left > 0,
        "hard_links_not_kept": last.hard_links_not_kept > 0,
        "nothing_selected": last.files_total == 0,
    }
    return next((cause for cause, applies in causes.items() if applies), None)
