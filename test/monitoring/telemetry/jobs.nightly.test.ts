/** The spans of jobs, snapshots and large transactions, as a collector gets them from real replicas. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { RESTORES } from "../../jobs/kinds.js";
import { Cleanup } from "../../support/cleanup.js";
import { type Span, startOtlpSink } from "../../support/otlp.js";
import { startReplica } from "../../support/replica.js";
import { connect, startWorld } from "../../support/world.js";

const WAIT_MS_MAX = 60_000;

async function tracedWorld(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const sink = await startOtlpSink({ cleanup });
  const env = {
    ...sink.env,
    OTEL_RESOURCE_ATTRIBUTES: "k8s.service.name=other",
    SAFEFILE_HEARTBEAT_MS: "200",
    SAFEFILE_LEASE_MS: "4000",
    SAFEFILE_VOLUME_LEASE_MS: "0",
    SAFEFILE_LOCK_TTL_MS_MAX: "3600000",
  };
  /** Waits for the first span whose name ends so. */
  const spanOf = async (end: string) => {
    const isIt = ({ name }: Span) => name.endsWith(end);
    return (await sink.waitFor((all) => all.some(isIt), WAIT_MS_MAX)).find(isIt)!;
  };
  const below = ({ spanId }: Span) => sink.spans().filter(({ parentSpanId }) => parentSpanId === spanId);
  return { ...(await startWorld(cleanup, env)), cleanup, sink, env, spanOf, below };
}

test("a restore whose replica was killed has one span, with its outcome and the stages of both replicas", async (t) => {
  const { cleanup, sink, env, spanOf, below, client, replica, volume, redis } = await tracedWorld(t);
  const job = await RESTORES.stuck(client, volume);
  const call = await spanOf("/StartRestore");
  await sink.waitFor((all) => all.some(({ name, traceId }) => name === "commit" && traceId === call.traceId));
  await replica.kill();
  const successor = await startReplica({ cleanup, volume, redis: [redis.url], env });
  const other = connect(cleanup, successor).client;
  await job.free(other);
  await other.waitForRestore(job.id);
  await successor.stop();

  const [span, ...more] = sink.spans().filter(({ name }) => name === "restore");
  assert.ok(span && more.length === 0);
  assert.deepEqual([span.traceId, span.parentSpanId, span.status.code], [call.traceId, call.spanId, 0]);
  for (const each of [call, span])
    assert.partialDeepStrictEqual(each.attributes, { "safefile.job.id": job.id, "safefile.request.id": "once" });
  assert.partialDeepStrictEqual(span.attributes, {
    "safefile.job.state": "SUCCEEDED",
    "safefile.job.complete": true,
    "safefile.job.takeovers": 1,
  });
  const commits = below(span).filter(({ name }) => name === "commit");
  assert.equal(commits.length, 3);
  assert.equal(new Set(commits.map(({ resource }) => resource["service.instance.id"])).size, 2);
  for (const name of ["restore.plan", "job.takeover"]) assert.equal((await spanOf(name)).parentSpanId, span.spanId);
});

test("the spans of one replica", async (t) => {
  const { sink, spanOf, below, client, replica, volume } = await tracedWorld(t);
  const stagesOf = (span: Span) => below(span).flatMap(({ name }) => (/^(capture|snapshot)\./.test(name) ? name : []));
  const watch = client.watch("", { recursive: true });
  await watch.next();

  await t.test("a large transaction counts its paths", async () => {
    await client.changeTree(
      ["a", "b", "c"].map((name) => ({ action: "write" as const, path: `secret/${name}`, data: name })),
    );
    const stages = below(await spanOf("/ChangeTree")).filter(({ attributes }) => "safefile.paths" in attributes);
    assert.equal(stages.length, 6);
    for (const { name, attributes } of stages) assert.ok(Number(attributes["safefile.paths"]) >= 3, name);
  });

  await t.test("an incomplete undo is an error, and names its lock", async () => {
    const { operationId } = await client.write("secret/a", "bad");
    await client.append("secret/a", "!");
    const { lockId } = await client.locks.acquire([{ path: "secret/a" }]);
    await assert.rejects(client.runUndo("secret", { operationId }, { lockId }));
    await client.locks.release(lockId);
    const { status, attributes } = await spanOf("restore");
    assert.deepEqual(
      [status, attributes["safefile.job.cause"]],
      [{ code: 2, message: "JOB_INCOMPLETE" }, "paths_left"],
    );
    for (const name of ["restore", "/AcquireLock", "/ReleaseLock"])
      assert.equal((await spanOf(name)).attributes["safefile.lock.id"], lockId);
  });

  await t.test("a snapshot, a scheduled capture and a tree job have stages", async () => {
    writeFileSync(`${volume}/secret/d`, "d");
    await client.snapshots.create("secret", "now");
    const captured = ["capture.scan", "capture.store", "capture.record"];
    const named = ["snapshot.barrier", "snapshot.cut", "snapshot.pack", "snapshot.commit"];
    assert.deepEqual(new Set(stagesOf(await spanOf("/CreateSnapshot"))), new Set([...captured, ...named]));
    assert.deepEqual(stagesOf(await spanOf("capture.store")), ["capture.commit"]);
    await client.captures.schedule("secret", 3_600_000);
    const capture = await spanOf("capture");
    const { traceId } = await client.captures.get(String(capture.attributes["safefile.job.id"]));
    assert.deepEqual([capture.traceId, capture.parentSpanId, stagesOf(capture).slice(0, 3)], [traceId, "", captured]);
    await client.treeJobs.run({ action: "remove", path: "secret" });
    assert.ok(below(await spanOf("tree job")).some(({ name }) => name === "commit"));
  });

  await t.test("background commands to Redis join no trace, and no span names a path", async () => {
    await watch.return(undefined);
    await replica.stop();
    assert.deepEqual(below(await spanOf("/WatchFiles")), []);
    for (const parent of sink.spans()) {
      assert.equal(parent.resource["service.name"], "safefile");
      for (const { attributes, startNs } of below(parent))
        if (attributes["db.system.name"]) assert.ok(startNs <= parent.endNs + 1_000_000n, `after ${parent.name}`);
    }
    assert.ok(!sink.bodies().some((body) => body.includes("secret")));
  });
});
