import { register } from "node:module";
import { NodeSDK } from "@opentelemetry/sdk-node";

/** Starts OpenTelemetry as a program would. Without `endpoint` it only propagates the active context. */
export async function startTelemetry(endpoint: string | undefined): Promise<NodeSDK> {
  const traces = endpoint ? await exporting(endpoint) : { spanProcessors: [], instrumentations: [] };
  const sdk = new NodeSDK({ ...traces, metricReaders: [], logRecordProcessors: [], autoDetectResources: false });
  sdk.start();
  return sdk;
}

async function exporting(endpoint: string) {
  process.env.OTEL_EXPORTER_OTLP_ENDPOINT = endpoint;
  process.env.OTEL_EXPORTER_OTLP_PROTOCOL = "http/protobuf";
  process.env.OTEL_EXPORTER_OTLP_COMPRESSION = "gzip";
  const from = import.meta.resolve("@opentelemetry/instrumentation-grpc");
  register("@opentelemetry/instrumentation/hook.mjs", from, { data: { include: ["@grpc/grpc-js"] } });
  const { GrpcInstrumentation } = await import("@opentelemetry/instrumentation-grpc");
  return { instrumentations: [new GrpcInstrumentation()] };
}
