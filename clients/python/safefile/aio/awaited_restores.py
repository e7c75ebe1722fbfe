"""The calls that wait for the end of a restore, undo or import."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager
from typing import Unpack

from safefile.aio.connection import awaited
from safefile.aio.history import History
from safefile.errors import SafefileError
from safefile.keywords import checks_keywords
from safefile.options import CallOptions, RestoreOptions
from safefile.path import StrPath, path_of
from safefile.restore_error import restore_error
from safefile.v1 import recovery_service_pb2 as v1
from safefile.v1.recovery_service_pb2 import UndoSelector

OnProgress = Callable[[v1.RestoreProgress], object | Awaitable[object]]
OnItem = Callable[[v1.RestoreItem], object | Awaitable[object]]


@checks_keywords
class AwaitedRestores(History):
    """A part of `Client`."""

    async def run_restore(
        self,
        path: StrPath,
        *,
        on_progress: OnProgress | None = None,
        on_item: OnItem | None = None,
        **options: Unpack[RestoreOptions],
    ) -> v1.Restore:
        """`start_restore`, then `wait_for_restore`. Raises JOB_INCOMPLETE unless all is restored."""
        with self._under_held_lock(path, options):
            started = await self.start_restore(path, **options)
        return await self._wait(started.restore_id, on_progress, on_item, options)

    async def run_undo(
        self,
        path: StrPath,
        changes: UndoSelector,
        *,
        on_progress: OnProgress | None = None,
        on_item: OnItem | None = None,
        **options: Unpack[RestoreOptions],
    ) -> v1.Restore:
        """`undo`, then `wait_for_restore`. Raises JOB_INCOMPLETE unless all changes are taken back."""
        with self._under_held_lock(path, options):
            started = await self.undo(path, changes, **options)
        return await self._wait(started.restore_id, on_progress, on_item, options)

    async def wait_for_restore(
        self,
        restore_id: str,
        *,
        on_progress: OnProgress | None = None,
        on_item: OnItem | None = None,
        **options: Unpack[CallOptions],
    ) -> v1.Restore:
        """Waits for the end of a restore, undo or import. Raises JOB_INCOMPLETE unless it has done all.

        `on_progress` gets each progress, and `on_item` each path with an error or a note. `cancel` ends the wait;
        `timeout` does not. After any other error the job goes on; a SafefileError has `job_id` in its metadata.
        """
        return await self._wait(restore_id, on_progress, on_item, options)

    def _under_held_lock(self, path: StrPath, options: RestoreOptions) -> AbstractContextManager[None]:
        """A job that the caller waits for ends within the block of a held lock, so it acts under that lock."""
        paths = [path_of(options.get("target_path") or path)]
        return self._connection.own_locks.passing(self._volume(options), paths, options)

    async def _wait(
        self, restore_id: str, on_progress: OnProgress | None, on_item: OnItem | None, options: CallOptions
    ) -> v1.Restore:
        cancel = options.get("cancel")
        try:
            async with self.watch_restore(restore_id, notable_only=True, cancel=cancel) as events:
                async for event in events:
                    progress, item = event.progress, event.item
                    if on_progress is not None and event.HasField("progress"):
                        await awaited(on_progress(progress))
                    if on_item is not None and (item.HasField("error") or item.note):
                        await awaited(on_item(item))
            restore = await self.get_restore(restore_id, timeout=options.get("timeout"), cancel=cancel)
        except SafefileError as error:
            # The outcome of the failed read would say that the job has changed nothing.
            raise error.having("UNKNOWN", {"job_id": restore_id}) from error.__cause__
        if incomplete := restore_error(restore_id, restore.progress):
            raise incomplete
        return restore
