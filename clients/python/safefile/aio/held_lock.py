"""A client lock that a task renews until it is released."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Generator
from types import TracebackType
from typing import Any, Self

from safefile.aio.connection import wait
from safefile.cancellation import Cancellation
from safefile.errors import SafefileError
from safefile.own_locks import OwnLocks
from safefile.renewal import Renewal, abandoned
from safefile.v1.lock_service_pb2 import AcquireLockRequest, Lock


class HeldLock:
    """A held lock. A task renews it until it is released; the end of an `async with` block releases it.

    When the lock is lost, `cancellation` is cancelled: pass it to the calls made under the lock. The block then raises
    even if its body succeeded, since another holder may have made changes at the same time.
    """

    def __init__(
        self,
        lock: Lock,
        renewal: Renewal,
        renew: Callable[[float], Awaitable[object]],
        release: Callable[[], Awaitable[bool]],
        own_locks: OwnLocks | None = None,
        request: AcquireLockRequest | None = None,
        closing: Cancellation | None = None,
    ) -> None:
        """`renew` is called with the seconds that it may take."""
        self.lock = lock
        self.cancellation = Cancellation()
        """Cancelled when the lock is lost, or may be."""
        self._scope = (own_locks or OwnLocks()).scope_of(lock, request.session if request else "")
        self._closing = closing
        self._renewal = renewal
        self._renew_once = renew
        self._release = release
        self._loss: SafefileError | None = None
        self._released = False
        self._ending: asyncio.Task[bool] | None = None
        self._task = asyncio.create_task(self._renew())

    @property
    def lock_id(self) -> str:
        """Pass this as `lock_id` to the changes that are made under the lock, but outside its block."""
        return self.lock.lock_id

    @property
    def fencing_token(self) -> int:
        """The fencing token of the exclusive paths, which all have the same. It rises with every exclusive holder."""
        return max((held.fencing_token for held in self.lock.targets), default=0)

    @property
    def lost(self) -> SafefileError | None:
        """Why the lock is lost. None while it is held."""
        self._look()
        return self._loss

    def is_cause_of(self, error: BaseException) -> bool:
        """Whether the block that has raised this error had lost the lock. A library may have wrapped LOCK_LOST."""
        return self._scope.is_lost or (
            isinstance(error, SafefileError)
            and error.reason == "LOCK_LOST"
            and error.metadata.get("lock_id") == self.lock_id
        )

    async def release(self) -> bool:
        """Releases the lock. Returns False when it had ended before."""
        if self._released:
            return False
        self._look()
        self._scope.is_released = True
        self._released = True
        # The release continues when the task that awaits it is cancelled.
        self._ending = asyncio.create_task(self._end())
        return await asyncio.shield(self._ending)

    async def _end(self) -> bool:
        self._task.cancel()
        await asyncio.wait([self._task])
        return await self._release()

    async def __aenter__(self) -> Self:
        self._scope.enter()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None
    ) -> None:
        self._scope.exit()
        # A failed release does not turn successful work into an error: the lock expires by itself.
        with contextlib.suppress(Exception):
            await self.release()
        if error is None and self._loss is not None:
            raise self._loss

    async def _renew(self) -> None:
        while self._loss is None:
            loss = self._renewal.begin() if await wait(self._renewal.pause, self._closing) else abandoned()
            if loss is None:
                try:
                    await self._renew_once(self._renewal.timeout)
                    self._renewal.renewed()
                except Exception as failure:
                    # The next attempt may succeed, whatever the error was.
                    loss = self._renewal.failed(failure)
            self._lose(loss)

    def _leading(self) -> contextlib.AbstractContextManager[None]:
        """Within the block, the lock fences other threads, and is also lost when a call fails because it has ended."""
        return self._scope.leading(self._lose)

    def _look(self) -> None:
        """Compares the clock. If the loop was busy for long, the task that renews the lock had no chance to run."""
        if self._loss is None and not self._released:
            self._lose(self._renewal.ran_out())

    def _lose(self, loss: SafefileError | None) -> None:
        if loss is not None and self._loss is None:
            self._loss = loss
            self._scope.is_lost = True
            self.cancellation.cancel()


class Holding:
    """The result of `hold`: `await` it, or use it in `async with`."""

    def __init__(self, hold: Callable[[], Awaitable[HeldLock]]) -> None:
        self._hold = hold
        self._held: HeldLock | None = None

    def __await__(self) -> Generator[Any, None, HeldLock]:
        return self._hold().__await__()

    async def __aenter__(self) -> HeldLock:
        self._held = await self._hold()
        return await self._held.__aenter__()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None
    ) -> None:
        if self._held is not None:
            await self._held.__aexit__(kind, error, at)
