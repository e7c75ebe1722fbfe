import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import test, { after, before } from "node:test";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { collect } from "../../clients/fake-server.js";
import { Authority } from "../../support/authority.js";
import { Cleanup, endWithParent } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { eventually } from "../../support/eventually.js";
import { type OtlpSink, startOtlpSink } from "../../support/otlp.js";
import { freePort } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { startWorld, type World } from "../../support/world.js";

const fileOf = (name: string): string => fileURLToPath(new URL(`../../../../${name}`, import.meta.url));
const textOf = (name: string): string => readFileSync(fileOf(name), "utf8");

const ALERTS = "deploy/monitoring/alerts.yaml";
const rules: { alert: string; expr: string; annotations: { runbook_url: string } }[] = parse(textOf(ALERTS)).groups[0]
  .rules;
const panels: { targets: { expr: string; legendFormat: string }[] }[] = JSON.parse(
  textOf("deploy/monitoring/dashboard.json"),
).panels;
const targets = panels.flatMap((panel) => panel.targets);
const SELECTOR = /\b(?!safefile_reason)((?:safefile|rpc_server|process|nodejs)_\w+)(\{.*?\})?/g;
const CANARY = "canary-5f1d";

const cleanup = new Cleanup();
let world: World;
let sink: OtlpSink;
let port: number;
const scrape = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}/metrics`)).text();

before(async () => {
  [sink, port] = await Promise.all([startOtlpSink({ cleanup }), freePort()]);
  // The replica has a certificate, for its metric. A Unix socket speaks no TLS.
  const { cert, key } = new Authority(cleanup).issue({ subject: "/CN=safefile", days: 30 });
  world = await startWorld(cleanup, {
    ...sink.env,
    SAFEFILE_LISTEN: `unix:${await tempDir(cleanup)}/api.sock`,
    SAFEFILE_MIRROR_URL: `file://${await tempDir(cleanup)}`,
    SAFEFILE_TLS_CERT_FILE: cert,
    SAFEFILE_TLS_KEY_FILE: key,
    OTEL_TRACES_SAMPLER: "",
    OTEL_EXPORTER_OTLP_TIMEOUT: "30000",
    OTEL_METRICS_EXPORTER: "otlp",
    OTEL_METRIC_EXPORT_INTERVAL: "1000",
    OTEL_METRIC_EXPORT_TIMEOUT: "1000",
    SAFEFILE_METRICS_LISTEN: `127.0.0.1:${port}`,
    SAFEFILE_REPORT_MS: "200",
    SAFEFILE_HEARTBEAT_MS: "200",
  });
  const { client, volume } = world;
  await client.write(CANARY, Buffer.from(CANARY), { requestId: CANARY, labels: { canary: CANARY } });
  await writeFile(path.join(volume, CANARY), `${CANARY} from outside`);
  await client.write(CANARY, Buffer.from(CANARY));
  await assert.rejects(client.write(CANARY, Buffer.from(CANARY), { ifRevision: 9 }), new RegExp(CANARY));
  await assert.rejects(client.stat(`${CANARY}-missing`), new RegExp(CANARY));
});
after(() => cleanup.end());

