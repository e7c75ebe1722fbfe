"""Hands the active OpenTelemetry trace to the server."""

from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

Metadata = tuple[tuple[str, str], ...]

# The program's own propagators add baggage, which may hold secrets, and headers that gRPC does not take.
_W3C = TraceContextTextMapPropagator()


def trace_metadata() -> Metadata:
    """The active span as W3C `traceparent` and `tracestate`. Empty in a program without one."""
    carrier: dict[str, str] = {}
    _W3C.inject(carrier)
    return tuple(carrier.items())
