/** A trace accounts for its call. With SAFEFILE_TEST_OTELCOL, the spans pass through a real collector. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { eventually } from "../../support/eventually.js";
import { type Span, startOtlpSink } from "../../support/otlp.js";
import { startWorld } from "../../support/world.js";
import { COLLECTOR, startCollector } from "./collector.js";

const MIB = 2 ** 20;
const WAIT_MS_MAX = 60_000;
/** The SDK must drop no span of a burst. */
const ROOMY = { OTEL_BSP_MAX_QUEUE_SIZE: "100000", OTEL_EXPORTER_OTLP_TIMEOUT: "30000" };

const msOf = ({ startNs, endNs }: Span): number => Number(endNs - startNs) / 1e6;

/** The time of `parent` in which at least one of `children` ran. */
function coveredMs(parent: Span, children: readonly Span[]): number {
  const at = (ns: bigint): number => Math.min(msOf(parent), Number(ns - parent.startNs) / 1e6);
  let [reachedMs, sumMs] = [0, 0];
  for (const { startNs, endNs } of children.toSorted((left, right) => Number(left.startNs - right.startNs))) {
    sumMs += Math.max(0, at(endNs) - Math.max(reachedMs, at(startNs)));
    reachedMs = Math.max(reachedMs, at(endNs));
  }
  return sumMs;
}

test("spans cover nine tenths of writes, reads and a restore, under load and behind a lock", async (t) => {
  const cleanup = Cleanup.of(t);
  const sink = await startOtlpSink({ cleanup });
  const route = COLLECTOR ? (await startCollector(cleanup, sink)).grpc : {};
  const { client, replica } = await startWorld(cleanup, {
    ...{ ...sink.env, ...route, ...ROOMY },
    ...{ SAFEFILE_OPERATIONS_MAX: "16", SAFEFILE_READS_MAX: "4" },
  });
  const times = <T>(count: number, act: (at: number) => Promise<T>) =>
    Promise.all(Array.from({ length: count }, (_, at) => act(at)));
  const large = randomBytes(24 * MIB);
  async function* slowly() {
    for (let at = 0; at < 4; at++) yield await sleep(250, large.subarray(at * MIB, (at + 1) * MIB));
  }

  for (let at = 0; at < 100; at++) await client.write(`tree/${at}`, "first");
  await client.snapshots.create("tree", "before");
  await client.upload("large", large);
  const slow = await client.upload("slow", slowly());
  const unread = await client.download("large");
  await sleep(2_000);
  for await (const _chunk of unread);
  const { lockId } = await client.locks.acquire([{ path: "locked" }]);
  const blocked = client.write("locked", "1", { lockWaitMs: WAIT_MS_MAX });
  await Promise.all([
    times(40, async (at) => {
      for (let round = 0; round < 5; round++)
        await client.write(`tree/${at}`, `${round}`).then(() => client.read(`tree/${at}`));
    }),
    times(8, (at) => client.write(`medium/${at}`, large.subarray(0, MIB / 2))),
    times(3, (at) => client.upload(`large-${at}`, large)),
    times(6, async () => {
      for await (const _chunk of await client.download("large")) await sleep(2);
    }),
    client.stat("large"),
  ]);
  await client.locks.break(lockId, "a test");
  const { traceId } = await blocked;
  await client.runRestore("tree", { tree: true, asOf: { snapshot: "before" } });
  const spans = await sink.waitFor((all) => all.some(({ name }) => name === "restore"), WAIT_MS_MAX);
  const children = Map.groupBy(spans, ({ parentSpanId }) => parentSpanId);
  const below = ({ spanId }: Span): Span[] => children.get(spanId) ?? [];

  for (const kind of ["/WriteFile", "/UploadFile", "/ReadFile", "/StatFile", "restore"])
    await t.test(kind, (t) => {
      const calls = spans.filter(({ name }) => name.endsWith(kind));
      const parts = calls.map((call) => coveredMs(call, below(call)) / msOf(call)).sort((left, right) => left - right);
      const [least = 0, median = 0] = [parts[0], parts[parts.length >> 1]];
      t.diagnostic(`${kind}: ${calls.length} calls, median ${median.toFixed(4)}, least ${least.toFixed(4)}`);
      assert.ok(least >= 0.9, `spans cover only ${least} of a call`);
    });

  await t.test("each wait says what it was for", () => {
    const waits = spans.filter(({ name }) => name === "wait");
    const awaited = new Set(waits.map(({ attributes }) => attributes["safefile.wait.for"]));
    for (const what of ["a lease", "a slot among the operations under way", "a slot among the reads under way"])
      assert.ok(awaited.has(what), `${what} is not among ${[...awaited].join(", ")}`);
    const behind = waits.find((each) => each.traceId === traceId && each.attributes["safefile.wait.for"] === "a lease");
    assert.partialDeepStrictEqual(behind?.attributes, {
      "safefile.holder.lock.id": lockId,
      "safefile.holder.trace.id": spans.find(({ name }) => name.endsWith("/AcquireLock"))?.traceId,
    });
  });

  await t.test("a slow caller shows as such", () => {
    const callerMs = ({ attributes }: Span) => Number(attributes["safefile.wait.caller_ms"] ?? 0);
    const receiving = spans.find((each) => each.traceId === slow.traceId && each.name === "call.receive")!;
    assert.ok(callerMs(receiving) > msOf(receiving) / 2);
    assert.ok(spans.some((each) => each.name === "call.send" && callerMs(each) > msOf(each) / 2));
  });

  await t.test("a line of the log names its span", () => {
    const line = JSON.parse(replica.logs().match(/^.*a lock was broken.*$/m)![0]);
    const call = spans.find(({ name }) => name.endsWith("/BreakLock"))!;
    assert.deepEqual([line.traceId, line.spanId], [call.traceId, call.spanId]);
    assert.doesNotMatch(replica.logs(), /OpenTelemetry warns/);
  });
});

