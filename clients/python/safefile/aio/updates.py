"""The calls that read a file, change its content and write it back."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Unpack

from safefile import requests
from safefile.aio.connection import awaited, shielded
from safefile.aio.contents import Contents
from safefile.aio.locks import give_back
from safefile.content import Data
from safefile.errors import SafefileError
from safefile.keywords import checks_keywords
from safefile.lock_wait import LockWait
from safefile.options import UpdateOptions, plan_of
from safefile.own_locks import chosen
from safefile.path import StrPath, path_of
from safefile.update_state import Updated, UpdateState, bytes_of, decoded, encoded
from safefile.v1.common_pb2 import FileInfo, MutationResult
from safefile.v1.lock_service_pb2_grpc import LockServiceStub

# A function that runs for longer lets the next update begin, since it may be waiting for that one.
_FUNCTION_SECONDS_MAX = 2.0


@checks_keywords
class Updates(Contents):
    """A part of `Client`."""

    async def update(
        self,
        path: StrPath,
        function: Callable[[bytes], Data | Awaitable[Data]],
        *,
        initial: Data | None = None,
        **options: Unpack[UpdateOptions],
    ) -> Updated[bytes]:
        """Replaces the content of a file by what `function` makes of it, and loses nobody's change.

        When the file was changed meanwhile, it begins again, so the function may run several times. After `attempts`
        rounds it raises the last conflict. Any other error ends it at once, also one whose outcome is UNKNOWN. When the
        function raises, or returns what the file holds, nothing is written.

        The updates of one client queue. One that keeps losing to other clients locks the path for its next round.

        A missing file raises FileNotFoundError. With `initial`, the function gets that, and the file is created.
        """
        connection, volume, path = self._connection, self._volume(options), path_of(path)
        own, lock_id, cancel = connection.own_locks, options.get("lock_id"), options.get("cancel")
        state = UpdateState(path, options, may_lock=not lock_id and not own.covers(volume, path))
        scope = lock_id or next((each.lock.lock_id for each in own.enclosing(volume)), "")
        with connection.updates.place(volume, path, scope) as place:
            await connection.wait(state.queue_seconds_max, place.at_head, cancel)
            while True:
                turn = await self._turn(volume, path, state) if state.needs_turn else None
                try:
                    old, file = await self._present(path, initial, state)
                    with connection.after(_FUNCTION_SECONDS_MAX, lambda: connection.updates.leave(place)):
                        new = bytes_of(await awaited(function(old)))
                    if file is not None and new == old:
                        return Updated(old, file, None)
                    try:
                        result = await self._replace(path, new, options.get("mode"), file, state, turn)
                        return Updated(new, result.file, result)
                    except SafefileError as failure:
                        pause = state.pause_after(failure)
                finally:
                    if turn is not None:
                        await shielded(give_back(connection, turn))
                await connection.wait(pause, cancel)

    async def _turn(self, volume: str, path: str, state: UpdateState) -> str | None:
        """Returns the id of a short lock of the path. A caller that gets none goes on without."""
        options, stub = state.locking(), LockServiceStub(self._connection.channel)
        request = requests.acquire(volume, path, options)
        request.session = self._connection.own_locks.session_of(request)
        plan = plan_of(self._settings, options, lock_wait=options.get("lock_wait"))
        try:
            answer = await self._connection.unary(stub.AcquireLock, request, plan, LockWait(request, plan.timeout))
        except SafefileError:
            state.may_lock = False
            return None
        return answer.lock.lock_id

    async def _replace(
        self, path: str, data: bytes, mode: int | None, file: FileInfo | None, state: UpdateState, turn: str | None
    ) -> MutationResult:
        if turn is not None:
            writing = state.writing(file)
            writing["lock_id"] = turn
            try:
                with chosen(turn):
                    return await self.write(path, data, mode=mode, **writing)
            except SafefileError as failure:
                # If the turn has run out, the etag still guards the write. A lost enclosing lock fails it again.
                if failure.reason not in ("LOCK_LOST", "LOCK_FENCED") or failure.outcome != "NOT_COMMITTED":
                    raise
            await give_back(self._connection, turn)
        return await self.write(path, data, mode=mode, **state.writing(file))

    async def update_text(
        self,
        path: StrPath,
        function: Callable[[str], str | Awaitable[str]],
        *,
        initial: str | None = None,
        **options: Unpack[UpdateOptions],
    ) -> Updated[str]:
        """`update` for text in UTF-8. Other bytes raise UnicodeDecodeError. Line ends stay as they are."""

        async def on_bytes(data: bytes) -> bytes:
            return encoded(await awaited(function(decoded(data, path_of(path)))))

        done = await self.update(path, on_bytes, initial=None if initial is None else initial.encode(), **options)
        return Updated(done.content.decode(), done.file, done.result)

    async def _present(self, path: StrPath, initial: Data | None, state: UpdateState) -> tuple[bytes, FileInfo | None]:
        try:
            with state.reading(self._connection.after) as options:
                return await self.read(path, bytes_max=state.bytes_max, **options)
        except SafefileError as failure:
            if initial is None or failure.reason != "PATH_NOT_FOUND":
                raise
            return bytes(memoryview(initial)), None
