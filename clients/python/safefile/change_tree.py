"""Large transactions, which resume after a broken connection."""

from __future__ import annotations

import contextlib
import queue
import threading
from collections.abc import Iterable, Iterator

import grpc

from safefile.cancellation import ending
from safefile.connection import Connection
from safefile.options import TreeOptions
from safefile.own_locks import changed_by
from safefile.source import Source
from safefile.trace_context import trace_metadata
from safefile.tree_state import ENDED, SILENT, TreeState
from safefile.tree_transaction import TreeTransaction
from safefile.upload import ExpiredError, Outbox
from safefile.v1.tree_service_pb2 import ChangeTreeRequest, ChangeTreeResponse, TreeResult
from safefile.v1.tree_service_pb2_grpc import TreeServiceStub


def change_tree(connection: Connection, volume: str, steps: TreeTransaction, options: TreeOptions) -> TreeResult:
    state = TreeState(volume, steps, options, Source, connection.retry())
    paths = [path for step in steps.steps for path in changed_by(step.operation)]
    with connection.own_locks.claim(state.header, paths):
        return _run(connection, state, options)


def _run(connection: Connection, state: TreeState[Source], options: TreeOptions) -> TreeResult:
    for content in state.unmeasured():
        for piece in content.source.pieces(0):
            state.check_cancel()
            content.measure(piece)
        content.end_measuring()
    while True:
        state.check_cancel()
        try:
            return _Attempt(connection, state).run(options)
        except Exception as failure:
            connection.wait(state.pause_after(failure), options.get("cancel"))


class _Attempt:
    """One call. The caller's thread reads the contents and runs the callbacks; another one takes the answers."""

    def __init__(self, connection: Connection, state: TreeState[Source]) -> None:
        self._state = state
        self._idle_timeout = connection.settings.idle_timeout
        self._outbox: Outbox[ChangeTreeRequest] = Outbox(self._idle_timeout)
        self._answers: queue.SimpleQueue[ChangeTreeResponse | Exception | None] = queue.SimpleQueue()
        self._call = TreeServiceStub(connection.channel).ChangeTree(self._outbox, metadata=trace_metadata())

    def run(self, options: TreeOptions) -> TreeResult:
        state = self._state
        listener = threading.Thread(target=self._listen, name="safefile-tree", daemon=True)
        try:
            listener.start()
            with ending(options.get("cancel"), self._call.cancel):
                self._send(state.opening())
                while not state.is_ready and state.result is None:
                    self._receive()
                if state.result is None:
                    self._send(self._contents())
                self._outbox.end()
                while state.result is None:
                    self._receive()
                # Waits for the status, too: to cancel the call instead would reset its stream.
                listener.join(self._idle_timeout)
                return state.result
        except ExpiredError as error:
            raise state.broken(SILENT) from error
        finally:
            self._call.cancel()
            self._outbox.close()

    def _contents(self) -> Iterator[ChangeTreeRequest]:
        for content, start in self._state.lacking():
            with contextlib.closing(content.source.pieces(start)) as pieces:
                for piece in pieces:
                    yield from self._state.chunks(content, piece)
        yield from self._state.closing()

    def _send(self, messages: Iterable[ChangeTreeRequest]) -> None:
        """Stops when the call has ended. The answers say why."""
        for message in messages:
            if not self._outbox.put(message):
                return

    def _receive(self) -> None:
        try:
            answer = self._answers.get(timeout=self._idle_timeout)
        except queue.Empty as error:
            raise ExpiredError from error
        if answer is None:
            raise self._state.broken(ENDED)
        if isinstance(answer, grpc.RpcError):
            self._state.check_cancel()
            raise self._state.failed(answer) from answer
        if isinstance(answer, Exception):
            # An interceptor has raised it.
            raise answer
        self._state.hear(answer)

    def _listen(self) -> None:
        try:
            for answer in self._call:
                self._answers.put(answer)
            self._answers.put(None)
        except Exception as error:
            self._answers.put(error)
        finally:
            self._outbox.close()
