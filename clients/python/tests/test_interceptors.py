"""Calls under the caller's interceptors, and under OpenTelemetry's instrumentation of gRPC."""

import asyncio
from collections.abc import Iterator
from typing import Any

import grpc
import grpc.aio
import pytest
from opentelemetry import trace
from opentelemetry.instrumentation.grpc import GrpcAioInstrumentorClient, GrpcInstrumentorClient
from opentelemetry.sdk.trace import Span, SpanProcessor, TracerProvider

from safefile import Cancellation, Client, SafefileError, TreeTransaction
from safefile.aio.connection import awaited
from tests.conftest import Replica
from tests.service import PATIENCE, serving
from tests.test_failover import both_clients, in_order, using

__all__ = ["in_order"]


@pytest.fixture
def spans(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[Span]]:
    """Instruments gRPC, and collects the spans as they start."""
    found: list[Span] = []

    class Collector(SpanProcessor):
        def on_start(self, span: Span, parent_context: object = None) -> None:
            found.append(span)

    provider = TracerProvider()
    provider.add_span_processor(Collector())
    monkeypatch.setattr(trace, "get_tracer_provider", lambda: provider)
    instrumentors = (GrpcInstrumentorClient(), GrpcAioInstrumentorClient())
    for each in instrumentors:
        each.instrument()
    yield found
    for each in instrumentors:
        each.uninstrument()


@both_clients
def test_each_kind_of_call_is_a_child_of_the_callers_span(
    kind: Any, spans: list[Span], replica: Replica, folder: str
) -> None:
    async def work(client: Any) -> None:
        watch = client.watch(folder)
        await awaited(next(watch) if kind is Client else anext(watch))
        await awaited(client.upload(folder, bytes(2 << 20)))
        await awaited(client.change_tree(TreeTransaction().write(folder, b"a")))
        assert (await awaited(client.update(folder, lambda old: old + b"b"))).content == b"ab"
        with pytest.raises(FileExistsError):
            await awaited(client.upload(folder, bytes(2 << 20), if_revision=0))

    with trace.get_tracer("test").start_as_current_span("caller") as caller:
        using(kind(replica.address), work)
    names = [span.name.rpartition("/")[2] for span in spans if span.parent == caller.get_span_context()]
    assert names[:6] == ["WatchFiles", "UploadFile", "ChangeTree", "ReadFile", "WriteFile", "UploadFile"]


@both_clients
@pytest.mark.parametrize("verb", ["write", "read", "upload"])
def test_the_server_gets_one_traceparent_and_the_cancellation(kind: Any, verb: str, spans: list[Span]) -> None:
    cancel = Cancellation()

    def cancel_when_waiting() -> bool:
        assert a.waiting.acquire(timeout=PATIENCE)
        cancel.cancel()
        return a.left.wait(PATIENCE)

    async def work(client: Any) -> None:
        has_left = asyncio.get_running_loop().run_in_executor(None, cancel_when_waiting)
        with pytest.raises(SafefileError, match="cancelled"):
            await awaited(getattr(client, verb)("a", *([] if verb == "read" else [b"x"]), cancel=cancel))
        assert await has_left

    with serving() as a, serving() as b, trace.get_tracer("test").start_as_current_span("caller"):
        a.silent = True
        using(kind([a.address, b.address]), work)
    _, call = spans
    assert [int(each.split("-")[2], 16) for each in a.traceparents] == [call.context.span_id]


class Waiting(grpc.UnaryUnaryClientInterceptor, grpc.StreamUnaryClientInterceptor, grpc.UnaryStreamClientInterceptor):
    """Waits for each answer, and turns a stream into a generator."""

    def __init__(self) -> None:
        self.codes: list[str] = []

    def intercept_unary_unary(self, continuation: Any, *arguments: Any, **_: Any) -> Any:
        call = continuation(*arguments)
        self.codes.append(call.code().name)
        return call

    intercept_stream_unary = intercept_unary_unary

    def intercept_unary_stream(self, continuation: Any, *arguments: Any, **_: Any) -> Any:
        yield from continuation(*arguments)


class WaitingInLoop(grpc.aio.UnaryUnaryClientInterceptor):
    def __init__(self) -> None:
        self.codes: list[str] = []

    async def intercept_unary_unary(self, continuation: Any, *arguments: Any, **_: Any) -> Any:
        call = await continuation(*arguments)
        self.codes.append((await call.code()).name)
        return await call


@both_clients
def test_interceptors_and_options_survive_a_failover(kind: Any) -> None:
    interceptor = Waiting() if kind is Client else WaitingInLoop()

    async def work(client: Any) -> None:
        await awaited(client.write("a", b""))
        assert interceptor.codes == ["UNAVAILABLE", "OK"]
        await awaited(client.upload("a", b"x"))
        watch = client.watch()
        await awaited(next(watch) if kind is Client else anext(watch))
        assert await asyncio.to_thread(b.waiting.acquire, timeout=PATIENCE)
        await awaited(watch.close() if kind is Client else watch.aclose())
        assert await asyncio.to_thread(b.left.wait, PATIENCE)

    with serving() as a, serving() as b:
        a.failures = 9
        options = [("grpc.primary_user_agent", "mine")]
        using(kind([a.address, b.address], interceptors=[interceptor], channel_options=options), work)
        with pytest.raises(TypeError, match="interceptor must be"):
            kind(a.address, interceptors=[print])
    assert "mine" in str(b.metadata[0]["user-agent"])
