"""A service in this process that behaves as a test wants."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent import futures
from contextlib import contextmanager
from typing import Any

import grpc

from safefile.replica_version import VERSION, VERSION_HEADER
from safefile.v1.common_pb2 import MutationResult
from safefile.v1.file_ops_service_pb2 import (
    ReadFileRequest,
    ReadFileResponse,
    UploadFileRequest,
    UploadFileResponse,
    WatchFilesRequest,
    WatchFilesResponse,
    WriteFileRequest,
    WriteFileResponse,
)
from safefile.v1.file_ops_service_pb2_grpc import FileOpsServiceServicer, add_FileOpsServiceServicer_to_server

# How long a test waits for what must come. Only a test that fails reaches it.
PATIENCE = 120.0


class Service(FileOpsServiceServicer):
    """Fails `failures` times with UNAVAILABLE, then answers."""

    def __init__(self) -> None:
        self.failures = 0
        self.failure_code = grpc.StatusCode.UNAVAILABLE
        """How writes and reads fail."""
        self.events: list[WatchFilesResponse] = []
        self.requests: list[Any] = []
        self.metadata: list[dict[str, str | bytes]] = []
        self.parts: list[ReadFileResponse] = []
        self.uploads: list[list[UploadFileRequest]] = []
        self.upload_messages = 1
        """After how many messages an upload fails."""
        self.waiting = threading.Semaphore(0)
        """Released by each call that has all its requests and gets no further answer."""
        self.left = threading.Event()
        """Set when the client has left such a call."""
        self.silent = False
        self.on_failure: Callable[[], object] = bool
        self.address = ""
        self.stop: Callable[[], object] = bool
        self.traceparents: list[str] = []

    def WriteFile(self, request: WriteFileRequest, context: Any) -> WriteFileResponse:
        self._note(request, context)
        return WriteFileResponse(result=MutationResult(request_id=request.options.request_id))

    def ReadFile(self, request: ReadFileRequest, context: Any) -> Iterator[ReadFileResponse]:
        self._note(request, context)
        yield from self.parts
        if self.silent:
            self._wait(context)

    def WatchFiles(self, request: WatchFilesRequest, context: Any) -> Iterator[WatchFilesResponse]:
        self.requests.append(WatchFilesRequest.FromString(request.SerializeToString()))
        yield WatchFilesResponse(resume_token=f"{len(self.requests)}")
        yield from self.events
        if len(self.requests) <= self.failures:
            context.abort(grpc.StatusCode.UNAVAILABLE, "drains")
        self._wait(context)

    def UploadFile(self, request_iterator: Iterator[UploadFileRequest], context: Any) -> UploadFileResponse:
        received: list[UploadFileRequest] = []
        self.uploads.append(received)
        self._note_trace(context)
        for request in request_iterator:
            received.append(request)
            if len(self.uploads) <= self.failures and len(received) >= self.upload_messages:
                context.abort(grpc.StatusCode.UNAVAILABLE, "drains")
        if self.silent:
            self._wait(context)
        return UploadFileResponse(result=MutationResult(request_id=received[0].header.options.request_id))

    def _note_trace(self, context: Any) -> None:
        self.traceparents += [value for key, value in context.invocation_metadata() if key == "traceparent"]

    def _note(self, request: Any, context: Any) -> None:
        self._note_trace(context)
        self.requests.append(request)
        self.metadata.append(dict(context.invocation_metadata()))
        if len(self.requests) <= self.failures:
            self.on_failure()
            context.abort(self.failure_code, "drains")
        if self.silent and not self.parts:
            self._wait(context)

    def _wait(self, context: Any) -> None:
        """Waits until the client has gone."""
        gone = threading.Event()
        self.waiting.release()
        # A call that has already ended takes no callback.
        if context.add_callback(gone.set):
            gone.wait()
        self.left.set()


class _Versioned(grpc.ServerInterceptor):
    """Names the version before the first message of each answer, as a replica does."""

    def intercept_service(self, continuation: Any, handler_call_details: Any) -> Any:
        handler = continuation(handler_call_details)
        if handler is None:
            return None
        kind = "_".join(
            "stream" if each else "unary" for each in (handler.request_streaming, handler.response_streaming)
        )
        answer = getattr(handler, kind)

        def single(request: Any, context: Any) -> Any:
            message = answer(request, context)
            context.send_initial_metadata([(VERSION_HEADER, VERSION)])
            return message

        def several(request: Any, context: Any) -> Iterator[Any]:
            for count, message in enumerate(answer(request, context)):
                if count == 0:
                    context.send_initial_metadata([(VERSION_HEADER, VERSION)])
                yield message

        return handler._replace(**{kind: several if handler.response_streaming else single})


@contextmanager
def serving(
    address: str = "127.0.0.1:0", tls: grpc.ServerCredentials | None = None, handlers: Sequence[Any] = ()
) -> Iterator[Service]:
    service = Service()  # type: ignore[abstract]
    server = grpc.server(futures.ThreadPoolExecutor(max_workers=8), list(handlers), [_Versioned()])
    add_FileOpsServiceServicer_to_server(service, server)
    port = server.add_secure_port(address, tls) if tls else server.add_insecure_port(address)
    service.address = f"{address.partition(':')[0]}:{port}"
    service.stop = lambda: server.stop(None).wait()
    server.start()
    try:
        yield service
    finally:
        server.stop(None).wait()
