"""Closes a channel of grpc.aio together with its connection.

The connection stays open until the native object of each call is freed, even of one that has ended. Those lie in
reference cycles, and in the traceback of any error that the caller keeps. So each is replaced by a copy of its status.
If a version of gRPC lacks these private attributes, the garbage collector closes the connection later.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

import grpc.aio

_calls: WeakKeyDictionary[grpc.aio.Channel, WeakSet[Any]] = WeakKeyDictionary()


def calls_of(channel: grpc.aio.Channel) -> WeakSet[Any]:
    return _calls.setdefault(channel, WeakSet())


async def close_channel(channel: grpc.aio.Channel, grace: float | None = None) -> None:
    await channel.close(grace)
    calls = _calls.pop(channel, WeakSet())
    # The garbage collector may add and remove calls at any moment, so the set cannot be iterated.
    with contextlib.suppress(KeyError):
        while True:
            call = calls.pop()
            call.cancel()
            with contextlib.suppress(AttributeError):
                call._cython_call = _Ended(call._cython_call)


class _Ended:
    def __init__(self, native: Any) -> None:
        self._status, self._initial_metadata = native._status, native._initial_metadata
        for name in ("done", "cancelled", "is_locally_cancelled", "is_ok", "time_remaining"):
            answer = getattr(native, name)()
            setattr(self, name, lambda answer=answer: answer)

    def add_done_callback(self, callback: Callable[[], object]) -> None:
        callback()

    async def status(self) -> Any:
        return self._status

    async def initial_metadata(self) -> Any:
        return self._initial_metadata

    async def receive_serialized_message(self) -> Any:
        return grpc.aio.EOF
