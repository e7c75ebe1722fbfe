"""Large transactions of the asynchronous client, which resume after a broken connection."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable
from typing import Any, TypeAlias

import grpc
import grpc.aio

from safefile.aio.connection import Connection, ending_in_loop, is_own, metadata
from safefile.aio.source import AsyncSource
from safefile.aio.upload import ExpiredError, Stream
from safefile.options import TreeOptions
from safefile.own_locks import changed_by
from safefile.tree_state import ENDED, SILENT, TreeState
from safefile.tree_transaction import TreeTransaction
from safefile.v1.tree_service_pb2 import ChangeTreeRequest, ChangeTreeResponse, TreeResult
from safefile.v1.tree_service_pb2_grpc import TreeServiceStub

_Stream: TypeAlias = Stream[ChangeTreeRequest, ChangeTreeResponse]


async def change_tree(connection: Connection, volume: str, steps: TreeTransaction, options: TreeOptions) -> TreeResult:
    state = TreeState(volume, steps, options, AsyncSource, connection.retry())
    paths = [path for step in steps.steps for path in changed_by(step.operation)]
    with connection.own_locks.claim(state.header, paths):
        return await _run(connection, state, options)


async def _run(connection: Connection, state: TreeState[AsyncSource], options: TreeOptions) -> TreeResult:
    for content in state.unmeasured():
        async for piece in content.source.pieces(0):
            state.check_cancel()
            content.measure(piece)
        content.end_measuring()
        # Bytes in memory give no other task a turn.
        await asyncio.sleep(0)
    while True:
        state.check_cancel()
        try:
            return await _attempt(connection, state, options)
        except Exception as failure:
            await connection.wait(state.pause_after(failure), options.get("cancel"))


async def _attempt(connection: Connection, state: TreeState[AsyncSource], options: TreeOptions) -> TreeResult:
    call: Any = TreeServiceStub(connection.channel).ChangeTree(metadata=metadata())
    stream: _Stream = Stream(call, connection.settings.idle_timeout)
    try:
        with ending_in_loop(options.get("cancel"), call.cancel):
            await _send(stream, state.opening())
            while not state.is_ready and state.result is None:
                await _receive(stream, state)
            if state.result is None and await _send_contents(stream, state):
                await stream.end()
            while state.result is None:
                await _receive(stream, state)
            # Waits for the status, too: to cancel the call instead would reset its stream.
            with contextlib.suppress(ExpiredError, grpc.RpcError):
                await stream.read()
            return state.result
    except ExpiredError as error:
        raise state.broken(SILENT) from error
    except asyncio.CancelledError as error:
        if is_own(call, options.get("cancel")):
            raise state.cancelled() from error
        raise
    except grpc.RpcError as error:
        raise state.failed(error) from error
    finally:
        call.cancel()


async def _send_contents(stream: _Stream, state: TreeState[AsyncSource]) -> bool:
    for content, start in state.lacking():
        async with contextlib.aclosing(content.source.pieces(start)) as pieces:
            async for piece in pieces:
                if not await _send(stream, state.chunks(content, piece)):
                    return False
    return await _send(stream, state.closing())


async def _send(stream: _Stream, messages: Iterable[ChangeTreeRequest]) -> bool:
    """Returns False when the call has ended. The answers say why."""
    for message in messages:
        if not await stream.write(message):
            return False
    return True


async def _receive(stream: _Stream, state: TreeState[AsyncSource]) -> None:
    answer = await stream.read()
    if answer is None:
        raise state.broken(ENDED)
    state.hear(answer)
