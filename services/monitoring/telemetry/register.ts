/**
 * Starts OpenTelemetry before the service is loaded:
 * `node --import ./dist/services/monitoring/telemetry/register.js main.js`.
 *
 * The standard variables (OTEL_TRACES_EXPORTER, OTEL_EXPORTER_OTLP_ENDPOINT, …) and the setting `metricsListen` say
 * what is exported. When they name no exporter, the SDK is not loaded and no spans are made. Calls still get a trace id
 * (`rpc.ts`).
 */

import { register } from "node:module";
import { isMainThread } from "node:worker_threads";
import type { Sampler } from "@opentelemetry/sdk-trace";
import { parseServerUrl } from "../../config/secret-urls.js";
import { waitFor } from "../../model/async/waiting.js";
import { EXIT_CONFIG } from "../../model/exit-codes.js";
import { VERSION } from "../../model/version.js";
import { BACKGROUND, spanBudget } from "./span-budget.js";
import { spanIds } from "./span-ids.js";
import { telemetryWarnings } from "./warnings.js";

const { env } = process;

/** How long a shutdown waits for the last spans, so that an unreachable collector does not delay it. */
const FLUSH_MS_MAX = 2_000;

/**
 * The timeout for one export, including its retries. It is shorter than OpenTelemetry's default of 10 s, because a
 * running export keeps the process from exiting. OTEL_EXPORTER_OTLP_TIMEOUT overrides it.
 */
const EXPORT_MS_MAX = 2_000;

/** Whether traces or metrics are exported or printed. */
export let isMeasured = false;
export let isTraced = false;

let shutdown: () => Promise<void> = async () => undefined;

/** Exports what is left, for a bounded time, and stops. Never throws, so that telemetry cannot disturb a shutdown. */
export async function shutdownTelemetry(): Promise<void> {
  await waitFor(shutdown(), FLUSH_MS_MAX).catch(() => undefined);
}

/** Whether the environment asks to export `signal`, by naming either an exporter or an OTLP endpoint. */
function exports(signal: "TRACES" | "METRICS"): boolean {
  const exporter = env[`OTEL_${signal}_EXPORTER`]?.trim();
  if (exporter) return exporter !== "none";
  return Boolean(env.OTEL_EXPORTER_OTLP_ENDPOINT || env[`OTEL_EXPORTER_OTLP_${signal}_ENDPOINT`]);
}

/**
 * Sets an environment variable if it is unset or blank. OpenTelemetry would replace a blank value by its own default.
 */
function setDefault(name: string, value: string): void {
  if (!env[name]?.trim()) env[name] = value;
}

/**
 * Adds a Prometheus exporter at the address `metricsListen` to the exporters in OpenTelemetry's environment variables.
 * A malformed address is ignored here, because the replica rejects it later.
 */
function addPrometheus(address: string | undefined): void {
  const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(address?.trim() ?? "") ?? [];
  if (host === undefined) return;
  const others = exports("METRICS") ? (env.OTEL_METRICS_EXPORTER?.trim() || "otlp").split(",") : [];
  const names = others.map((name) => name.trim());
  env.OTEL_METRICS_EXPORTER = [...new Set([...(names.includes("none") ? [] : names), "prometheus"])].join(",");
  env.OTEL_EXPORTER_PROMETHEUS_HOST = host;
  env.OTEL_EXPORTER_PROMETHEUS_PORT = port;
}

/** Ends the process if the URL of a collector has a login and is malformed, because the SDK would quote it (I15). */
function refuseMalformedLogins(): void {
  for (const [name, text = ""] of Object.entries(env)) {
    if (!/^OTEL_EXPORTER_\w+_ENDPOINT$/.test(name) || !text.includes("@") || text.startsWith("unix")) continue;
    if (parseServerUrl(text.includes("://") ? text : `https://${text}`)) continue;
    process.stderr.write(`${name} is no valid URL. In a password, percent-encode / ? # and %.\n`);
    process.exit(EXIT_CONFIG);
  }
}

/** Calls `make` while these variables are unset. */
function without<T>(names: readonly string[], make: () => T): T {
  const hidden = Object.entries(env).filter(([name]) => names.includes(name));
  for (const [name] of hidden) delete env[name];
  try {
    return make();
  } finally {
    Object.assign(env, Object.fromEntries(hidden));
  }
}

/**
 * Removes the registration of an agent that a platform has injected, as through NODE_OPTIONS. The API takes only the
 * first registration, so the replica's own exporters would get nothing. `disable` of the API would not do, because it
 * keeps the agent's version of the API, and then refuses any other. The agent's own instruments go on working.
 */
function displaceAgent(): void {
  const key = Symbol.for("opentelemetry.js.api.1");
  const { trace, metrics } = Reflect.get(globalThis, key) ?? {};
  Reflect.deleteProperty(globalThis, key);
  if (trace || metrics)
    telemetryWarnings.add(
      "Another OpenTelemetry SDK was loaded first, as by an injected agent. The replica exports its own traces and metrics, by the OTEL_ variables and metricsListen. It needs no agent, and an agent's spans of Redis may name paths.",
    );
}

/** The Prometheus exporter puts its host into a URL without brackets, and at an IPv6 address answers only 400. */
function serveAtIpv6(sdk: object): void {
  const readers: object[] = Reflect.get(sdk, "_meterProviderConfig")?.readers ?? [];
  for (const reader of readers) if ("_baseUrl" in reader) reader._baseUrl = "http://localhost/";
}