test("both exports have the documented metrics and no others, with the counts of the workload", async () => {
  const rows = textOf("docs/reference/metrics.md").match(/^\| `(safefile|rpc|process|nodejs)\.[^|]*/gm)!;
  const documented = new Set(rows.join().match(/[\w.]+/g));
  await eventually(async () => {
    const body = JSON.parse(sink.bodies().findLast((each) => each.includes("resourceMetrics"))!);
    const [{ resource, scopeMetrics }] = body.resourceMetrics;
    assert.match(JSON.stringify(resource), /service\.instance\.id/);
    assert.match(JSON.stringify(resource), /service\.version/);
    assert.deepEqual(new Set(scopeMetrics[0].metrics.map(({ name }: { name: string }) => name)), documented);
    const text = await scrape();
    for (const name of documented) assert.match(text, new RegExp(`^${name.replaceAll(".", "_")}`, "m"));
    for (const { expr } of [...rules, ...targets])
      for (const [, name] of expr.matchAll(SELECTOR)) assert.match(text, new RegExp(`^${name}[{ ]`, "m"));
    for (const line of [
      /^safefile_calls_total\{result="rejected".* 2$/m,
      /^safefile_operation_duration_count\{kind="WRITE",reason="OK",result="succeeded".* 2$/m,
      /^safefile_operation_duration_count\{kind="WRITE",reason="PRECONDITION_FAILED",result="rejected".* 1$/m,
      /^rpc_server_call_duration_count\{.*StatFile.*rpc_status_code="NOT_FOUND"(?!.*error_type).*safefile_reason="PATH_NOT_FOUND".* 1$/m,
      /^safefile_operation_written_total.* 22$/m,
      /^safefile_incident_last\{kind="EXTERNAL_CHANGE".* \d{10}/m,
    ])
      assert.match(text, line);
  });
});

test("I15: no path, content, label or key of Redis is in metrics, traces or the report's files, and a request id only in spans", async () => {
  await sink.waitFor((spans) => spans.some(({ name }) => name.endsWith("/StatFile")));
  const directory = path.join(world.volume, ".safefile/reports");
  const pages = await eventually(async () => {
    const texts = await Promise.all(
      (await readdir(directory)).map((name) => readFile(path.join(directory, name), "utf8")),
    );
    assert.match(texts.join(), /PATH_NOT_FOUND/);
    return texts;
  });
  const encoded = [Buffer.from("canary").toString("hex"), btoa("canary")];
  const REQUEST_ID = /"key":"safefile\.request\.id","value":\{[^}]*\}/g;
  const bodies = sink.bodies().map((body) => (body.includes("resourceSpans") ? body.replace(REQUEST_ID, "") : body));
  for (const text of [await scrape(), ...bodies, ...pages])
    for (const secret of ["canary", ...encoded, "safefile:{", world.volume]) assert(!text.includes(secret), secret);
});

test("an alarm shows in the metric that its alert reads", async () => {
  const { client, volume } = world;
  const open = (count: number) => new RegExp(`^safefile_incident_open\\{kind="ALARM".* ${count}$`, "m");
  await client.write("share/file", Buffer.from("precious"));
  await client.captures.run("share");
  assert.match(await scrape(), open(0));
  await rm(path.join(volume, "share"), { recursive: true });
  await client.captures.run("share");
  await eventually(async () => assert.match(await scrape(), open(1)));
});

test("each alert links to a heading of the troubleshooting page", () => {
  const headings = textOf("docs/troubleshooting.md").match(/(?<=^## ).*/gm)!;
  const anchors = headings.map((each) => each.toLowerCase().replaceAll(",", "").replaceAll(" ", "-"));
  for (const { alert, annotations } of rules)
    assert(anchors.includes(annotations.runbook_url.split("/troubleshooting.md#")[1]!), alert);
});

test("the default sampling bounds the spans of a long stream", async () => {
  const writes = Array.from({ length: 400 }, (_, at) => ({ path: `many/${at}`, data: Buffer.from("x") }));
  await collect(world.client.writeMany(writes));
  const isCall = ({ name }: { name: string }) => name.endsWith("/WriteFiles");
  const spans = await sink.waitFor((all) => all.some(isCall), 60_000);
  const { spanId } = spans.find(isCall)!;
  const stages = spans.filter((each) => each.parentSpanId === spanId && "safefile.operation.id" in each.attributes);
  assert(stages.length > 100 && stages.length <= 1_050, `${stages.length} stages`);
});

test("a replica says when the port of its metrics is taken", async () => {
  const env = { OTEL_METRICS_EXPORTER: "prometheus", OTEL_EXPORTER_PROMETHEUS_PORT: String(port) };
  const replica = await startReplica({ cleanup, volume: world.volume, redis: [world.redis.url], env });
  await replica.kill();
  assert.match(replica.logs(), /Metrics are not served: listen EADDRINUSE/);
});

const hasPrometheus = ["prometheus", "promtool"].every((name) => spawnSync(name, ["--version"]).status === 0);

test("Prometheus has data for every panel and rule, and raises alerts for real faults", {
  skip: !hasPrometheus && "prometheus and promtool are not installed",
}, async () => {
  execFileSync("promtool", ["check", "rules", fileOf(ALERTS)]);
  // This death raises the first alert.
  await (await startReplica({ cleanup, volume: world.volume, redis: [world.redis.url] })).kill();
  const cwd = await tempDir(cleanup);
  const address = `127.0.0.1:${await freePort()}`;
  const config = {
    global: { scrape_interval: "1s", evaluation_interval: "250ms", external_labels: { safefile_docs: "/manual" } },
    rule_files: [fileOf(ALERTS)],
    scrape_configs: [{ job_name: "safefile", static_configs: [{ targets: [`127.0.0.1:${port}`] }] }],
  };
  await writeFile(path.join(cwd, "config.yaml"), JSON.stringify(config));
  const flags = ["--config.file=config.yaml", "--storage.tsdb.path=data", `--web.listen-address=${address}`];
  const prometheus = spawn("prometheus", flags, { cwd, stdio: "ignore" });
  endWithParent(prometheus);
  const exited = once(prometheus, "exit");
  cleanup.defer(() => prometheus.kill("SIGKILL") && exited);
  const api = async (what: string) => JSON.parse(await (await fetch(`http://${address}/api/v1/${what}`)).text()).data;
  const firstOf = async (expr: string): Promise<Record<string, string>> => {
    const query = expr.replaceAll("$job", "safefile").replaceAll("$__rate_interval", "5m");
    const series: { metric: Record<string, string>; value: [number, string] }[] =
      (await api(`query?${new URLSearchParams({ query })}`))?.result ?? [];
    const found = series.find(({ value }) => Number.isFinite(Number(value[1])));
    assert(found, `no data for ${query}`);
    return found.metric;
  };
  await eventually(async () => {
    await world.client.write("load", Buffer.from("x"));
    for (const { expr, legendFormat } of targets) {
      const labels = await firstOf(expr);
      for (const label of legendFormat.match(/(?<=\{\{)\w+/g) ?? []) assert(labels[label], `${expr} has no ${label}`);
    }
    // Without its threshold, a rule has a value while all is well.
    for (const { expr } of rules) await firstOf(expr.replace(/ (==|<|>) [\d.* ]+$/, ""));
  });

  const raised = async (): Promise<Map<string, string>> => {
    const alerts: Record<"labels" | "annotations", Record<string, string>>[] = (await api("alerts")).alerts;
    return new Map(alerts.map(({ labels, annotations }) => [labels.alertname!, annotations.runbook_url!]));
  };
  await eventually(async () => {
    const alerts = await raised();
    assert.equal(alerts.get("SafefileReplicaDied"), "/manual/troubleshooting.md#a-replica-died");
    for (const name of [
      "NoReplica",
      "ChangesRefused",
      "ReplicaDown",
      "NotServing",
      "CallsFailing",
      "RedisDown",
      "Corruption",
      "FlushFailed",
    ])
      assert(!alerts.has(`Safefile${name}`), name);
  });
  await world.redis.kill();
  await eventually(async () => {
    await assert.rejects(world.client.write("late", Buffer.from("x"), { lockWaitMs: 0 }));
    const alerts = await raised();
    assert(alerts.has("SafefileChangesRefused"));
    assert(alerts.has("SafefileRedisDown") && alerts.has("SafefileCallsFailing"), [...alerts.keys()].join());
  });
  await world.replica.kill();
  await eventually(async () => assert((await raised()).has("SafefileReplicaDown")));
  await eventually(async () => assert((await raised()).has("SafefileNoReplica")));
});
