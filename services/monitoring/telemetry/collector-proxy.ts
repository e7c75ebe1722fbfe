/**
 * Applies the proxy settings to the telemetry exporters. The OpenTelemetry SDK constructs the exporters itself, and
 * accepts no HTTP agent. So this file sets environment variables for gRPC, and wraps `request` for HTTP.
 */
import http from "node:http";
import https, { type RequestOptions } from "node:https";
import { syncBuiltinESMExports } from "node:module";
import { agentFor, proxyFor } from "../../config/proxy.js";

const { env } = process;

/** Routes the exports of `signal` through the configured proxy, if any. Call this before the SDK starts. */
export function routeCollector(signal: "TRACES" | "METRICS"): void {
  const setting = (name: string): string =>
    env[`OTEL_EXPORTER_OTLP_${signal}_${name}`]?.trim() || env[`OTEL_EXPORTER_OTLP_${name}`]?.trim() || "";
  route(setting("ENDPOINT") || "localhost", setting("PROTOCOL") === "grpc");
  if (signal === "TRACES") route(env.OTEL_EXPORTER_ZIPKIN_ENDPOINT?.trim() || "localhost", false);
}

function route(endpoint: string, isGrpc: boolean): void {
  const url = URL.parse(endpoint.includes("://") ? endpoint : `https://${endpoint}`);
  if (!url?.hostname) return;
  try {
    const proxy = proxyFor(url);
    if (isGrpc) routeGrpc(url, proxy);
    else if (proxy) routeHttp(url);
  } catch (error) {
    process.emitWarning(`Telemetry is exported without the proxy: ${(error as Error).message}.`);
  }
}

const hasOwnGrpcProxy = Boolean(env.grpc_proxy);

/**
 * Sets `grpc_proxy` or `no_grpc_proxy`, which grpc-js prefers to all other proxy variables. This is needed because
 * grpc-js ignores upper-case variables such as HTTPS_PROXY.
 */
function routeGrpc({ hostname }: URL, proxy: URL | undefined): void {
  if (hasOwnGrpcProxy) return;
  if (proxy) env.grpc_proxy = proxy.href;
  else env.no_grpc_proxy = [env.no_grpc_proxy, hostname.replace(/[[\]]/g, "")].filter(Boolean).join(",");
}

/**
 * Patches Node's `request`, so that requests to the collector go through the proxy. Their agent is replaced by a proxy
 * agent with the same TLS options. Requests to other hosts are unchanged.
 */
function routeHttp(collector: URL): void {
  const module = collector.protocol === "https:" ? https : http;
  const agents = new WeakMap<object, http.Agent>();
  module.request = new Proxy(module.request, {
    apply(request, self, given: [unknown, RequestOptions | undefined]) {
      const [url, options] = given;
      // Fall back to the global agent, because the Zipkin exporter passes no agent.
      const own = (options?.agent ?? module.globalAgent) as https.Agent;
      if (
        url instanceof URL &&
        url.origin === collector.origin &&
        typeof options === "object" &&
        own &&
        !own.options.proxyEnv
      ) {
        if (!agents.has(own)) agents.set(own, agentFor(url, own.options));
        given[1] = { ...options, agent: agents.get(own) };
      }
      return Reflect.apply(request, self, given);
    },
  });
  syncBuiltinESMExports();
}
