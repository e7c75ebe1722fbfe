/** What a pass over a tree reads. A small cache gives a small tree the proportions of a large one. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import { BY_HASH } from "../../services/history/packs/key-order.js";
import { PackWriter } from "../../services/history/packs/writer.js";
import { CACHES } from "../../services/memory/consumers.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { alarmFixture } from "../capture/alarms/fixture.js";
import { all, plant } from "../capture/engine/fixture.js";
import { countPackReads, type PackReads } from "../support/pack-reads.js";
import { policy } from "./kept.js";

const FILES = 2_100;
const ROUNDS = 3;
const CACHED_BLOCKS = 8;
Object.assign(CACHES.packTables, { limit: CACHED_BLOCKS * 16 * 1024 });

const paths = Array.from({ length: FILES }, (_, at) => `s/${at % 20}/${at}` as FilePath);
const filesOf = (some: readonly string[], text: string) => Object.fromEntries(some.map((path) => [path, text + path]));

/** Until it is restored, packs are sorted by the hashes of their paths, as earlier releases have left them. */
function writeHashOrder(t: TestContext) {
  const create = PackWriter.create.bind(PackWriter);
  const byHash: typeof create = (packs, options) => create(packs, { ...options, order: BY_HASH });
  return t.mock.method(PackWriter, "create", byHash);
}

function assertOnePass(reads: PackReads, recordsMax: number): void {
  const { blocks, distinctBlocks, records } = reads;
  assert(
    distinctBlocks > 3 * CACHED_BLOCKS && blocks <= 1.2 * distinctBlocks && records <= recordsMax,
    JSON.stringify(reads),
  );
}

test("a pass unpacks each block about once, in packs that span the tree, and after a merge", async (t) => {
  const { root, core, capture, shell } = await alarmFixture(t, 100);
  const { archive, history } = core;
  await capture("s", ":");
  for (let round = 0; round < ROUNDS; round++) {
    plant(
      root,
      filesOf(
        paths.filter((_, at) => at % ROUNDS === round),
        "first",
      ),
    );
    await capture("s");
  }
  const reads = countPackReads(t);
  const heads = await all(archive.headsIn("s"));
  // New change times make the comparison read each record.
  shell("s", "chmod -R u+r .");
  const passes = [
    async () => {
      for (const head of heads) assert(await archive.changeAt(head));
    },
    async () => {
      for (const { path, revision } of heads.toReversed()) assert(await archive.at(path, revision));
    },
  ];
  // It runs once, since it leaves the decoded records in a cache.
  const compare = () => all(core.captures.differences({ tree: "s" as FilePath }));
  for (const isMerged of [false, true]) {
    if (isMerged) await history.compact({ mergeAll: true });
    assert.equal(archive.manifests.known.manifest.packs.length === 1, isMerged);
    for (const pass of isMerged ? [...passes, compare] : passes) {
      archive.packs[Symbol.dispose]();
      const counted = await reads.during(pass);
      assertOnePass(counted, heads.length);
    }
  }
});

test("a prune that removes nothing and the capture of a deleted tree read no records", async (t) => {
  const { root, core, capture, alarmsOf } = await alarmFixture(t, 100, { isUnwrapped: true });
  const hashOrder = writeHashOrder(t);
  const { archive, history } = core;
  // The pack of this capture stays in hash order.
  plant(root, filesOf(paths, "first"));
  await capture("s");
  hashOrder.mock.restore();
  const reads = countPackReads(t);
  const { leaves } = await reads.during(() => all(archive.headsIn("s")));

  fs.rmSync(`${root}/s`, { recursive: true });
  const deletion = await reads.during(() => capture("s"));
  const [alarm, another] = await alarmsOf("s");
  assert(alarm && !another);
  // The walk, the loss counter, and the check of the heads. The one record is that of the tree itself.
  assert(deletion.records <= 1 && deletion.leaves <= 3.5 * leaves, JSON.stringify({ deletion, leaves }));

  const { revisions } = await history.usage();
  const { records, contentBlocks } = await reads.during(async () => {
    const { revisionsSeen, revisionsRemoved } = await history.applyRetention({ path: "", dryRun: false });
    assert.deepEqual([revisionsSeen, revisionsRemoved], [revisions, 0]);
  });
  assert.deepEqual([records, contentBlocks], [0, 0]);
});

test("a prune judges the revisions of a path in packs of both orders together", async (t) => {
  const { core } = await alarmFixture(t, 100, { isUnwrapped: true });
  const hashOrder = writeHashOrder(t);
  const some = paths.slice(0, 8);
  for (const revision of [1, 2, 3, 4]) {
    if (revision === 3) hashOrder.mock.restore();
    for (const path of some) await core.write(path, `${revision} ${path}`);
    if (revision % 2 === 0) await core.history.compact();
  }
  const orders = () => core.archive.manifests.known.manifest.packs.map(({ isInPathOrder }) => isInPathOrder);
  assert.deepEqual(orders(), [undefined, true]);
  await core.history.setPolicies(() => [policy({ last: 3 })]);
  const { revisionsSeen, removed } = await core.history.applyRetention({ path: "", dryRun: false });
  assert.equal(revisionsSeen, (await core.history.usage()).revisions + some.length);
  assert.deepEqual(
    removed.map(({ path, last }) => `${path} ${last}`),
    some.map((path) => `${path} 1`),
  );
  assert.deepEqual(orders(), [true]);
});

test("merges of bulk packs wait until a restore has ended", async (t) => {
  const { root, core, capture } = await alarmFixture(t, 100);
  for (const tree of ["a", "b", "c", "d"]) {
    plant(`${root}/${tree}`, filesOf(paths, tree));
    await capture(tree);
  }
  const count = () => core.archive.manifests.known.manifest.packs.length;
  await core.scheduler.run("restore", undefined, () => core.history.compact());
  assert.equal(count(), 4);
  await core.history.compact();
  assert.equal(count(), 1);
});
