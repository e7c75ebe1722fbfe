"""OpenTelemetry's SDK and its instrumentation of gRPC, when SAFEFILE_DRIVER_OTLP names a receiver."""

import os
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def tracing() -> Iterator[None]:
    """Exports the spans of the block, at the latest at its end."""
    receiver = os.environ.get("SAFEFILE_DRIVER_OTLP")
    if not receiver:
        yield
        return
    # Imported here, so that other drivers start sooner.
    from opentelemetry import trace
    from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    from opentelemetry.instrumentation.grpc import GrpcAioInstrumentorClient, GrpcInstrumentorClient
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import BatchSpanProcessor

    provider = TracerProvider()
    provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter(f"{receiver}/v1/traces")))
    trace.set_tracer_provider(provider)
    GrpcInstrumentorClient().instrument()
    GrpcAioInstrumentorClient().instrument()
    try:
        yield
    finally:
        provider.shutdown()
