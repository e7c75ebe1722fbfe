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
import { parseServerUrl } from "../../config/secret-urls.js";
import { waitFor } from "../../model/async/waiting.js";
import { EXIT_CONFIG } from "../../model/exit-codes.js";
import { exportFailures } from "./export-failures.js";
import { spanBudget } from "./span-budget.js";
import { spanIds } from "./span-ids.js";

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
  env.OTEL_METRICS_EXPORTER = [...new Set([...others.map((name) => name.trim()), "prometheus"])].join(",");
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

async function start(): Promise<void> {
  addPrometheus(env.SAFEFILE_METRICS_LISTEN);
  const onConsole = env.SAFEFILE_TRACE_CONSOLE === "1" || env.SAFEFILE_TRACE_CONSOLE === "only";
  const traces = onConsole || exports("TRACES");
  const metrics = exports("METRICS");
  if (env.OTEL_SDK_DISABLED?.toLowerCase() === "true" || !(traces || metrics)) return;

  refuseMalformedLogins();
  // The detector `process` is left out: it would export the command line, which may name paths (I15).
  setDefault("OTEL_NODE_RESOURCE_DETECTORS", "host,serviceinstance,env");
  setDefault("OTEL_EXPORTER_OTLP_TIMEOUT", String(EXPORT_MS_MAX));
  // Serve metrics on loopback only, because the endpoint has no authentication. OpenTelemetry's default is all
  // interfaces.
  setDefault("OTEL_EXPORTER_PROMETHEUS_HOST", "127.0.0.1");
  const named =
    env.OTEL_SERVICE_NAME?.trim() || /(^|,)\s*service\.name\s*=\s*[^\s,]/.test(env.OTEL_RESOURCE_ATTRIBUTES ?? "");

  const { routeCollector } = await import("./collector-proxy.js");
  for (const signal of ["TRACES", "METRICS"] as const) if (exports(signal)) routeCollector(signal);

  // The hook must be registered before anything imports ioredis. It leaves all other modules alone.
  if (traces) register("@opentelemetry/instrumentation/hook.mjs", import.meta.url, { data: { include: ["ioredis"] } });
  const { NodeSDK } = await import("@opentelemetry/sdk-node");
  const { setGlobalErrorHandler } = await import("@opentelemetry/core");
  setGlobalErrorHandler((error) => exportFailures.failed(error));
  if (metrics && !env.OTEL_LOG_LEVEL?.trim()) await warnOfClosedPort();
  const sdk = new NodeSDK({
    ...(named ? {} : { serviceName: "safefile" }),
    ...(onConsole ? { spanProcessors: [await consoleTraces()] } : traces ? {} : { spanProcessors: [] }),
    ...(metrics ? {} : { metricReaders: [] }),
    ...(onConsole || env.OTEL_TRACES_SAMPLER?.trim() ? {} : { sampler: await defaultSampler() }),
    idGenerator: spanIds,
    logRecordProcessors: [],
    instrumentations: traces ? [(await import("./redis.js")).redisSpans()] : [],
  });
  sdk.start();
  isMeasured = true;
  isTraced = traces;
  shutdown = () => sdk.shutdown();
}

/**
 * The default sampler. It follows the sampling decision in the caller's trace context. Without one, the rate limit
 * `spanBudget` decides.
 */
async function defaultSampler() {
  const { ParentBasedSampler, SamplingDecision } = await import("@opentelemetry/sdk-trace");
  spanBudget.isInUse = true;
  const shouldSample = () => ({
    decision: spanBudget.admitsCall() ? SamplingDecision.RECORD_AND_SAMPLED : SamplingDecision.NOT_RECORD,
  });
  return new ParentBasedSampler({ root: { shouldSample, toString: () => "SpanBudget" } });
}

/**
 * Hooks into OpenTelemetry's diagnostic log, the only place where it reports a failed Prometheus listener or an export
 * timeout.
 */
async function warnOfClosedPort(): Promise<void> {
  const { diag, DiagLogLevel } = await import("@opentelemetry/api");
  const error = (problem: unknown): void => {
    if (typeof problem === "string" && problem.includes("metrics export")) exportFailures.failed(problem);
    if (!(problem instanceof Error && "syscall" in problem && problem.syscall === "listen")) return;
    const message = `Metrics are not served: ${problem.message}. Choose another address with metricsListen.`;
    process.emitWarning(message);
    exportFailures.portClosed(message);
  };
  diag.setLogger({ error, warn: error, info: error, debug: error, verbose: error }, DiagLogLevel.ERROR);
}

async function consoleTraces() {
  if (exports("TRACES"))
    process.emitWarning("SAFEFILE_TRACE_CONSOLE prints traces instead of exporting them: unset one of the two.");
  const { TraceConsole } = await import("./console.js");
  return new TraceConsole({ operationsOnly: env.SAFEFILE_TRACE_CONSOLE === "only" });
}

// Worker threads load this module as well, but measure nothing.
if (isMainThread) await start();
