import { Metadata } from "@grpc/grpc-js";
import { context, propagation, type TextMapSetter } from "@opentelemetry/api";

const SETTER: TextMapSetter<Metadata> = { set: (metadata, key, value) => metadata.set(key, value) };

/**
 * Builds the metadata of a new call, with the active trace as W3C `traceparent`. The metadata is empty in a program
 * without an OpenTelemetry SDK. This is not a gRPC interceptor, because that would add overhead to each call and
 * message.
 */
export function traced(): Metadata {
  const metadata = new Metadata();
  propagation.inject(context.active(), metadata, SETTER);
  return metadata;
}
