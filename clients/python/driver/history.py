"""The verbs whose arguments are a request in protobuf's JSON."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from google.protobuf.json_format import ParseDict
from google.protobuf.message import Message

from driver.arguments import Arguments
from driver.calls import Call
from driver.values import message, messages
from safefile.v1 import recovery_service_pb2 as v1

Verb = Callable[[Arguments], Call]


def _verb(kind: type[Message], make: Callable[[Any, Any], Any], listed_as: str = "") -> Verb:
    def verb(args: Arguments) -> Call:
        request = ParseDict(args.rest(), kind())
        return Call(
            lambda client: make(client, request),
            lambda found: {listed_as: messages(found)} if listed_as else message(found),
        )

    return verb


def _keywords(request: Message) -> dict[str, Any]:
    return {field.name: value for field, value in request.ListFields()}


def _import_tree(args: Arguments) -> Call:
    header, export = _keywords(ParseDict(args.needed("header"), v1.ImportHeader())), args.take("export")
    if export is None:
        content = args.content()
        return Call(lambda client: client.import_tree(archive=content.data(), **header), message)
    wanted = _keywords(ParseDict(export, v1.ExportTreeRequest()))
    return Call(lambda client: client.import_tree(archive=lambda: client.export_tree(**wanted), **header), message)


CALLS: dict[str, Verb] = {
    "getRevision": _verb(v1.GetRevisionRequest, lambda c, r: c.get_revision(r.path, r.revision)),
    "diff": _verb(v1.DiffRevisionsRequest, lambda c, r: c.diff(r.path, r.base_revision, r.target_revision)),
    "undelete": _verb(v1.UndeleteFileRequest, lambda c, r: c.undelete(r.path, r.revision)),
    "pin": _verb(v1.PinRevisionRequest, lambda c, r: c.pin(r.path, r.revision)),
    "unpin": _verb(v1.PinRevisionRequest, lambda c, r: c.unpin(r.path, r.revision)),
    "getRetention": _verb(v1.GetRetentionRequest, lambda c, _: c.get_retention(), "policies"),
    "setRetention": _verb(v1.SetRetentionRequest, lambda c, r: c.set_retention(**_keywords(r)), "policies"),
    "applyRetention": _verb(v1.ApplyRetentionRequest, lambda c, r: c.apply_retention(**_keywords(r))),
    "purge": _verb(v1.PurgeRevisionsRequest, lambda c, r: c.purge(**_keywords(r))),
    "undo": _verb(v1.StartRestoreRequest, lambda c, r: c.undo(r.path, r.undo)),
    "startPlan": _verb(v1.StartRestoreRequest, lambda c, r: c.start_plan(r.plan_id)),
    "getRestore": _verb(v1.GetRestoreRequest, lambda c, r: c.get_restore(r.restore_id)),
    "cancelRestore": _verb(v1.CancelRestoreRequest, lambda c, r: c.cancel_restore(r.restore_id)),
    "importTree": _import_tree,
}

ITERATIONS: dict[str, Verb] = {
    "verifyStore": _verb(v1.VerifyStoreRequest, lambda c, r: c.verify_store(**_keywords(r)), "events"),
    "restores": _verb(v1.ListRestoresRequest, lambda c, r: c.restores(**_keywords(r)), "restores"),
}
