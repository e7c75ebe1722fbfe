/** Telemetry is exported as the variables say, or the replica says why not. */

import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { VERSION } from "../../../services/model/version.js";
import { collect } from "../../clients/fake-server.js";
import { Cleanup } from "../../support/cleanup.js";
import { eventually } from "../../support/eventually.js";
import { startOtlpSink } from "../../support/otlp.js";
import { freePort } from "../../support/redis.js";
import { startWorld } from "../../support/world.js";

async function parts(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const [sink, port] = await Promise.all([startOtlpSink({ cleanup }), freePort()]);
  const scrape = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return { cleanup, sink, port, scrape };
}

test("OTEL_SDK_DISABLED stops all exports but metricsListen, which may be an IPv6 address", async (t) => {
  const { cleanup, sink, port, scrape } = await parts(t);
  const { client, replica } = await startWorld(cleanup, {
    ...sink.env,
    OTEL_METRICS_EXPORTER: "otlp",
    OTEL_SDK_DISABLED: "true",
    SAFEFILE_METRICS_LISTEN: `[::ffff:127.0.0.1]:${port}`,
  });
  await client.write("a", "1");
  assert.match(await scrape(), /^safefile_replica_serving/m);
  await replica.stop();
  assert.match(replica.logs(), /OTEL_SDK_DISABLED is true/);
  assert.deepEqual(sink.bodies(), []);
});

test("I15: malformed headers for the collector are logged without their text, and stop no export", async (t) => {
  const { cleanup, sink } = await parts(t);
  const { client, replica } = await startWorld(cleanup, {
    ...sink.env,
    OTEL_EXPORTER_OTLP_HEADERS: "a=canary%20b,canary,Authorization: Basic canary==,b=canary%,c=canary%0Ab,d=canary;b,",
    OTEL_EXPORTER_OTLP_TRACES_HEADERS: " e = canary== ",
  });
  await client.write("a", "1");
  await replica.stop();
  assert.match(replica.logs(), /"level":40.*OTEL_EXPORTER_OTLP_HEADERS is malformed in entry 2, 3, 4, 5, 6, which/);
  assert.doesNotMatch(replica.logs(), /canary|TRACES_HEADERS/);
  assert.ok(sink.spans().some(({ name }) => name === "commit"));
});

test("under an injected agent, metrics are served and spans are exported", async (t) => {
  const { cleanup, sink, port, scrape } = await parts(t);
  const { client, replica } = await startWorld(cleanup, {
    ...sink.env,
    NODE_OPTIONS: `--import=${new URL("agent.js", import.meta.url)}`,
    SAFEFILE_METRICS_LISTEN: `127.0.0.1:${port}`,
  });
  const { traceId } = await client.write("a", "1");
  assert.match(await scrape(), /^safefile_replica_serving/m);
  await replica.stop();
  assert.match(replica.logs(), /Another OpenTelemetry SDK/);
  const commit = sink.spans().find((span) => span.traceId === traceId && span.name === "commit");
  assert.equal(commit?.resource["service.version"], VERSION);
});

test("ignored values are logged, an unknown exporter is an incident, and Zipkin gets whole microseconds", async (t) => {
  const { cleanup, sink } = await parts(t);
  const { client, replica } = await startWorld(cleanup, {
    OTEL_TRACES_EXPORTER: "jaeger,zipkin",
    OTEL_EXPORTER_ZIPKIN_ENDPOINT: `${sink.url}/api/v2/spans`,
    OTEL_BSP_MAX_QUEUE_SIZE: "many",
    OTEL_LOG_LEVEL: "none",
    SAFEFILE_REPORT_MS: "100",
    SAFEFILE_HEARTBEAT_MS: "200",
  });
  await client.write("a", "1");
  await eventually(async () =>
    assert.match((await collect(client.incidents())).map(({ message }) => message).join(), /TRACES_EXPORTER.*jaeger/),
  );
  await replica.stop();
  assert.match(replica.logs(), /"level":40.*'many' for OTEL_BSP_MAX_QUEUE_SIZE/);
  const spans: { name: string; timestamp: number; duration: number }[] = sink
    .bodies()
    .flatMap((each) => JSON.parse(each));
  assert.ok(spans.some(({ name }) => name === "commit"));
  for (const { timestamp, duration } of spans) assert.ok(Number.isInteger(timestamp) && Number.isInteger(duration));
});
