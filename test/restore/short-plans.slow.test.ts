/** The planner's two short ways, for unchanged entries and for missing directories, give the plan of the long way. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import fc from "fast-check";
import type { Snapshot } from "../../services/model/snapshot.js";
import type { RestoreDependencies } from "../../services/restore/dependencies.js";
import type { RestoreJob } from "../../services/restore/job.js";
import { RestoreComparison } from "../../services/restore/plan/comparison.js";
import { MissingTree } from "../../services/restore/plan/missing-tree.js";
import { Planner } from "../../services/restore/plan/plan.js";
import { UnchangedTree } from "../../services/restore/plan/unchanged-tree.js";
import { Spill } from "../../services/volume/spill/spill.js";
import { capture, plant, settle } from "../capture/engine/fixture.js";
import { snap } from "../history/snapshots/fixture.js";
import { type Core, World } from "../support/core.js";
import { countPackReads } from "../support/pack-reads.js";
import { FIRST_SEED } from "../support/seed.js";

const DIRECTORIES = ["t", "t/a", "t/a/b", "t/a/b/c", "t/a.x", "t/d", "t/d/e"];
const FILES = DIRECTORIES.flatMap((directory) => ["1", "2", "3"].map((name) => `${directory}/${name}`));
const ACTS = ["edit", "add", "lose", "lose all", "close", "link", "swap", "write", "capture"] as const;

async function site(t: TestContext, exclude: string[] = []) {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  plant(world.root, Object.fromEntries(FILES.map((path) => [path, path])));
  fs.symlinkSync("1", `${world.root}/t/d/link`);
  fs.linkSync(`${world.root}/t/d/1`, `${world.root}/t/a/name`);
  await settle(world.root);
  await capture(core, "t");
  return { root: world.root, core, snapshot: await snap(core, "s", { exclude }) };
}

/** The steps and directory times of a dry run, as sorted JSON. `denied` is a path that the caller may not change. */
async function planOf(core: Core, snapshot: Snapshot, more: object = {}, denied = ""): Promise<string[]> {
  const allows = (_job: unknown, action: string, path: string) => action === "read" || path !== denied;
  const demand = (...given: Parameters<typeof allows>) => assert(allows(...given), "denied");
  const dependencies = { ...core, rights: { allows, demand }, limits: {} } as unknown as RestoreDependencies;
  const scope = { path: "t", tree: true, include: [], exclude: [], snapshot, asOfMs: snapshot.timeMs };
  const request = { ...scope, overwrite: "always", deleteExtra: true, keepTimes: true, dryRun: true, ...more };
  const job = { request, createTimeMs: Date.now() } as unknown as RestoreJob;
  await using spill = new Spill(core.volume);
  const planner = new Planner(dependencies, job, spill, new AbortController().signal, () => undefined);
  const { steps, after } = await planner.run(undefined as never);
  const entries = [...(await Array.fromAsync(steps)), ...(await Array.fromAsync(after))];
  const sorted = (entry: object) => Object.fromEntries(Object.entries(entry).sort());
  return entries.map((entry) => JSON.stringify(sorted(entry))).sort();
}

async function assertSamePlan(t: TestContext, ...given: Parameters<typeof planOf>): Promise<string[]> {
  const short = await planOf(...given);
  const mocks = [t.mock.method(UnchangedTree, "of", () => undefined), t.mock.method(MissingTree, "suits", () => false)];
  assert.deepEqual(short, await planOf(...given));
  for (const { mock } of mocks) mock.restore();
  return short;
}

for (const exclude of [[], ["2"]])
  test(`I16: after random changes, both ways make one plan, with the excludes [${exclude}]`, async (t) => {
    const { root, core, snapshot } = await site(t, exclude);
    const acts = fc.sample(fc.tuple(fc.constantFrom(...ACTS), fc.constantFrom(...FILES)), {
      seed: FIRST_SEED + exclude.length,
      numRuns: 14,
    });
    await assertSamePlan(t, core, snapshot);
    await assertSamePlan(t, core, snapshot, { target: "copy", deleteExtra: false });
    for (const [number, [act, path]] of acts.entries()) {
      const file = `${root}/${path}`;
      const directory = file.slice(0, -2);
      if (!fs.existsSync(directory) || !fs.statSync(directory).isDirectory()) continue;
      const isFile = fs.statSync(file, { throwIfNoEntry: false })?.isFile();
      if (act === "edit" && isFile) fs.appendFileSync(file, "more");
      if (act === "add") plant(directory, { [`new-${number}/file`]: "new" });
      if (act === "lose" || act === "swap") fs.rmSync(file, { force: true, recursive: true });
      if (act === "swap") plant(file, { below: "new" });
      if (act === "lose all" && directory !== `${root}/t`) fs.rmSync(directory, { recursive: true });
      if (act === "close") fs.chmodSync(directory, 0o700);
      if (act === "link" && isFile) fs.linkSync(file, `${root}/t/name-${number}`);
      if (act === "write" && isFile) await core.write(path, "written");
      if (act === "capture") await capture(core, "t");
      await core.announced();
      await assertSamePlan(t, core, snapshot);
    }
  });

test("one changed file, a link and a hard link cost only their own records and directories", async (t) => {
  const { root, core, snapshot } = await site(t);
  fs.appendFileSync(`${root}/t/a/b/1`, "more");
  const listed = t.mock.method(core.listing, "runsBelow").mock;
  core.journals.emptyCaches();
  const { records } = await countPackReads(t).during(() => planOf(core, snapshot));
  assert.deepEqual(listed.calls.map(({ arguments: [path] }) => path).sort(), ["t", "t/a", "t/a/b", "t/d"]);
  assert(records < FILES.length / 2, `${records} records`);
});

test("I16: a file that was deleted before the snapshot, and is there again, is extra", async (t) => {
  const { root, core } = await site(t);
  fs.rmSync(`${root}/t/a/b/1`);
  await settle(root);
  await capture(core, "t");
  const snapshot = await snap(core, "later");
  plant(root, { "t/a/b/1": "again" });
  const plan = await assertSamePlan(t, core, snapshot);
  assert(plan.some((step) => step.includes('"DELETED"') && step.includes('"t/a/b/1"')));
});

test("I16: a later capture that excludes a new file does not hide it from the restore", async (t) => {
  const { root, core } = await site(t);
  const directory = `${root}/t/a/b`;
  // With the same mtime, a capture renews the directory's head and makes no revision.
  const captureWith = async (exclude: string[]) => {
    fs.utimesSync(directory, 1_000, 1_000);
    await settle(root);
    assert.deepEqual(await capture(core, "t", { exclude }), []);
  };
  await captureWith([]);
  const snapshot = await snap(core, "later");
  plant(directory, { "new.tmp": "new" });
  await captureWith(["**/*.tmp"]);
  const plan = await planOf(core, snapshot);
  assert(
    plan.some((step) => step.includes('"DELETED"') && step.includes('"t/a/b/new.tmp"')),
    "the new file stays",
  );
});

test("I13: the files of a missing directory that the caller may not make are planned the long way", async (t) => {
  const { root, core, snapshot } = await site(t);
  fs.rmSync(`${root}/t/a`, { recursive: true });
  const short = t.mock.method(RestoreComparison.prototype, "ofNewFile").mock;
  const plan = await assertSamePlan(t, core, snapshot, {}, "t/a/b/c");
  assert(plan.some((step) => step.includes('"FAILED"')));
  assert((await Promise.all(short.calls.map(({ result }) => result))).some(Boolean), "no file went the short way");
});
