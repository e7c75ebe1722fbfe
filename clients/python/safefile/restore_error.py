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
    message = f"The job has not ended. `safefile jobs {restore_id}` shows what it has done."
    return SafefileError(grpc.StatusCode.INTERNAL, message, Details(outcome="UNKNOWN", metadata={"job_id": restore_id}))
