"""What the parts of a client for captures, snapshots and the past have in common."""

from __future__ import annotations

from typing import TypeVar

import grpc.aio

from safefile.aio.connection import Connection, Incoming, metadata
from safefile.aio.follow import Watch
from safefile.cancellation import Cancellation
from safefile.options import CallOptions, plan_of

A = TypeVar("A")
Q = TypeVar("Q")


class Service:
    """Makes the calls of one service."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def _volume(self, options: CallOptions) -> str:
        return options.get("volume", self._connection.settings.volume)

    async def _ask(self, method: grpc.aio.UnaryUnaryMultiCallable[Q, A], request: Q, options: CallOptions) -> A:
        return await self._connection.unary(method, request, plan_of(self._connection.settings, options))

    def _stream(
        self,
        method: grpc.aio.UnaryStreamMultiCallable[Q, A],
        request: Q,
        cancel: Cancellation | None,
        *,
        breaks_max: float = 0,
    ) -> Watch[A]:
        """A stream that begins again by the same request, at most `breaks_max` times after a message."""
        begun, is_new = 0, True

        def start(_: str) -> Incoming[A]:
            nonlocal is_new
            is_new = True
            return method(request, metadata=metadata())

        def position_of(_: A) -> str | None:
            nonlocal begun, is_new
            begun, is_new = begun + is_new, False
            return "" if begun <= breaks_max else None

        return Watch(self._connection, start, position_of, "", cancel)
