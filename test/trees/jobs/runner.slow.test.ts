/** Tree jobs that outlast their runners, meet other programs, and keep to the rights of their callers. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { AdminService, SafefileClient, TreeJobState } from "@safefile/client";
import { jobRights } from "../../../services/jobs/job-rights.js";
import { JobStore } from "../../../services/jobs/job-store.js";
import { SupersededError } from "../../../services/jobs/recorder.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { TREE_JOBS, type TreeJobEntry, type TreeWork } from "../../../services/trees/jobs/job.js";
import { TreeJobRunner } from "../../../services/trees/jobs/runner.js";
import { collect } from "../../clients/fake-server.js";
import { Cleanup } from "../../support/cleanup.js";
import { World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import type { Replica } from "../../support/replica.js";
import { Guarded } from "../../system/guarded.js";
import { modeAt, shown } from "../fixture.js";

const NEVER = new AbortController().signal;
const [A, B] = ["a", "b"] as [FilePath, FilePath];
const JOB_ID = "01ARZ3NDEKTSV4RRFFQ69G5FAV";
const shell = (cwd: string, script: string) => execFileSync("bash", ["-ec", script], { cwd });

/**
 * Runs a job on a tree of 7 entries. `beforeEntry` may end a runner before it writes an entry; then the next one
 * begins.
 */
async function ran(t: TestContext, work: TreeWork, beforeEntry: (entry: TreeJobEntry, root: string) => boolean) {
  const world = await World.start(t);
  const { root } = world;
  shell(root, "mkdir -p a/sub; for name in a/sub/{1,2,3,4} a/z; do echo $name > $name; done; chmod 555 a/sub");
  const tree = await shown(root, "a");
  const core = await world.core();
  await core.incarnation.enter();
  const jobs = new JobStore(core.volume, TREE_JOBS);
  const append = jobs.append.bind(jobs);
  jobs.append = async (job, entry) => !beforeEntry(entry, root) && (await append(job, entry));
  const request = { ...work, identity: "", labels: {}, priority: 0 };
  const order = { request, asked: {}, requestId: "", traceId: "", groups: [], key: undefined };
  const job = { ...order, id: JOB_ID, createTimeMs: Date.now(), creator: core.incarnation.id };
  await jobs.create(job);
  const rights = jobRights({ trail: undefined, policies: undefined, callers: undefined }, () => ({ method: "" }));
  const limits = { treeJobsMax: 1, treeBatchEntriesMax: 3, lockWaitMs: 60_000 };
  const dependencies = { ...core, jobs, rights, limits, aborting: NEVER, warn: () => undefined };
  let status = await jobs.status(job);
  for (; status.progress.state === "RUNNING"; status = await jobs.status(job))
    await new TreeJobRunner(dependencies, { job, status }, NEVER).run().catch((error: unknown) => {
      if (!(error instanceof SupersededError)) throw error;
    });
  return { root, tree, ...status, ...status.progress };
}

const WORKS: readonly TreeWork[] = [
  { action: "move", path: A, target: B, merge: false },
  { action: "copy", path: A, target: B, merge: false },
  { action: "delete", path: A },
];

for (const work of WORKS)
  test(`a ${work.action} whose runner ends before each entry of its log does everything once`, async (t) => {
    let ends = 0;
    const { root, tree, state, entriesDone, error } = await ran(
      t,
      work,
      ({ status }) => status.entry > ends && ++ends > 0,
    );
    assert.deepEqual([state, entriesDone, error], ["SUCCEEDED", 7, undefined]);
    assert(ends > 6);
    assert.equal(existsSync(`${root}/a`), work.action === "copy");
    if (work.target) assert.deepEqual([await shown(root, "b"), await modeAt(root, "b/sub")], [tree, 0o555]);
  });

test("a later runner spares what has come to the path since the last batch", async (t) => {
  const { root, state } = await ran(t, { action: "delete", path: A }, ({ status }, at) => {
    if (status.progress.state === "RUNNING" || existsSync(`${at}/a`)) return false;
    shell(at, "mkdir a; echo new > a/new");
    return true;
  });
  assert.deepEqual([state, await shown(root, "a")], ["SUCCEEDED", { new: "new\n" }]);
});

test("a move takes along what another program adds and deletes between its batches", async (t) => {
  let isChanged = false;
  const { root, tree, state, entriesDone } = await ran(t, WORKS[0] as TreeWork, ({ status }, at) => {
    if (status.progress.batchesDone === 1 && !isChanged)
      shell(at, "chmod u+w a/sub; echo late > a/sub/0; chmod u-w a/sub; rm a/z");
    isChanged ||= status.progress.batchesDone === 1;
    return false;
  });
  const { z: _, ...rest } = tree;
  assert.deepEqual([state, entriesDone, await shown(root, "b")], ["SUCCEEDED", 7, { ...rest, "sub/0": "late\n" }]);
  assert(!existsSync(`${root}/a`));
});

const RULES = `
permit (principal in Safefile::Group::"admins", action, resource);
permit (principal in Safefile::Group::"team", action, resource in Safefile::Path::"top");
forbid (principal, action == Safefile::Action::"delete", resource in Safefile::Path::"top/kept/in");`;

test("a job keeps to the rights of its caller, and goes on by merge after a cancellation", async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await Guarded.prepare(cleanup, RULES, { root: ["admins"], amy: ["team"] });
  const start = () => site.start({ heartbeatMs: 200, leaseMs: 4_000, treeBatchEntriesMax: 3 });
  const as = (token: string, { address }: Replica) =>
    cleanup.closing(new SafefileClient({ address, token, deadlineMs: 120_000 }));
  // No batch gets to the end of a file of this size.
  shell(site.volume, "mkdir -p top/a top/kept; cd top/a; for n in {1..9}; do echo $n > $n; done; truncate -s 1T 7");
  const shrink = (name: string) => shell(site.volume, `echo ${name} > top/a/${name}`);
  const move = { action: "move", path: "top/a", target: "top/b" } as const;
  shell(site.volume, "touch -d @1000 top/a");
  const replica = await start();
  const amy = as("amy", replica);
  await assert.rejects(amy.treeJobs.start({ action: "remove", path: "top/kept" }), { reason: "PERMISSION_DENIED" });
  await assert.rejects(amy.treeJobs.start({ ...move, target: "other" }), { reason: "PERMISSION_DENIED" });
  const { jobId } = await amy.treeJobs.start(move);
  const hasDone = (count: bigint) => until(async () => (await amy.treeJobs.get(jobId)).progress?.entriesDone === count);
  await hasDone(5n);
  await amy.treeJobs.cancel(jobId);
  shrink("7");
  const { progress } = (await collect(amy.treeJobs.watch(jobId))).at(-1)!;
  assert.deepEqual([progress?.state, progress?.entriesDone], [TreeJobState.CANCELLED, 5n]);
  assert.equal((await amy.treeJobs.run({ ...move, merge: true })).progress?.entriesDone, 5n);
  const files = Object.fromEntries(Array.from({ length: 9 }, (_, at) => [at + 1, `${at + 1}\n`]));
  assert.deepEqual([await shown(site.volume, "top/b"), existsSync(`${site.volume}/top/a`)], [files, false]);
  assert.equal(statSync(`${site.volume}/top/b`).mtimeMs, 1_000_000);
  const filter = { identity: "token:amy", method: "StartTreeJob" };
  const { events } = await as("root", replica).call(AdminService.method.listAuditEvents, filter);
  assert(events.some(({ paths, operationId }) => operationId && paths.includes("top/b/9")));
});
