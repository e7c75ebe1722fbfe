import assert from "node:assert/strict";
import { test } from "node:test";
import { KeyServers } from "../../services/access/key-servers.js";
import type { NamedFiles } from "../../services/config/named-files.js";
import { proxyFor } from "../../services/config/proxy.js";
import { until } from "../../services/model/async/waiting.js";
import { Endpoint } from "../../services/monitoring/webhook/endpoint.js";
import { Cleanup } from "../support/cleanup.js";
import { EnvironmentProxy, namedLocally } from "../support/environment-proxy.js";

test("NO_PROXY takes domains, addresses, networks, ranges and ports, and loopback needs no entry", () => {
  const NO_PROXY =
    "Corp.test, .dot.test *.star.test,port.test:443,10.0.0.0/8,fd00::/8,[2001:db8::1]:8,192.0.2.1-192.0.2.9";
  const isDirect = (host: string) => !proxyFor(new URL(`https://${host}`), { HTTPS_PROXY: "proxy:1", NO_PROXY });
  const direct = "corp.test a.corp.test. dot.test a.star.test port.test 10.1.2.3 [fd00::5] [2001:db8::1]:8 192.0.2.5";
  for (const host of [...direct.split(" "), "localhost", "127.0.0.2", "[::1]"]) assert(isDirect(host), host);
  for (const host of ["acorp.test", "port.test:8", "192.0.2.10", "[2001:db8::1]"]) assert(!isDirect(host), host);
});

test("the webhook, the keys of an issuer and telemetry go through the proxy", async (t) => {
  const proxy = await EnvironmentProxy.start(Cleanup.of(t));
  Object.assign(process.env, proxy.env, { grpc_proxy: "", http_proxy: "", https_proxy: "" });
  const url = new URL(namedLocally(t, proxy.env.HTTP_PROXY!));
  const secure = `https://${url.host}/`;
  const tunnel = `CONNECT ${url.host} HTTP/1.1`;
  const files = { open: async () => ({ value: [] }) } as unknown as NamedFiles;
  for (const webhookUrl of [url.href, secure])
    assert(await (await Endpoint.open({ webhookUrl, webhookSecretFile: "secret" }, files))?.send("id", "{}"));
  const servers = new KeyServers({ works: () => undefined, failed: () => undefined });
  const keys = servers.keysAt({ issuer: "a", url: secure, ca: undefined, token: undefined });
  await assert.rejects(async () => await keys({ alg: "ES256" }, { payload: "", signature: "" }));
  assert.deepEqual(proxy.asked.splice(0), [`POST ${url.href} HTTP/1.1`, tunnel, tunnel]);

  const zipkin = `http://zipkin.${url.host}/spans`;
  Object.assign(process.env, { OTEL_EXPORTER_OTLP_ENDPOINT: url.origin, OTEL_EXPORTER_OTLP_METRICS_PROTOCOL: "grpc" });
  Object.assign(process.env, { OTEL_TRACES_EXPORTER: "otlp,zipkin", OTEL_EXPORTER_ZIPKIN_ENDPOINT: zipkin });
  const { shutdownTelemetry } = await import("../../services/monitoring/telemetry/register.js");
  const { metrics, trace } = await import("@opentelemetry/api");
  trace.getTracer("test").startSpan("span").end();
  metrics.getMeter("test").createCounter("count").add(1);
  await shutdownTelemetry();
  await until({ msMax: 30_000, pauseMs: 20 }, () => new Set(proxy.asked).size > 2);
  assert.deepEqual(
    new Set(proxy.asked),
    new Set([`POST ${url.href}v1/traces HTTP/1.1`, `POST ${zipkin} HTTP/1.1`, tunnel]),
  );
});
