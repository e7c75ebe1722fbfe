"""Carries the locks of a block to the threads and processes that pyarrow and dask write from."""

from __future__ import annotations

from typing import Any, cast

from fsspec import AbstractFileSystem

from safefile.client import Client
from safefile.own_locks import OwnLocks, Scope, within
from safefile.v1.lock_service_pb2 import Lock


class _Opening(type(AbstractFileSystem)):  # type: ignore[misc]
    def __call__(cls, *arguments: Any, **options: Any) -> Any:
        fs = super().__call__(*arguments, **options)
        return fs._view(fs._own_locks.enclosing())


class FencedFileSystem(AbstractFileSystem, metaclass=_Opening):  # type: ignore[misc]
    """Opened in the block of a lock, a file system keeps that lock, whichever thread uses it.

    fsspec caches its instances, and code outside the block must not get the lock. So the block gets a view: another
    object with the same attributes, and so with the same client and transaction. Only the slot is its own.
    """

    __slots__ = ("_opened_in",)
    client: Client

    def __init__(self) -> None:
        super().__init__()
        self._opened_in: list[Scope] = []

    @property
    def _own_locks(self) -> OwnLocks:
        return self.client._connection.own_locks

    def _fenced(self) -> Client:
        """The client for changes. It keeps the present locks, so a file may be closed in another thread."""
        self._own_locks.warn_of_foreign()
        return cast(Client, _Within(self.client, self._scopes()))

    def _scopes(self) -> list[Scope]:
        present = self._own_locks.enclosing()
        # A lost lock fences for ever, except within a new lock that was taken after its block.
        kept = (each for each in self._opened_in if each.fences and not (present and each.is_released))
        return list(dict.fromkeys((*present, *kept)))

    def _view(self, scopes: list[Scope]) -> FencedFileSystem:
        if not scopes:
            return self
        view: Any = object.__new__(type(self))
        view.__dict__, view._opened_in = self.__dict__, scopes
        return cast(FencedFileSystem, view)

    def __dask_tokenize__(self) -> str:
        # dask reuses an expression whose operands have the same tokens.
        return "".join([self._fs_token, *(each.lock.lock_id for each in self._opened_in)])

    def __reduce__(self) -> Any:
        locks = [(each.lock, each.session) for each in self._scopes()] if self._opened_in else []
        return (_reopen, (*super().__reduce__(), locks)) if locks else super().__reduce__()


def _reopen(make: Any, arguments: tuple[Any, ...], locks: list[tuple[Lock, str]]) -> Any:
    fs = make(*arguments)
    here = {each.lock.lock_id: each for each in fs._opened_in}
    return fs._view([here.get(lock.lock_id) or Scope(fs._own_locks, lock, session) for lock, session in locks])


class _Within:
    """Makes each call of a client in the scope of some locks."""

    def __init__(self, client: Client, scopes: list[Scope]) -> None:
        self._client = client
        self._scopes = scopes

    def __getattr__(self, name: str) -> Any:
        return within(self._scopes)(getattr(self._client, name))
