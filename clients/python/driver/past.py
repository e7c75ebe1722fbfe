"""The verbs for links, captures, snapshots and the past. Their arguments are a request in protobuf's JSON."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from google.protobuf.json_format import ParseDict
from google.protobuf.message import Message

from driver.arguments import Arguments
from driver.calls import Call
from driver.contents import received
from driver.history import Verb, keywords, verb_of
from driver.values import messages
from safefile.v1 import capture_service_pb2 as capture
from safefile.v1 import history_service_pb2 as history
from safefile.v1 import snapshot_service_pb2 as snapshot
from safefile.v1 import tree_service_pb2 as trees
from safefile.v1.file_ops_service_pb2 import MakeLinkRequest
from safefile.v1.recovery_service_pb2 import ListRevisionsRequest


def _noting(kind: type[Message], make: Callable[[Any, Any, Callable[[str], None]], Any], listed_as: str) -> Verb:
    """A listing together with what the client has reported about it."""

    def verb(args: Arguments) -> Call:
        request, noted = ParseDict(args.rest(), kind()), list[str]()
        return Call(
            lambda client: make(client, request, noted.append),
            lambda found: {listed_as: messages(found), "noted": noted},
        )

    return verb


def _at(request: Any) -> dict[str, Any]:
    given = keywords(request)
    point = given.pop("point")
    return {**given, "at": point.time if point.HasField("time") else point}


def _in_seconds(request: Any, name: str) -> dict[str, Any]:
    return {key: value.ToNanoseconds() / 1e9 if key == name else value for key, value in keywords(request).items()}


def _work(request: Any) -> dict[str, Any]:
    given = keywords(request)
    actions = {trees.TREE_JOB_ACTION_MOVE: "move", trees.TREE_JOB_ACTION_DELETE: "remove"}
    action, target = actions.get(given.pop("action"), "copy"), given.pop("target_path", "")
    return {**given, "action": action, "target": target}


def _unschedule(args: Arguments) -> Call:
    path = args.needed("path")
    return Call(lambda client: client.captures.unschedule(path), lambda deleted: {"deleted": deleted})


def _download_past(args: Arguments) -> Call:
    given = _at(ParseDict(args.rest(), history.ReadPastRequest()))
    return Call(lambda client: client.history.download(**given), lambda found: {"content": received(b"".join(found))})


CALLS: dict[str, Verb] = {
    "link": verb_of(MakeLinkRequest, lambda c, r: c.link(**keywords(r))),
    "startCapture": verb_of(capture.StartCaptureRequest, lambda c, r: c.captures.start(**keywords(r))),
    "runCapture": verb_of(capture.StartCaptureRequest, lambda c, r: c.captures.run(**keywords(r))),
    "getCapture": verb_of(capture.GetCaptureRequest, lambda c, r: c.captures.get(r.capture_id)),
    "cancelCapture": verb_of(capture.CancelCaptureRequest, lambda c, r: c.captures.cancel(r.capture_id)),
    "startTreeJob": verb_of(trees.StartTreeJobRequest, lambda c, r: c.tree_jobs.start(**_work(r))),
    "runTreeJob": verb_of(trees.StartTreeJobRequest, lambda c, r: c.tree_jobs.run(**_work(r))),
    "getTreeJob": verb_of(trees.GetTreeJobRequest, lambda c, r: c.tree_jobs.get(r.job_id)),
    "cancelTreeJob": verb_of(trees.CancelTreeJobRequest, lambda c, r: c.tree_jobs.cancel(r.job_id)),
    "schedule": verb_of(
        capture.SetCaptureScheduleRequest, lambda c, r: c.captures.schedule(**_in_seconds(r, "interval"))
    ),
    "unschedule": _unschedule,
    "schedules": verb_of(capture.ListCaptureSchedulesRequest, lambda c, _: c.captures.schedules(), "schedules"),
    "createSnapshot": verb_of(
        snapshot.CreateSnapshotRequest, lambda c, r: c.snapshots.create(**_in_seconds(r, "lifetime"))
    ),
    "getSnapshot": verb_of(snapshot.GetSnapshotRequest, lambda c, r: c.snapshots.get(r.name)),
    "deleteSnapshot": verb_of(snapshot.GetSnapshotRequest, lambda c, r: c.snapshots.delete(r.name)),
    "snapshots": verb_of(snapshot.ListSnapshotsRequest, lambda c, r: c.snapshots.list(r.path), "snapshots"),
    "statPast": verb_of(history.StatPastRequest, lambda c, r: c.history.stat(**_at(r))),
    "usage": verb_of(history.GetUsageRequest, lambda c, r: c.history.usage(r.path, depth=r.depth, all_entries=r.all)),
}

ITERATIONS: dict[str, Verb] = {
    "follow": verb_of(ListRevisionsRequest, lambda c, r: c.revisions(r.path, follow=True), "revisions"),
    "followNoting": _noting(
        ListRevisionsRequest,
        lambda c, r, note: c.revisions(r.path, follow=True, on_not_followed=lambda: note("not followed")),
        "revisions",
    ),
    "watchCapture": verb_of(capture.WatchCaptureRequest, lambda c, r: c.captures.watch(r.capture_id), "captures"),
    "captures": verb_of(capture.ListCapturesRequest, lambda c, r: c.captures.list(**keywords(r)), "captures"),
    "watchTreeJob": verb_of(trees.WatchTreeJobRequest, lambda c, r: c.tree_jobs.watch(r.job_id), "jobs"),
    "treeJobs": verb_of(trees.ListTreeJobsRequest, lambda c, r: c.tree_jobs.list(**keywords(r)), "jobs"),
    "status": verb_of(capture.GetStatusRequest, lambda c, r: c.captures.status(**keywords(r)), "events"),
    "findSnapshots": verb_of(snapshot.ListSnapshotsRequest, lambda c, r: c.snapshots.find(**keywords(r)), "snapshots"),
    "listPast": verb_of(history.ListPastRequest, lambda c, r: c.history.list(**_at(r)), "files"),
    "listPastNoting": _noting(
        history.ListPastRequest,
        lambda c, r, note: c.history.list(
            **_at(r), on_unknown=lambda it: note(it.path), on_note=lambda it: note(it.path)
        ),
        "files",
    ),
    "downloadPast": _download_past,
    "deleted": verb_of(history.ListDeletedRequest, lambda c, r: c.history.deleted(**keywords(r)), "entries"),
    "operations": verb_of(
        history.ListOperationsRequest, lambda c, r: c.history.operations(**keywords(r)), "operations"
    ),
    "operationsNoting": _noting(
        history.ListOperationsRequest, lambda c, r, note: c.history.operations(r.path, on_warning=note), "operations"
    ),
    "diffTree": verb_of(history.DiffTreeRequest, lambda c, r: c.history.diff(**keywords(r)), "events"),
}
