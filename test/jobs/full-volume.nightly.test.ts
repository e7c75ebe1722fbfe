/** Jobs of every kind change hands and end on a volume without a free byte or inode (I20). */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { pino } from "pino";
import { OWN_WORK } from "../../services/admission/shares.js";
import { type Config, schema } from "../../services/config/config.js";
import type { JobLogEntry, JobRequest } from "../../services/jobs/job.js";
import type { Jobs } from "../../services/jobs/jobs.js";
import { leaseTrees } from "../../services/locks/leases/tree-lease.js";
import { pause, until } from "../../services/model/async/waiting.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { buildCapturing } from "../../services/replica/wiring/capture-jobs.js";
import { buildRestores } from "../../services/replica/wiring/restore-jobs.js";
import { buildTreeJobs } from "../../services/replica/wiring/tree-jobs.js";
import { MEMBER_DIRECTORIES } from "../../services/storage/journal/members.js";
import { Quota } from "../history/quota.js";
import { now } from "../restore/jobs.js";
import { type Core, World } from "../support/core.js";

const CONFIG = schema.parse({}) as Config;
const NEVER = new AbortController().signal;
const PATIENCE = { msMax: 20_000, pauseMs: 20 };
const OPTIONS = {
  ...{ trail: undefined, policies: undefined, callers: undefined, incidents: undefined as never },
  ...{ log: pino({ enabled: false }) },
};
const RESTORE = { tree: true, include: [], overwrite: "always", deleteExtra: false, allowWriters: true };

/** A real capture waits only seconds for a lease, and then needs free space. */
const endless = ({ captures }: Core): Core["captures"] =>
  Object.assign(Object.create(captures), {
    capture: async ({ signal }: { signal: AbortSignal }) => {
      await pause(3_600_000, signal);
      throw signal.reason;
    },
  });

const KINDS = {
  restore: (core: Core, aborting: AbortSignal) => buildRestores(core, CONFIG, { ...OPTIONS, aborting }),
  capture: (core: Core) => buildCapturing({ ...core, captures: endless(core) }, CONFIG, OPTIONS).jobs,
  "tree job": (core: Core, aborting: AbortSignal) => buildTreeJobs(core, CONFIG, { ...OPTIONS, aborting }),
};
type Build = (typeof KINDS)[keyof typeof KINDS];

/** Starts a job that waits for a lease on its tree. */
async function waitingJob(t: TestContext, build: Build) {
  const world = await World.start(t);
  const quota = new Quota(world.root, 12 * 1024 * 1024);
  const replica = async () => {
    const core = await world.core({ tamper: quota.tamper });
    const aborting = new AbortController();
    const jobs = build(core, aborting.signal) as unknown as Jobs<JobRequest, JobLogEntry>;
    const drain = async () => {
      jobs.close();
      aborting.abort();
      await until(PATIENCE, () => jobs.active === 0);
    };
    world.cleanup.defer(drain);
    await core.reserve.fill();
    return { core, jobs, drain };
  };
  const { core, jobs, drain } = await replica();
  await core.write("top/file", "old");
  await now();
  const asOfMs = Date.now();
  await now();
  await core.write("top/file", "new");
  await core.announced();
  const wanted = { waitMs: 5_000, priority: 0, traceId: "", signal: NEVER };
  const lease = await leaseTrees(core.leases, ["top" as FilePath], wanted);
  world.cleanup.defer(() => lease[Symbol.dispose]());
  const request = {
    ...RESTORE,
    asOfMs,
    action: "delete",
    path: "top",
    exclude: [],
    identity: "",
    labels: {},
    priority: 0,
  };
  const asked = t.mock.method(core.leases, "acquire");
  const { job } = await jobs.start({ request, asked: {}, requestId: "", traceId: "", groups: [] }, OWN_WORK);
  const status = async () => (await jobs.find(job.id, () => true)).status;
  // A step that has not reached the lease yet would meet the full volume first, and fail.
  const isWaiting = async () =>
    build === KINDS.capture ? !(await status()).progress.counting : asked.mock.callCount() > 0;
  assert.ok(await until(PATIENCE, isWaiting));
  return { root: world.root, quota, replica, core, jobs, drain, job, status };
}

for (const [noun, build] of Object.entries(KINDS)) {
  test(`I20: a running ${noun} is cancelled on a full volume`, async (t) => {
    const { quota, jobs, job, status } = await waitingJob(t, build);
    quota.fill("bytes", "inodes");
    await jobs.cancel(job);
    await until(PATIENCE, async () => (await status()).endTimeMs);
    assert.equal((await status()).progress.state, "CANCELLED");
  });

  test(`I20: a ${noun} is handed over, taken over and ended on a full volume`, async (t) => {
    const { root, quota, replica, core, drain, job, status } = await waitingJob(t, build);
    const next = await replica();
    await next.core.incarnation.enter();
    quota.fill("bytes", "inodes");
    await drain();
    assert.ok((await status()).isHandedOver);
    for (const directory of MEMBER_DIRECTORIES)
      rmSync(`${root}/.safefile/${directory}/${core.incarnation.id}`, { force: true });
    quota.fill("bytes", "inodes");
    await next.jobs.cancel(job);
    await next.jobs.poll();
    await until(PATIENCE, async () => (await status()).endTimeMs);
    const { progress, takeovers, fruitless } = await status();
    assert.deepEqual([progress.state, takeovers, fruitless], ["CANCELLED", 1, 0]);
  });
}
