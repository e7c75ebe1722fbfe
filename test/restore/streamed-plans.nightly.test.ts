/** Plans that spill and have many pages. test/faults/large-restore.root.nightly.test.ts kills their runners. */

import assert from "node:assert/strict";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { pino } from "pino";
import { OWN_WORK } from "../../services/admission/shares.js";
import { type Config, schema } from "../../services/config/config.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { buildRestores } from "../../services/replica/wiring/restore-jobs.js";
import type { Archives } from "../../services/restore/archives.js";
import { firstStatus, type RestoreLogEntry } from "../../services/restore/job.js";
import { UNCHANGED_LISTED } from "../../services/restore/plan/plan.js";
import type { RestoreRequest } from "../../services/restore/request.js";
import { RestoreStore } from "../../services/restore/restore-store.js";
import { PLAN_PAGE } from "../../services/restore/stored-plan.js";
import { all } from "../support/all.js";
import { type Tamper, World } from "../support/core.js";
import { spillFrom } from "../support/small-spills.js";
import { counting } from "../trees/counting.js";
import { now } from "./jobs.js";

const { signal } = new AbortController();
const path = "top" as FilePath;
const STORING_SAMPLES = 3;
const SAMPLES = 7;
const NAMES = Array.from({ length: 200 }, (_, at) => `${at % 5}/${at}`);

async function fixture(t: TestContext, tamper: Tamper = {}, archives?: Archives) {
  spillFrom(30);
  const world = await World.start(t);
  const core = await world.core({ tamper });
  const around = { trail: undefined, policies: undefined, callers: undefined, log: pino({ enabled: false }) };
  const config = schema.parse({ lockWaitMs: 400_000 }) as Config;
  const restores = buildRestores(core, config, { ...around, archives, aborting: signal });
  const at = (name: string) => `${world.root}/top/${name}`;
  for (const name of NAMES) {
    fs.mkdirSync(at(name[0]!), { recursive: true });
    fs.writeFileSync(at(name), name);
  }
  const capture = () =>
    core.captures.capture({ tree: path, exclude: [], identity: "", labels: {}, traceId: "", signal });
  await capture();
  await now();
  const asOfMs = Date.now();
  await now();
  const run = async (more: Partial<RestoreRequest> = {}) => {
    await core.announced();
    const scope = { path, tree: true, include: [], exclude: [], target: undefined, asOfMs };
    const how = { overwrite: "always" as const, deleteExtra: true, dryRun: false, keepTimes: true };
    const request = { ...scope, ...how, identity: "", labels: {}, priority: 0, ...more };
    const { job } = await restores.start({ request, asked: {}, requestId: "", traceId: "", groups: [] }, OWN_WORK);
    let last: RestoreLogEntry | undefined;
    let itemCount = 0;
    for await (last of restores.watch(job, 0, signal)) itemCount += last.items.length;
    return { job, itemCount, ...last!.status };
  };
  const lose = () => fs.rmSync(at(""), { recursive: true });
  const assertBack = () =>
    assert.deepEqual(
      NAMES.map((name) => fs.readFileSync(at(name), "utf8")),
      NAMES,
    );
  return { core, restores, at, capture, run, lose, assertBack };
}

test("a dry run of many pages is applied and undone", async (t) => {
  const { at, run, lose, assertBack } = await fixture(t);
  lose();
  const preview = await run({ dryRun: true });
  const done = await run({ planId: preview.job.id });
  assertBack();
  assert(done.plan!.pages > 6);
  assert.deepEqual([preview.itemCount, done.itemCount, done.progress.filesRestored], [206, 206, 206]);
  const undone = await run({ undo: { by: "restore", id: done.job.id, identity: "" } });
  assert.deepEqual([undone.progress.filesDeleted, fs.existsSync(at(""))], [206, false]);
});

test("a plan in the pages of version 0.4.0 is taken over", async (t) => {
  const { core, restores, at, run, lose, assertBack } = await fixture(t);
  const { mtimeMs } = fs.statSync(at("4"));
  lose();
  const preview = await run({ dryRun: true });
  const store = new RestoreStore(core.volume);
  const plan = await store.readPlan(preview.job.id);
  const steps = await all(plan.steps);
  const job = { ...preview.job, id: "7".repeat(26), request: { ...preview.job.request, dryRun: false } };
  await store.create(job);
  // Each list begins on the first page, and there are no drops.
  const pages = [
    { steps: steps.slice(0, 100), before: [], after: await all(plan.after) },
    { steps: steps.slice(100), before: [], after: [] },
  ];
  for (const [number, page] of pages.entries()) await store.files.write(`jobs/${job.id}`, `plan.old.${number}`, page);
  const status = { ...firstStatus(job), entry: 1, plan: { name: "plan.old", pages: 2 } };
  await store.append(job, { status, done: [], items: [] });
  await all(restores.watch(job, 0, signal));
  assertBack();
  assert.equal(fs.statSync(at("4")).mtimeMs, mtimeMs);
});

