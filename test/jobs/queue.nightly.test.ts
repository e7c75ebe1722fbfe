/** Jobs beyond a replica's slots wait for their turn. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import {
  AdminService,
  CaptureState,
  RemainingReason,
  RestoreState,
  SafefileClient,
  TreeJobState,
} from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { stdoutOf } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { Guarded } from "../system/guarded.js";

const HOUR_MS = 3_600_000;
const CONFIG = { heartbeatMs: 200, leaseMs: 4_000, lockTtlMsMax: HOUR_MS, lockWaitMs: 120_000, drainMs: 500 };

async function siteOf(t: TestContext, settings = {}) {
  const cleanup = Cleanup.of(t);
  const site = await Guarded.prepare(cleanup, "permit (principal, action, resource);", { amy: [], bob: [] });
  const start = async () => {
    const replica = await site.start({ ...CONFIG, ...settings });
    const as = (token: string) =>
      cleanup.closing(new SafefileClient({ address: replica.address, token, deadlineMs: 120_000 }));
    return { replica, amy: as("amy"), bob: as("bob") };
  };
  const fileOf = (tree: string): string => `${site.volume}/${tree}/file`;
  const put = (tree: string, text: string): void => {
    mkdirSync(`${site.volume}/${tree}`, { recursive: true });
    writeFileSync(fileOf(tree), text);
  };
  const textOf = (tree: string): string => readFileSync(fileOf(tree), "utf8");
  return { start, put, fileOf, textOf };
}

const rewind = async (client: SafefileClient, tree: string, snapshot: string) =>
  (await client.startRestore(tree, { tree: true, asOf: { snapshot }, deleteExtra: true })).restoreId;

const endOf = (client: SafefileClient, id: string) =>
  until(async () => {
    const { progress } = await client.getRestore(id);
    return progress?.state !== RestoreState.RUNNING && progress;
  }).then((progress) => progress as Exclude<typeof progress, false>);

test("two replicas take 50 rewinds of one identity at once, and another's restore does not wait for them", async (t) => {
  const { start, put, textOf } = await siteOf(t);
  const trees = Array.from({ length: 50 }, (_, at) => `amy/${at}`);
  for (const tree of [...trees, "bob"]) put(tree, `good ${tree}`);
  const both = [await start(), await start()] as const;
  const [{ amy, bob }] = both;
  await amy.snapshots.create("", "good");
  for (const tree of [...trees, "bob"]) put(tree, "spoiled");
  // The lock keeps the rewinds that have a slot from ending, however fast the machine is.
  const { lockId } = await bob.locks.acquire([{ path: "amy", subtree: true }], { ttlMs: HOUR_MS });
  const ids = await Promise.all(trees.map((tree, at) => rewind(both[at % 2]!.amy, tree, "good")));

  for (const each of both) assert((await endOf(each.bob, await rewind(each.bob, "bob", "good"))).complete);
  assert.equal(textOf("bob"), "good bob");
  const active = await collect(amy.restores({ activeOnly: true }));
  assert.deepEqual([active.length, active.filter(({ progress }) => progress?.queued).length], [50, 50 - 2 * 8]);

  await bob.locks.release(lockId);
  for (const id of ids) assert.partialDeepStrictEqual(await endOf(amy, id), { complete: true, queued: false });
  assert.deepEqual(
    trees.map(textOf),
    trees.map((tree) => `good ${tree}`),
  );
});

test("a waiting restore outlasts two kills, keeps its revisions from retention, and can be cancelled", async (t) => {
  const { start, put, textOf } = await siteOf(t, { restoresMax: 2, incarnationDeadMs: 2_000 });
  const { replica, amy, bob } = await start();
  for (const tree of ["first", "kept", "cancelled"]) put(tree, "good");
  await amy.snapshots.create("", "good");
  await amy.setRetention([{ path: "", keepLast: 2 }]);
  for (const text of ["1", "2", "3"])
    for (const tree of ["first", "kept", "cancelled"]) await amy.write(`${tree}/file`, Buffer.from(text));
  await bob.locks.acquire([{ path: "first", subtree: true }], { ttlMs: HOUR_MS });
  await rewind(amy, "first", "good");
  const [kept, cancelled] = [await rewind(amy, "kept", "good"), await rewind(amy, "cancelled", "good")];
  assert((await amy.getRestore(kept)).progress?.queued);
  const listed = await stdoutOf(["jobs", "--active"], { address: replica.address, env: { SAFEFILE_TOKEN: "amy" } });
  assert.match(listed, new RegExp(`^${kept} +\\S+ +queued `, "m"));
  await until(async () => (await tasksOf(amy)).filter(({ waitsFor }) => waitsFor === "its turn").length === 2);
  await amy.snapshots.delete("good");
  await amy.applyRetention();
  const { remaining } = await amy.purge("kept/file", { revision: 1, dryRun: true });
  assert.equal(remaining.find(({ path }) => path === "kept/file")?.reason, RemainingReason.HELD);

  const other = await start();
  await other.amy.cancelRestore(cancelled);
  assert.equal((await endOf(other.amy, cancelled)).state, RestoreState.CANCELLED);
  assert.equal(textOf("cancelled"), "3");

  await replica.kill();
  await until(async () => (await other.amy.getRestore(kept)).takeovers === 1);
  assert((await other.amy.getRestore(kept)).progress?.queued);
  await other.replica.kill();
  // The job that had the slot is suspected of both kills, and fails. The waiting one is not.
  const last = (await start()).amy;
  assert((await endOf(last, kept)).complete);
  assert.deepEqual([textOf("kept"), (await last.getRestore(kept)).takeovers], ["good", 2]);
});

const tasksOf = async (client: SafefileClient) =>
  (await client.call(AdminService.method.getReport, {})).replicas.flatMap(({ tasks }) => tasks);

test("captures and tree jobs wait, too, and a drain hands them over", async (t) => {
  const { start, put, fileOf, textOf } = await siteOf(t, { capturesMax: 1, treeJobsMax: 1 });
  const { replica, amy, bob } = await start();
  for (const tree of ["locked", "huge", "captured", "moved"]) put(tree, tree);
  await bob.locks.acquire([{ path: "locked", subtree: true }], { ttlMs: HOUR_MS });
  // No capture gets to the end of a file of this size.
  truncateSync(fileOf("huge"), 250 * 2 ** 30);
  const slow = await amy.captures.start("huge");
  const blocked = await amy.treeJobs.start({ action: "remove", path: "locked" });
  const capture = await amy.captures.start("captured");
  const move = await amy.treeJobs.start({ action: "move", path: "moved", target: "there" });
  assert.deepEqual(
    [slow, blocked, capture, move].map(({ progress }) => progress?.queued),
    [false, false, true, true],
  );
  assert.equal((await replica.stop()).code, 0);
  const next = (await start()).amy;
  await next.captures.cancel(slow.captureId);
  await next.treeJobs.cancel(blocked.jobId);
  const captured = (await collect(next.captures.watch(capture.captureId))).at(-1)?.progress;
  const moved = (await collect(next.treeJobs.watch(move.jobId))).at(-1)?.progress;
  assert.deepEqual([captured?.state, moved?.state], [CaptureState.SUCCEEDED, TreeJobState.SUCCEEDED]);
  assert.equal(textOf("there"), "moved");
});
