"""The calls on the channel of a client for asyncio, with the interfaces of grpc.aio."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Generator
from typing import Any

import grpc.aio

from safefile.aio.call_state import CallState


class _Call:
    """The caller's handle."""

    def __init__(self, state: CallState) -> None:
        self._state = state

    def cancel(self) -> bool:
        return self._state.cancel()

    def cancelled(self) -> bool:
        return self._state.is_cancelled

    def done(self) -> bool:
        return self._state.is_done

    def time_remaining(self) -> float | None:
        return self._state.time_remaining()

    def add_done_callback(self, callback: Callable[[Any], object]) -> None:
        self._state.on_done(lambda: callback(self))

    async def initial_metadata(self) -> Any:
        return await self._state.status("initial_metadata")

    async def trailing_metadata(self) -> Any:
        return await self._state.status("trailing_metadata")

    async def code(self) -> Any:
        return await self._state.status("code")

    async def details(self) -> Any:
        return await self._state.status("details")

    async def debug_error_string(self) -> Any:
        return await self._state.status("debug_error_string")

    async def wait_for_connection(self) -> None:
        await self._state.receive(lambda call: call.wait_for_connection())


@grpc.aio.UnaryUnaryCall.register
class _UnaryResponse(_Call):
    def __await__(self) -> Generator[Any, None, Any]:
        return self._state.message(lambda call: call).__await__()


@grpc.aio.UnaryStreamCall.register
class _StreamResponse(_Call):
    def __del__(self) -> None:
        # Nobody can read the stream any more.
        self._state.drop()

    def cancel_threadsafe(self) -> None:
        self._state.drop()

    async def read(self) -> Any:
        message = await self._state.message(lambda call: call.read())
        self._state.route.heard()
        return message

    async def __aiter__(self) -> AsyncIterator[Any]:
        while (message := await self.read()) is not grpc.aio.EOF:
            yield message


class _StreamRequest(_Call):
    async def write(self, request: Any) -> None:
        await self._state.write(request)

    async def done_writing(self) -> None:
        await self._state.write(None)


@grpc.aio.StreamUnaryCall.register
class _StreamUnary(_StreamRequest, _UnaryResponse):
    pass


@grpc.aio.StreamStreamCall.register
class _StreamStream(_StreamRequest, _StreamResponse):
    pass


CALLS: dict[str, type[_Call]] = {
    "unary_unary": _UnaryResponse,
    "unary_stream": _StreamResponse,
    "stream_unary": _StreamUnary,
    "stream_stream": _StreamStream,
}