/** Names the standard variables that ask for something which a replica does not do. */
function warnOfUnused(): void {
  if (env.OTEL_CONFIG_FILE?.trim())
    telemetryWarnings.add("OTEL_CONFIG_FILE is not read. Use the other OTEL_ variables instead.");
  if (!["", "none"].includes(env.OTEL_LOGS_EXPORTER?.trim() ?? ""))
    telemetryWarnings.add("OTEL_LOGS_EXPORTER has no effect. Collect the log from standard output.");
  if (env.OTEL_EXPORTER_ZIPKIN_ENDPOINT?.trim() && !env.OTEL_TRACES_EXPORTER?.trim())
    telemetryWarnings.add("OTEL_EXPORTER_ZIPKIN_ENDPOINT has no effect without OTEL_TRACES_EXPORTER=zipkin.");
}

/**
 * Obeys OTEL_SDK_DISABLED, and returns whether it is set. Platforms set it for all programs, so it does not override
 * `metricsListen`, which is meant for this one.
 */
function obeyDisabled(): boolean {
  const value = env.OTEL_SDK_DISABLED?.trim().toLowerCase() || "false";
  if (value !== "true") {
    if (value !== "false") telemetryWarnings.add("OTEL_SDK_DISABLED is neither true nor false, and counts as false.");
    return false;
  }
  if (exports("TRACES") || exports("METRICS") || env.SAFEFILE_TRACE_CONSOLE)
    telemetryWarnings.add("OTEL_SDK_DISABLED is true, so nothing is traced or pushed. Only metricsListen is served.");
  env.OTEL_TRACES_EXPORTER = "none";
  env.OTEL_METRICS_EXPORTER = "none";
  return true;
}

async function start(): Promise<void> {
  warnOfUnused();
  const isDisabled = obeyDisabled();
  addPrometheus(env.SAFEFILE_METRICS_LISTEN);
  const onConsole = !isDisabled && (env.SAFEFILE_TRACE_CONSOLE === "1" || env.SAFEFILE_TRACE_CONSOLE === "only");
  const traces = onConsole || exports("TRACES");
  const metrics = exports("METRICS");
  if (!traces && !metrics) return;

  refuseMalformedLogins();
  // The detector `process` is left out: it would export the command line, which may name paths (I15).
  setDefault("OTEL_NODE_RESOURCE_DETECTORS", "host,serviceinstance,env");
  setDefault("OTEL_EXPORTER_OTLP_TIMEOUT", String(EXPORT_MS_MAX));
  // Serve metrics on loopback only, because the endpoint has no authentication. OpenTelemetry's default is all
  // interfaces.
  setDefault("OTEL_EXPORTER_PROMETHEUS_HOST", "127.0.0.1");

  const { routeCollector } = await import("./collector-proxy.js");
  for (const signal of ["TRACES", "METRICS"] as const) if (exports(signal)) routeCollector(signal);

  // The hook must be registered before anything imports ioredis. It leaves all other modules alone.
  if (traces) register("@opentelemetry/instrumentation/hook.mjs", import.meta.url, { data: { include: ["ioredis"] } });
  const { NodeSDK } = await import("@opentelemetry/sdk-node");
  const { defaultResource, resourceFromAttributes } = await import("@opentelemetry/resources");
  const { hearDiagnostics } = await import("./diagnostics.js");
  const { checkCollectorHeaders } = await import("./collector-headers.js");
  displaceAgent();
  hearDiagnostics(env.OTEL_LOG_LEVEL);
  checkCollectorHeaders(env);
  const options = {
    // The detector `env` overrides these.
    resource: defaultResource().merge(
      resourceFromAttributes({ "service.name": "safefile", "service.version": VERSION }),
    ),
    ...(env.OTEL_SERVICE_NAME?.trim() ? { serviceName: env.OTEL_SERVICE_NAME.trim() } : {}),
    ...(onConsole ? { spanProcessors: [await consoleTraces()] } : traces ? {} : { spanProcessors: [] }),
    ...(metrics ? {} : { metricReaders: [] }),
    ...(onConsole || env.OTEL_TRACES_SAMPLER?.trim() ? {} : { sampler: await defaultSampler() }),
    idGenerator: spanIds,
    logRecordProcessors: [],
    instrumentations: traces ? [(await import("./redis.js")).redisSpans()] : [],
  };
  // Both variables have been obeyed above. With OTEL_LOG_LEVEL, the SDK would replace the listener of its diagnostics.
  const sdk = without(["OTEL_SDK_DISABLED", "OTEL_LOG_LEVEL"], () => new NodeSDK(options));
  serveAtIpv6(sdk);
  sdk.start();
  isMeasured = true;
  isTraced = traces;
  shutdown = () => sdk.shutdown();
}

/**
 * The default sampler. It follows the sampling decision in the caller's trace context. Without one, the rate limit
 * `spanBudget` decides, except for background work.
 */
async function defaultSampler() {
  const { ParentBasedSampler, SamplingDecision } = await import("@opentelemetry/sdk-trace");
  spanBudget.isInUse = true;
  const shouldSample: Sampler["shouldSample"] = (_context, _traceId, _name, _kind, attributes) => ({
    decision:
      attributes[BACKGROUND] || spanBudget.admitsCall()
        ? SamplingDecision.RECORD_AND_SAMPLED
        : SamplingDecision.NOT_RECORD,
  });
  return new ParentBasedSampler({ root: { shouldSample, toString: () => "SpanBudget" } });
}

async function consoleTraces() {
  if (exports("TRACES"))
    process.emitWarning("SAFEFILE_TRACE_CONSOLE prints traces instead of exporting them: unset one of the two.");
  const { TraceConsole } = await import("./console.js");
  return new TraceConsole({ operationsOnly: env.SAFEFILE_TRACE_CONSOLE === "only" });
}

// Worker threads load this module as well, but measure nothing.
if (isMainThread) await start();