test("beyond the first ones, files that need nothing are counted and get no step", async (t) => {
  const { at, run, assertBack } = await fixture(t);
  t.mock.property(UNCHANGED_LISTED, "filesMax", 10);
  fs.writeFileSync(at("4/99"), "bad");
  const preview = await run({ dryRun: true });
  const done = await run();
  assertBack();
  assert.equal(preview.itemCount - done.itemCount, 189);
  for (const count of ["filesTotal", "filesDone", "filesSkipped", "filesRestored", "bytesTotal", "bytesDone"] as const)
    assert.equal(done.progress[count], preview.progress[count], count);
});

test("too few inodes refuse a restore before any change, unless it frees as many as it takes", async (t) => {
  const capacity = { sizeBytes: 2 ** 34, freeBytes: 2 ** 33, inodes: 1e6, inodesFree: 1e6 };
  const { at, run, lose, assertBack } = await fixture(t, {
    space: (real) => Object.assign(real.space!(), { capacity: async () => capacity }),
  });
  capacity.inodesFree = 150;
  for (const name of NAMES) fs.writeFileSync(at(name), "bad");
  await run();
  assertBack();
  lose();
  assert.match(String((await run()).error?.message), /needs 2\d\d free inodes, and the volume has 150\. Nothing was/);
  assert(!fs.existsSync(at("")));
});

test("the undo of a capture parts two files that were hard-linked", async (t) => {
  const { core, at, capture, run } = await fixture(t);
  for (const name of "ab") {
    fs.writeFileSync(at(name), "same");
    fs.utimesSync(at(name), 5, 5);
  }
  await capture();
  fs.rmSync(at("b"));
  fs.linkSync(at("a"), at("b"));
  await capture();
  const head = await core.revisions.head("top/b" as FilePath);
  await run({ undo: { by: "operation", id: head!.record.operation } });
  assert.deepEqual([fs.statSync(at("a")).nlink, fs.readFileSync(at("b"), "utf8")], [1, "same"]);
});

test("I14: the heap does not grow with a plan, neither when it is stored nor while it runs", {
  timeout: 300_000,
}, async (t) => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  let count = 0;
  let samples: number[] = [];
  // The first samples are taken while the plan is stored, and the others at the next entries of the job's log.
  // Earlier entries are written by a timer, so they would meet a varying share of the planner's bounded batches.
  const onCall = (line: string) => {
    const due = samples.length < STORING_SAMPLES ? /^link .*\/plan\.\w+\.\d*5$/ : /^link .*\/\d+$/;
    if (samples.length === SAMPLES || !due.test(line)) return;
    collect();
    samples.push(process.memoryUsage().heapUsed);
  };
  // An archive gives a large plan without a file on the disk.
  const archives: Partial<Archives> = {
    remove: async () => undefined,
    async *select() {
      for (let at = 0; at < count; at++) {
        const target = `top/new/${`${"d".repeat(249)}/`.repeat(12)}${at >> 7}/${at}` as FilePath;
        yield [{ target, type: "file", sizeBytes: 1, mode: 0o644, mtimeNs: 0n, at, hardLinkId: String(at) }];
      }
    },
  };
  const { run } = await fixture(t, counting(onCall), archives as Archives);
  spillFrom(4_000);
  // The page that is being written has a varying number of copies in the heap, so it must be small beside the plan.
  PLAN_PAGE.bytes = 256 * 1024;
  const heapBytesFor = async (entries: number) => {
    count = entries;
    samples = [];
    assert.equal((await run({ dryRun: true, archive: { name: "", sha256: "", keepOwners: false } })).itemCount, count);
    assert.equal(samples.length, SAMPLES);
    t.diagnostic(`${entries} steps: ${samples.map((bytes) => bytes >> 20).join(", ")} MiB`);
    // A plan that stays in memory is in each sample of its phase, unlike a batch that is being written.
    return Math.max(Math.min(...samples.slice(0, STORING_SAMPLES)), Math.min(...samples.slice(STORING_SAMPLES)));
  };
  const smallBytes = await heapBytesFor(3_000);
  const bytesEach = ((await heapBytesFor(19_000)) - smallBytes) / 16_000;
  t.diagnostic(`${bytesEach} bytes for each further step`);
  assert(bytesEach < 1_500, `each further step takes ${bytesEach} bytes, and its path has 3,000`);
});
