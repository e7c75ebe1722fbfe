/** Exports and purges with limits so low that a small tree exceeds them. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { BATCH_PATHS_MAX } from "../../services/history/store/tree-reader.js";
import { memory } from "../../services/memory/budget.js";
import { ManagedPaths } from "../../services/past/managed-paths.js";
import { type Point, Timeline } from "../../services/read/query/timeline.js";
import { Exports } from "../../services/restore/tar/exports.js";
import { SPILL_LIMITS } from "../../services/volume/spill/limits.js";
import { at, Edits } from "../history/deltas/edits.js";
import { FAST, filesWith, purge } from "../history/forget/fixture.js";
import { upTo } from "../history/kept.js";
import { Quota } from "../history/quota.js";
import { tar } from "../restore/tar/archives.js";
import { type Core, toRemove, toWrite, World } from "../support/core.js";
import { statesOf } from "../support/states.js";

const KIB = 1024;
const SECRET = "password=correct-horse-battery";

function lowerLimits(t: TestContext): void {
  const usual = { ...SPILL_LIMITS };
  t.after(() => Object.assign(SPILL_LIMITS, usual));
  Object.assign(SPILL_LIMITS, {
    residentBytes: 32 * KIB,
    compressedBytes: 0,
    listPageBytes: 8 * KIB,
    leafBytes: 4 * KIB,
  });
}

async function exportOf(t: TestContext, core: Core, point?: Point) {
  const managed = new ManagedPaths(core.index, core.tails, core.revisions);
  const exports = new Exports(
    { ...core, managed, timeline: new Timeline(core.revisions), states: statesOf(core) },
    assert.ifError,
  );
  const request = { path: at("tree"), point, include: [], exclude: [], allowIncomplete: false };
  const held: number[] = [];
  await using archive = await exports.open(request, t.signal, (bytes) => held.push(bytes));
  const bytes = await buffer(archive.chunks);
  assert.equal(bytes.length, archive.sizeBytes);
  return { bytes, peakBytes: Math.max(...held) };
}

test("I14: the memory of an export does not grow with the tree, and spilling changes no byte", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const tree = `${world.root}/tree`;
  for (const name of ["a", "b"]) fs.mkdirSync(`${tree}/${name}`, { recursive: true });
  for (const number of upTo(BATCH_PATHS_MAX)) fs.writeFileSync(`${tree}/a/${number}`, `${number}`);
  const unspilled = await exportOf(t, core);
  lowerLimits(t);
  const small = await exportOf(t, core);
  assert(small.bytes.equals(unspilled.bytes) && small.peakBytes < unspilled.peakBytes);
  for (const number of upTo(BATCH_PATHS_MAX)) fs.linkSync(`${tree}/a/${number}`, `${tree}/b/${number}`);
  const large = await exportOf(t, core);
  assert.equal(large.peakBytes, small.peakBytes);
  assert.equal(
    `${tar(tree, ["tv"], large.bytes)}`.match(/tree\/b\/(\d+) link to tree\/a\/\1$/gm)?.length,
    BATCH_PATHS_MAX,
  );
});

test("of a file and the paths below it, an export has the newer side", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  for (const name of ["a", "a.txt", "b/c/old", "b.txt"]) await core.write(`tree/${name}`, name);
  for (const name of ["a", "b"]) fs.rmSync(`${world.root}/tree/${name}`, { recursive: true });
  for (const name of ["a/c/new", "b"]) await core.write(`tree/${name}`, name);
  const { bytes } = await exportOf(t, core, { timeMs: Date.now() + 1, askedMs: Date.now() + 1 });
  const names = ["", "a/", "a/c/", "a/c/new", "a.txt", "b", "b.txt"];
  assert.equal(`${tar(world.root, ["t"], bytes)}`, names.map((name) => `tree/${name}\n`).join(""));
});

for (const kind of ["deleted files", "live files", "deleted files on a full volume"])
  test(`I14: a purge of ${kind} works in parts, with less memory than its revisions take`, async (t) => {
    const world = await World.start(t);
    const quota = kind.includes("full") ? new Quota(world.root, 32 * 1024 * KIB) : undefined;
    const core = await world.core({ ...FAST, ...(quota && { tamper: quota.tamper }) });
    if (quota) await core.reserve.fill();
    const edits = new Edits(core);
    const paths = upTo(100).map((number) => `tree/${number}`);
    for (const revision of upTo(3))
      await core.changeAll(paths.map((path) => toWrite(path, `${SECRET} ${path} ${revision}`)));
    // These share their bytes, and fall into different parts.
    const shared = randomBytes(200 * KIB);
    for (const path of ["tree/0", "tree/z", "copy"]) await edits.write(path, shared);
    await edits.append("copy", "more");
    const isLive = kind === "live files";
    if (!isLive) await core.changeAll([...paths, "tree/0", "tree/z"].map((path) => toRemove(path)));
    await core.history.compact();

    lowerLimits(t);
    quota?.fill("bytes", "inodes");
    // On a full volume, the compressed pages count, too.
    t.mock.getter(Object.getPrototypeOf(memory), "callBytesMax", () => (quota ? 400 : 100) * KIB);
    const options = { isRecursive: true, ...(isLive && ({ keepsLive: true } as const)) } as const;
    const planned = await purge(core, "tree", { ...options, dryRun: true });
    const done = await purge(core, "tree", options);
    for (const { remaining, unreached, removed } of [planned, done]) {
      const left = remaining.map(({ path, revision, reason }) => `${path} ${revision} ${reason}`);
      assert.deepEqual([...left, ...unreached], ["copy 1 SAME_CONTENT", "copy 2 SHARED_BYTES"]);
      assert.deepEqual([removed.paths, removed.revisions], [102, isLive ? 302 : 404]);
    }
    assert.deepEqual(await filesWith(core, world.root, SECRET), []);
  });
