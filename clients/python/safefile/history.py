# Generated from aio/history.py by `dev.sh blocking`. Do not edit.
"""The calls about revisions, retention, restore jobs and archives."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TypeVar, Unpack

import grpc

from safefile import past_requests, requests
from safefile.cancellation import Cancellation, following
from safefile.connection import Connection, Incoming, metadata
from safefile.content import Part
from safefile.download import Download
from safefile.errors import SafefileError, cancelled
from safefile.follow import Watch
from safefile.import_attempt import ImportAttempt
from safefile.keywords import checks_keywords
from safefile.options import (
    CallOptions,
    ChangeOptions,
    ExportOptions,
    ImportOptions,
    RestoreOptions,
    mutation_options,
    plan_of,
)
from safefile.path import StrPath, path_of, paths_of
from safefile.settings import PAGE_SIZE, Settings
from safefile.snapshots import Snapshots
from safefile.source import Source, UploadSource
from safefile.upload import send
from safefile.v1 import recovery_service_pb2 as v1
from safefile.v1.common_pb2 import MutationResult, Revision
from safefile.v1.recovery_service_pb2 import RetentionPolicy, UndoSelector
from safefile.v1.recovery_service_pb2_grpc import RecoveryServiceStub

A = TypeVar("A")
Q = TypeVar("Q")

# Retention packs and rewrites the history before it answers.
_RETENTION_SECONDS = 3600.0


@checks_keywords
class History:
    """A part of `Client`."""

    def __init__(self, settings: Settings, connection: Connection) -> None:
        self._settings = settings
        self._connection = connection
        self._recovery = RecoveryServiceStub(connection.channel)
        self.snapshots = Snapshots(connection)
        """Named states of trees."""

    def revisions(
        self,
        path: StrPath,
        *,
        recursive: bool = False,
        page_size: int = PAGE_SIZE,
        follow: bool = False,
        on_not_followed: Callable[[], object] = past_requests.refuse_not_followed,
        **options: Unpack[CallOptions],
    ) -> Iterator[Revision]:
        """Yields the revisions of a path, newest first, over all pages.

        With `recursive` it yields the newest revision of each path at and below it instead, deleted ones included.
        `follow` adds the revisions that the file had under its earlier names. `on_not_followed` is called when a name
        was left out, because more than 64 had revisions at the same time. Without it, the listing fails.
        """
        request = v1.ListRevisionsRequest(
            volume=self._volume(options), path=path_of(path), tree=recursive, page_size=page_size, follow=follow
        )
        for page in self._connection.pages(self._recovery.ListRevisions, request, options):
            yield from past_requests.revisions_in(page, follow, on_not_followed)

    def get_revision(self, path: StrPath, revision: int = 0, **options: Unpack[CallOptions]) -> Revision:
        """Describes one revision. Revision 0 is the newest."""
        request = v1.GetRevisionRequest(volume=self._volume(options), path=path_of(path), revision=revision)
        return self._ask(self._recovery.GetRevision, request, options).revision

    def diff(
        self,
        path: StrPath,
        base: int = 0,
        target: int = 0,
        *,
        context_lines: int | None = None,
        base_path: StrPath = "",
        **options: Unpack[CallOptions],
    ) -> v1.DiffRevisionsResponse:
        """Compares two revisions, or `base` with the live file. With only a path it shows the last change.

        `base_path` is the path of `base`, such as the name of the file before a move.
        """
        request = v1.DiffRevisionsRequest(
            volume=self._volume(options),
            path=path_of(path),
            base_path=path_of(base_path),
            base_revision=base,
            target_revision=target,
            context_lines=context_lines,
        )
        return self._ask(self._recovery.DiffRevisions, request, options)

    def rollback(self, path: StrPath, revision: int, **options: Unpack[ChangeOptions]) -> MutationResult:
        """Makes the content of an earlier revision the live file, as a new revision."""
        request = requests.rollback(self._volume(options), path, revision, options)
        return self._connection.change(self._recovery.RollbackFile, request, options).result

    def undelete(self, path: StrPath, revision: int = 0, **options: Unpack[ChangeOptions]) -> MutationResult:
        """Brings a deleted file back, and never replaces anything. Revision 0 is the newest with content."""
        request = v1.UndeleteFileRequest(
            volume=self._volume(options), path=path_of(path), revision=revision, options=mutation_options(options)
        )
        return self._connection.change(self._recovery.UndeleteFile, request, options).result

    def pin(self, path: StrPath, revision: int, **options: Unpack[ChangeOptions]) -> Revision:
        """Protects a revision from retention."""
        request = v1.PinRevisionRequest(
            volume=self._volume(options),
            path=path_of(path),
            revision=revision,
            pinned=True,
            options=mutation_options(options),
        )
        return self._connection.change(self._recovery.PinRevision, request, options).revision

    def unpin(self, path: StrPath, revision: int, **options: Unpack[ChangeOptions]) -> Revision:
        """Leaves a pinned revision to retention again."""
        request = v1.PinRevisionRequest(
            volume=self._volume(options), path=path_of(path), revision=revision, options=mutation_options(options)
        )
        return self._connection.change(self._recovery.PinRevision, request, options).revision

    def get_retention(self, **options: Unpack[CallOptions]) -> Sequence[RetentionPolicy]:
        """The retention policies of the volume, sorted by path."""
        request = v1.GetRetentionRequest(volume=self._volume(options))
        return self._ask(self._recovery.GetRetention, request, options).policies

    def set_retention(
        self,
        policies: Iterable[RetentionPolicy] = (),
        *,
        remove_paths: Iterable[StrPath] = (),
        **options: Unpack[CallOptions],
    ) -> Sequence[RetentionPolicy]:
        """Sets and removes the retention policies of some paths, and returns all policies."""
        request = v1.SetRetentionRequest(
            volume=self._volume(options), policies=policies, remove_paths=paths_of(remove_paths)
        )
        return self._ask(self._recovery.SetRetention, request, options).policies

    def apply_retention(
        self,
        path: StrPath = "",
        *,
        dry_run: bool = False,
        policies: Iterable[RetentionPolicy] = (),
        trust_clock: bool = False,
        **options: Unpack[CallOptions],
    ) -> v1.ApplyRetentionResponse:
        """Removes the revisions that the policies do not keep, for good. The default timeout is an hour.

        A dry run lists them instead, and may try `policies` as if they were set. `trust_clock` agrees that the clock
        is right after it has jumped ahead, so that what was held back may expire.
        """
        options.setdefault("timeout", _RETENTION_SECONDS)
        request = v1.ApplyRetentionRequest(
            volume=self._volume(options),
            path=path_of(path),
            dry_run=dry_run,
            policies=policies,
            trust_clock=trust_clock,
        )
        return self._ask(self._recovery.ApplyRetention, request, options)

    def purge(
        self,
        path: StrPath,
        *,
        revision: int = 0,
        recursive: bool = False,
        dry_run: bool = False,
        keep_live: bool = False,
        rewrite_snapshots: bool = False,
        **options: Unpack[CallOptions],
    ) -> v1.PurgeRevisionsResponse:
        """Removes the revisions of a path, or only `revision`, from every file of the store, for good.

        Check `complete` in the answer: pins, copies and the newest revision of a live file remain. With `keep_live`,
        that revision goes, too, and the live file stays without a history. `rewrite_snapshots` takes the path out of
        the snapshots that keep its revisions. The default timeout is an hour.
        """
        options.setdefault("timeout", _RETENTION_SECONDS)
        request = v1.PurgeRevisionsRequest(
            volume=self._volume(options),
            path=path_of(path),
            revision=revision,
            recursive=recursive,
            dry_run=dry_run,
            keep_live=keep_live,
            rewrite_snapshots=rewrite_snapshots,
        )
        return self._ask(self._recovery.PurgeRevisions, request, options)

    def verify_store(
        self,
        path: StrPath = "",
        *,
        dry_run: bool = False,
        resume: bool = False,
        bytes_per_second: int = 0,
        **options: Unpack[CallOptions],
    ) -> Watch[v1.VerifyStoreResponse]:
        """Compares the store with its digests, and yields progress, findings and at last the summary.

        It has no timeout. After a broken connection it fails; call again with `resume`.
        """
        request = v1.VerifyStoreRequest(
            volume=self._volume(options),
            path=path_of(path),
            dry_run=dry_run,
            resume=resume,
            bytes_per_second=bytes_per_second,
        )

        def start(_: str) -> Incoming[v1.VerifyStoreResponse]:
            return self._recovery.VerifyStore(request, metadata=metadata())

        return Watch(self._connection, start, lambda _: None, "", options.get("cancel"))

    def get_mirror(self, **options: Unpack[CallOptions]) -> v1.Mirror:
        """Tells how far the second copy of the history lags."""
        request = v1.GetMirrorRequest(volume=self._volume(options))
        return self._ask(self._recovery.GetMirror, request, options).mirror

    def wait_for_mirror(self, **options: Unpack[CallOptions]) -> v1.Mirror:
        """Returns when all that was acknowledged before the call is in the mirror. The default timeout is an hour."""
        options.setdefault("timeout", _RETENTION_SECONDS)
        request = v1.WaitForMirrorRequest(volume=self._volume(options))
        return self._ask(self._recovery.WaitForMirror, request, options).mirror

    def verify_mirror(
        self, *, all_states: bool = False, dry_run: bool = False, **options: Unpack[CallOptions]
    ) -> Watch[v1.VerifyMirrorResponse]:
        """Reads the mirror back against its digests, and yields progress, findings and at last the summary."""
        request = v1.VerifyMirrorRequest(volume=self._volume(options), all_states=all_states, dry_run=dry_run)

        def start(_: str) -> Incoming[v1.VerifyMirrorResponse]:
            return self._recovery.VerifyMirror(request, metadata=metadata())

        return Watch(self._connection, start, lambda _: None, "", options.get("cancel"))

    def prune_mirror(self, **options: Unpack[CallOptions]) -> v1.PruneMirrorResponse:
        """Removes all states but the present one from the mirror, for good. The default timeout is an hour."""
        options.setdefault("timeout", _RETENTION_SECONDS)
        request = v1.PruneMirrorRequest(volume=self._volume(options))
        return self._ask(self._recovery.PruneMirror, request, options)

    def start_restore(self, path: StrPath, **options: Unpack[RestoreOptions]) -> v1.StartRestoreResponse:
        """Starts a restore of a file, or with `tree` of everything at and below the path. Returns its id at once.

        Give the state to go back to: `as_of` is a time, `as_of_operation` the id of the operation right after which it
        was, `as_of_snapshot` the name of a snapshot.
        """
        return self._start(requests.start_restore(self._volume(options), path, options), options)

    def undo(self, path: StrPath, changes: UndoSelector, **options: Unpack[RestoreOptions]) -> v1.StartRestoreResponse:
        """Starts a job that takes back a restore, an import, an operation, or changes by caller or labels.

        It works at and below the path; "" is the whole volume. Files that were changed afterwards are left alone.
        """
        request = requests.start_restore(self._volume(options), path, {**options, "tree": True})
        request.undo.CopyFrom(changes)
        return self._start(request, options)

    def start_plan(
        self,
        plan_id: str,
        *,
        request_id: str | None = None,
        lock_id: str | None = None,
        unsaved_paths: Sequence[StrPath] | None = None,
        **options: Unpack[CallOptions],
    ) -> v1.StartRestoreResponse:
        """Starts a job that does exactly what the dry run with this id has listed.

        A caller that has saved the plan's `dropped` contents gives `unsaved_paths`: the live files that it could not
        read with their listed `etag`. The job does not drop these.
        """
        request = requests.start_restore(self._volume(options), "", {"request_id": request_id, "lock_id": lock_id})
        request.plan_id = plan_id
        if unsaved_paths is not None:
            request.make_room = True
            request.unsaved_paths.extend(paths_of(unsaved_paths))
        return self._start(request, options)

    def watch_restore(
        self, restore_id: str, *, cursor: str = "", notable_only: bool = False, cancel: Cancellation | None = None
    ) -> Watch[v1.WatchRestoreResponse]:
        """Yields the events of a restore until it ends, from `cursor` on. It resumes by itself, at any replica.

        `notable_only` lets the service leave out the items that have neither an error nor a note.
        """

        def start(position: str) -> Incoming[v1.WatchRestoreResponse]:
            request = v1.WatchRestoreRequest(restore_id=restore_id, cursor=position, notable_only=notable_only)
            return self._recovery.WatchRestore(request, metadata=metadata())

        return Watch(self._connection, start, lambda event: event.cursor, cursor, cancel)

    def get_restore(self, restore_id: str, **options: Unpack[CallOptions]) -> v1.Restore:
        """The present state of a restore, undo or import."""
        request = v1.GetRestoreRequest(restore_id=restore_id)
        return self._ask(self._recovery.GetRestore, request, options).restore

    def restores(
        self, *, active_only: bool = False, page_size: int = 0, **options: Unpack[CallOptions]
    ) -> Iterator[v1.Restore]:
        """Yields the caller's restores, newest first, over all pages."""
        request = v1.ListRestoresRequest(volume=self._volume(options), active_only=active_only, page_size=page_size)
        for page in self._connection.pages(self._recovery.ListRestores, request, options):
            yield from page.restores

    def cancel_restore(self, restore_id: str, **options: Unpack[CallOptions]) -> v1.Restore:
        """Stops a restore once the files under way are done. Restored files stay restored."""
        request = v1.CancelRestoreRequest(restore_id=restore_id)
        return self._ask(self._recovery.CancelRestore, request, options).restore

    def export_tree(self, path: StrPath, **options: Unpack[ExportOptions]) -> Download:
        """Opens a file or a tree as a tar archive. It is complete only once it has ended without an error."""
        request = requests.export_tree(self._volume(options), path, options)
        return self._open(path, lambda: self._recovery.ExportTree(request, metadata=metadata()), options)

    def import_tree(
        self, path: StrPath, archive: UploadSource, **options: Unpack[ImportOptions]
    ) -> v1.ImportTreeResponse:
        """Sends a tar archive, to be unpacked in the directory `path`.

        Returns once the service has checked all of it and has started the job that writes the files; `watch_restore`
        follows that job. The archive is sent once: after a failure, call again with the same `request_id`.
        """
        header = requests.import_header(self._volume(options), path, options)
        self._connection.own_locks.fence(header.volume, header)
        attempt = ImportAttempt(header)
        plan, idle_timeout = plan_of(self._settings, options), self._settings.idle_timeout
        cancel = following(plan.cancel, self._connection.closing)
        source = Source(archive)
        with self._connection.own_locks.noticing():
            return send(self._recovery.ImportTree, source, attempt, cancel, idle_timeout, plan.timeout)

    def _start(self, request: v1.StartRestoreRequest, options: CallOptions) -> v1.StartRestoreResponse:
        plan = plan_of(self._settings, options, request.request_id)
        self._connection.own_locks.fence(request.volume, request)
        with self._connection.own_locks.naming(request.volume, [request.target_path or request.path], request.lock_id):
            return self._connection.unary(self._recovery.StartRestore, request, plan)

    def _ask(self, method: grpc.UnaryUnaryMultiCallable[Q, A], request: Q, options: CallOptions) -> A:
        return self._connection.unary(method, request, plan_of(self._settings, options))

    def _volume(self, options: CallOptions) -> str:
        return options.get("volume", self._settings.volume)

    def _open(self, path: StrPath, start: Callable[[], Incoming[Part]], options: CallOptions) -> Download:
        """Repeats the attempt until the header has come: before that the caller has received nothing."""
        cancel, retry = options.get("cancel"), self._connection.retry().within(options.get("timeout"))
        return self._connection.repeated(lambda: Download.opened(self._connection, start, path, cancel), cancel, retry)

    def _whole(self, start: Callable[[], Download], bytes_max: int, options: CallOptions) -> tuple[bytes, Download]:
        retry = self._connection.retry().within(options.get("timeout"))
        while True:
            # `start` has made its own repeats when it fails. A broken read does not resume, but begins again, which
            # also works for a file that has changed.
            download = start().resuming_by(None)
            try:
                return download.whole(bytes_max), download
            except SafefileError as failure:
                if not self._connection.wait(retry.pause_after(failure), options.get("cancel")):
                    raise cancelled(None, None) from failure
