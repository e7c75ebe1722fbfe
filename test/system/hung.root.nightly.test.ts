import assert from "node:assert/strict";
import { readdir, readFile } from "node:fs/promises";
import { test } from "node:test";
import { IncidentKind, type ListIncidentsResponse, type WriteFileResponse } from "@safefile/client";
import { Freezable, whyNoFreezing } from "../faults/frozen.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { ask } from "../support/raw.js";
import { worldOn } from "../support/world.js";
import { admin, file, recovery } from "./bad-case.js";
import { health } from "./health.js";

const skip = whyNoFreezing() ?? false;
const WRITES = 64;
const SETTINGS = {
  SAFEFILE_VOLUME_SILENT_MS: "2000",
  SAFEFILE_HEARTBEAT_MS: "100",
  // Longer than the test, so that no replica is declared dead.
  SAFEFILE_INCARNATION_DEAD_MS: "600000",
  SAFEFILE_DRAIN_MS: "500",
  SAFEFILE_DRAIN_GRACE_MS: "1000",
};

async function start(cleanup: Cleanup) {
  const disk = Freezable.make(cleanup);
  const { replica, raw, client } = await worldOn(cleanup, disk.root, { env: SETTINGS });
  return { disk, replica, raw, client };
}

/** The state letter of a thread (see proc(5)), or "" if there is no such thread. */
async function threadState(pid: number, thread: number | string): Promise<string> {
  const stat = await readFile(`/proc/${pid}/task/${thread}/stat`, "utf8").catch(() => "");
  return stat.slice(stat.lastIndexOf(")") + 2).slice(0, 1);
}

/** How many threads wait in the kernel and cannot be interrupted. */
async function stuckThreads(pid: number): Promise<number> {
  const threads = await readdir(`/proc/${pid}/task`);
  const states = await Promise.all(threads.map((thread) => threadState(pid, thread)));
  return states.filter((state) => state === "D").length;
}

test("I14: while the volume hangs, the replica still answers health checks and calls, and it continues once the volume answers", {
  skip,
  timeout: 120_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const { disk, replica, raw, client } = await start(cleanup);
  await client.write("before.txt", Buffer.from("before"));
  assert.equal(await health(raw), "SERVING");

  disk.freeze(cleanup);
  const write = (n: number) =>
    ask(file.writeFile, {
      path: `w${n}.txt`,
      data: Buffer.from(`content ${n}`),
      options: { requestId: `write-${n}` },
    });
  const writes = Array.from({ length: WRITES }, (_, n) => raw.send(write(n), { deadlineMs: 600_000 }));
  const many = Array.from({ length: WRITES }, (_, n) => {
    return { write: { path: `m${n}.txt`, data: Buffer.from("x"), options: { requestId: `many-${n}` } } };
  });
  const stream = raw.send(ask(file.writeFiles, ...many), { deadlineMs: 600_000 });
  await until("a thread is stuck", async () => (await stuckThreads(replica.pid)) > 0, 30_000);
  await until("health says NOT_SERVING", async () => (await health(raw)) === "NOT_SERVING", 30_000);

  // These calls have no deadline that would end them. The replica itself has to answer.
  for (const { code, info, message } of await Promise.all(writes)) {
    const found = [code, info?.reason, info?.metadata.outcome].join(" ");
    assert.match(found, /^UNAVAILABLE (OUTCOME_UNKNOWN UNKNOWN|VOLUME_UNAVAILABLE NOT_COMMITTED)$/, message);
  }
  // Some of these writes may still commit when the volume answers again.
  const { code, info, message } = await stream;
  assert.deepEqual(
    [code, info?.reason, info?.metadata.outcome],
    ["UNAVAILABLE", "OUTCOME_UNKNOWN", "UNKNOWN"],
    message,
  );
  for (const call of [write(0), ask(file.statFile, { path: "before.txt" }), ask(recovery.listIncidents, {})]) {
    const { code, info } = await raw.send(call);
    assert.deepEqual([code, info?.reason], ["UNAVAILABLE", "VOLUME_UNAVAILABLE"]);
  }
  assert.equal(await health(raw), "NOT_SERVING");
  assert.ok((await stuckThreads(replica.pid)) > 0, "the volume answered meanwhile, so nothing was tested");

  disk.thaw();
  await until("health says SERVING", async () => (await health(raw)) === "SERVING", 30_000);
  for (let n = 0; n < WRITES; n++) {
    const { code, messages, message } = await raw.send(write(n));
    assert.equal(code, "OK", message);
    // The repeat gives the first outcome, whichever it was, and never makes a second revision.
    assert.equal((messages[0] as WriteFileResponse).result?.revision?.revision, 1n);
  }
  await until("there is an incident", async () => {
    const { messages } = await raw.send(ask(recovery.listIncidents, {}));
    const [volume] = (messages[0] as ListIncidentsResponse).incidents.filter(
      ({ kind }) => kind === IncidentKind.VOLUME,
    );
    return volume?.resolveTime !== undefined;
  });
  assert.equal((await replica.stop()).code, 0);
});

test("I14: a replica exits on SIGTERM even if its volume hangs", {
  skip,
  timeout: 120_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const { disk, replica, raw } = await start(cleanup);
  disk.freeze(cleanup);
  await until("health says NOT_SERVING", async () => (await health(raw)) === "NOT_SERVING", 30_000);
  const drained = await raw.send(ask(admin.drainReplica, { reason: "the volume hangs" }));
  assert.equal(drained.code, "OK", drained.message);
  await until("nobody listens any more", async () => (await health(raw)) === "UNAVAILABLE", 30_000);
  // The other threads stay until the kernel has answered them.
  await until("its main thread is gone", async () => (await threadState(replica.pid, replica.pid)) === "Z", 30_000);
  disk.thaw();
  assert.deepEqual(await replica.exited, { code: null, signal: "SIGKILL" });
});
