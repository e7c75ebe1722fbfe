/** A job that is reading a file without a history stops in the middle of it. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdir, stat } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { OverwritePolicy, type SafefileClient } from "@safefile/client";
import { now, start } from "../restore/jobs.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { startReplica } from "../support/replica.js";
import { connect, startWorld } from "../support/world.js";
import { type Kind, RESTORES, TREE_JOBS } from "./kinds.js";

const HUGE_BYTES = 2 ** 40;

type Begin = (client: SafefileClient) => Promise<string>;

async function hasHugeFileOpen(pid: number): Promise<boolean> {
  for (const fd of await readdir(`/proc/${pid}/fd`))
    if ((await stat(`/proc/${pid}/fd/${fd}`).catch(() => undefined))?.size === HUGE_BYTES) return true;
  return false;
}

async function readingJob(t: TestContext, begin: Begin) {
  const world = await startWorld(Cleanup.of(t), { SAFEFILE_DRAIN_MS: "0", SAFEFILE_DRAIN_GRACE_MS: "30000" });
  execFileSync("bash", ["-ec", `mkdir a b; truncate -s ${HUGE_BYTES} a/huge b/huge`], { cwd: world.volume });
  const id = await begin(world.client);
  // A probe of the file opens it, too, but only for a moment.
  let looks = 0;
  await until(async () => {
    looks = (await hasHugeFileOpen(world.replica.pid)) ? looks + 1 : 0;
    return looks === 5;
  });
  return { ...world, id };
}

const move: Begin = async (client) => (await client.treeJobs.start({ action: "move", path: "a", target: "c" })).jobId;

const compare: Begin = async (client) =>
  await start(client, {
    path: "a",
    tree: true,
    point: await now(),
    targetPath: "b",
    overwritePolicy: OverwritePolicy.IF_CHANGED,
  });

const JOBS: [what: string, Kind, Begin][] = [
  ["a tree job that moves", TREE_JOBS, move],
  ["a restore that compares", RESTORES, compare],
];

for (const [what, kind, begin] of JOBS) {
  test(`a cancellation ends ${what} a huge file`, async (t) => {
    const { client, id } = await readingJob(t, begin);
    await kind.cancel(client, id);
    await until(async () => (await kind.get(client, id)).state === "CANCELLED");
  });

  test(`a replica stops in order beside ${what} a huge file`, async (t) => {
    const { replica } = await readingJob(t, begin);
    assert.equal((await replica.stop()).code, 0);
    assert.match(replica.logs(), /nothing of it is left to resolve/);
  });
}

test("a drain during the comparison fails no path of the restore", async (t) => {
  const { cleanup, volume, redis, replica, id } = await readingJob(t, compare);
  await replica.stop();
  execFileSync("truncate", ["-s", "1", "a/huge", "b/huge"], { cwd: volume });
  const { client } = connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url] }));
  await until(async () => (await RESTORES.get(client, id)).state !== "RUNNING");
  assert.equal((await client.getRestore(id)).progress?.filesFailed, 0n);
  assert.notEqual((await RESTORES.get(client, id)).state, "FAILED");
});
