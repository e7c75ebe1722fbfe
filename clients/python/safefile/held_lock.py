"""A client lock that a thread renews until it is released."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable
from types import TracebackType
from typing import Self

from safefile.cancellation import Cancellation
from safefile.connection import wait
from safefile.errors import SafefileError
from safefile.own_locks import OwnLocks
from safefile.renewal import Renewal, abandoned
from safefile.v1.lock_service_pb2 import AcquireLockRequest, Lock


class HeldLock:
    """A held lock. A thread renews it until it is released; the end of a `with` block releases it.

    When the lock is lost, `cancellation` is cancelled: pass it to the calls made under the lock. The block then raises
    even if its body succeeded, since another holder may have made changes at the same time.
    """

    def __init__(
        self,
        lock: Lock,
        renewal: Renewal,
        renew: Callable[[float, Cancellation], object],
        release: Callable[[], bool],
        own_locks: OwnLocks | None = None,
        request: AcquireLockRequest | None = None,
        closing: Cancellation | None = None,
    ) -> None:
        """`renew` is called with the seconds that it may take, and with a Cancellation that ends it."""
        self.lock = lock
        self.cancellation = Cancellation()
        """Cancelled when the lock is lost, or may be."""
        self._scope = (own_locks or OwnLocks()).scope_of(lock, request.session if request else "")
        self._closing = closing
        self._pid = os.getpid()
        self._renewal = renewal
        self._renew_once = renew
        self._release = release
        self._loss: SafefileError | None = None
        self._losing = threading.Lock()
        self._ending = Cancellation()
        self._thread = threading.Thread(target=self._renew, name="safefile-lock", daemon=True)
        self._thread.start()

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

    def release(self) -> bool:
        """Releases the lock. Returns False when it had ended before."""
        if self._is_over:
            return False
        self._look()
        self._scope.is_released = True
        self._ending.cancel()
        self._thread.join()
        return self._release()

    def __enter__(self) -> Self:
        self._scope.enter()
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self._scope.exit()
        # A failed release does not turn successful work into an error: the lock expires by itself.
        with contextlib.suppress(Exception):
            self.release()
        if error is None and self._loss is not None:
            raise self._loss

    @property
    def _is_over(self) -> bool:
        """The lock belongs to the process that took it. A forked child is fenced by it, and leaves it alone."""
        return self._ending.cancelled or self._pid != os.getpid()

    def _renew(self) -> None:
        while self._loss is None:
            is_due = wait(self._renewal.pause, self._ending, self._closing)
            if self._is_over:
                return
            loss = self._renewal.begin() if is_due else abandoned()
            if loss is None:
                try:
                    self._renew_once(self._renewal.timeout, self._ending)
                    self._renewal.renewed()
                except Exception as failure:
                    # The next attempt may succeed, whatever the error was.
                    if self._ending.cancelled:
                        return
                    loss = self._renewal.failed(failure)
            self._lose(loss)

    def _leading(self) -> contextlib.AbstractContextManager[None]:
        """Within the block, the lock fences other threads, and is also lost when a call fails because it has ended."""
        return self._scope.leading(self._lose)

    def _look(self) -> None:
        """Compares the clock. If the process was stopped for long, the thread that renews the lock had no chance to
        run.
        """
        if self._loss is None and not self._is_over:
            self._lose(self._renewal.ran_out())

    def _lose(self, loss: SafefileError | None) -> None:
        if loss is None:
            return
        with self._losing:
            self._loss = self._loss or loss
        self._scope.is_lost = True
        self.cancellation.cancel()