test("I15: compaction, mirror and verification have traces of their own by default, which name no path", async (t) => {
  const cleanup = Cleanup.of(t);
  const sink = await startOtlpSink({ cleanup });
  const { client } = await startWorld(cleanup, {
    ...{ ...sink.env, OTEL_TRACES_SAMPLER: "", SAFEFILE_MIRROR_URL: `file://${await tempDir(cleanup)}` },
    ...{ SAFEFILE_MIRROR_MS: "10000", SAFEFILE_COMPACT_MS: "500", SAFEFILE_VERIFY_MS: "1000" },
  });
  await client.write("secret", "1");
  const stages = { compaction: "history.pack", mirror: "mirror.state", verification: undefined };
  for (const [work, stage] of Object.entries(stages)) {
    const spans = await sink.waitFor((all) => all.some(({ name }) => name === work), WAIT_MS_MAX);
    const { spanId, parentSpanId } = spans.find(({ name }) => name === work)!;
    assert.equal(parentSpanId, "");
    if (stage) assert.ok(spans.some((each) => each.parentSpanId === spanId && each.name === stage));
  }
  assert.ok(!sink.bodies().some((body) => body.includes("secret")));
});

test("a real collector takes what each exporter sends", {
  skip: !COLLECTOR && "SAFEFILE_TEST_OTELCOL is not set",
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const sink = await startOtlpSink({ cleanup });
  for (const [way, env] of Object.entries(await startCollector(cleanup, sink)))
    await t.test(way, async (t) => {
      const { client, replica } = await startWorld(Cleanup.of(t), { ...sink.env, ...env, OTEL_SERVICE_NAME: way });
      const { traceId } = await client.write("a", "1");
      await replica.stop();
      await sink.waitFor((all) => all.some((each) => each.traceId === traceId && each.name === "commit"));
      const hasMetrics = (body: string) => body.includes("rpc.server.call.duration") && body.includes(`"${way}"`);
      if (way !== "zipkin") await eventually(() => assert.ok(sink.bodies().some(hasMetrics)));
      assert.doesNotMatch(replica.logs(), /OpenTelemetry warns/);
    });
});
