import { Metadata } from "@grpc/grpc-js";
import { context, isSpanContextValid, trace } from "@opentelemetry/api";

/**
 * Builds the metadata of a new call, with the active trace as W3C `traceparent` and `tracestate`. The metadata is empty
 * in a program without an OpenTelemetry SDK. The program's propagators are not used: they add baggage, which may hold
 * secrets. This is not a gRPC interceptor, because that would add overhead to each call and message.
 */
export function traced(): Metadata {
  const metadata = new Metadata();
  const span = trace.getSpanContext(context.active());
  if (!span || !isSpanContextValid(span)) return metadata;
  const flags = (span.traceFlags & 0xff).toString(16).padStart(2, "0");
  metadata.set("traceparent", `00-${span.traceId}-${span.spanId}-${flags}`);
  const state = span.traceState?.serialize() ?? "";
  // gRPC would fail the call for any other character.
  if (/^[ -~]+$/.test(state)) metadata.set("tracestate", state);
  return metadata;
}
