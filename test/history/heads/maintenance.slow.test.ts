/** How replicas keep the head tables true: through compaction, damage and rebuilds. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { HistoryDependencies } from "../../../services/history/dependencies.js";
import { Throttle } from "../../../services/history/packs/throttle.js";
import { Archive } from "../../../services/history/store/archive.js";
import { successorOf } from "../../../services/history/writers/new-pack.js";
import { commitPacks, newTable, rowsOf } from "../../../services/history/writers/new-table.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { HistoryDamagedError, type Packed } from "../../../services/storage/journal/packed.js";
import { findingsOf, flip, stored } from "../../integrity/verify/store.js";
import { type Core, type CoreOptions, World } from "../../support/core.js";
import { assertHeads, assertTidy } from "../kept.js";
import { listOf } from "../packs/fixture.js";

const A = "a" as FilePath;
const manifestOf = async ({ history }: Core) => (await history.manifests.current()).manifest;
const listed = async (archive: Packed) =>
  (await listOf(archive.headsIn(""))).map(({ path, revision, type }) => `${path}@${revision} ${type}`);
/** A reader with empty caches. */
const fresh = ({ history }: Core) => new Archive(history.manifests, history.packs.fresh());
const HEADS = ["a@2 file", "b@2 nothing", "c@1 file"];

/** Two packs and two tables. */
async function start(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  const core = await world.core(options);
  for (const path of ["a", "b", "c"]) await core.write(path, "old");
  await core.history.compact();
  const { operation } = await core.write("a", "newer");
  await core.remove("b");
  await core.history.compact();
  const { packs, heads = [] } = await manifestOf(core);
  const fileOf = ({ name }: { name: string }) => stored(world.root, `history/packs/${name}`)[0]!;
  return { world, core, operation, packs: packs.map(fileOf), tables: heads.map(fileOf) };
}

test("each compaction adds a table; merges keep them few, and the last one drops what is forgotten", async (t) => {
  const { core, operation } = await start(t);
  const { packed } = core.journals;
  const head = (await packed.headOf(A))!;
  assert.deepEqual([head.operation, head.sizeBytes, await listed(packed)], [operation, 5, HEADS]);
  for (let round = 0; round < 6; round++) {
    await core.write("c", `${round}`);
    await core.history.compact();
    assert((await manifestOf(core)).heads!.length <= 4);
  }
  await assertTidy(core);
  const first = await core.history.packs.find((await manifestOf(core)).packs[0]!, A, { revision: 1 });
  assert.equal(first?.generation, 1, "a merge keeps the generation in which a change first counted");

  const dependencies: HistoryDependencies = Reflect.get(core.history, "dependencies");
  const { generation, heads = [] } = await manifestOf(core);
  const table = await newTable(dependencies, generation, rowsOf([{ ...head, type: "forgotten" }]), new Throttle(0));
  await commitPacks(dependencies, [table], (now) => ({ ...successorOf(now, generation), heads: [...heads, table] }));
  assert.equal(await packed.headOf(A), undefined);
  await core.history.buildHeads();
  assert.equal(await packed.headOf(A), undefined);
  await core.write("c", "last");
  await core.history.compact({ mergeAll: true });
  assert.deepEqual(
    [(await manifestOf(core)).heads!.map(({ entries }) => entries), await packed.headOf(A)],
    [[2], undefined],
  );
});

for (const [what, damage] of Object.entries({
  missing: rmSync,
  "damaged in a leaf": (file: string) => flip(file, 90),
  "damaged in its directory": (file: string) => flip(file, -70),
}))
  test(`H13: the packs answer for a table that is ${what}, and the replica that met it builds it again`, async (t) => {
    const { world, core, tables } = await start(t);
    damage(tables[1]!);
    assert.deepEqual(await listed(fresh(core)), HEADS);
    const other = await world.core();
    assert.equal((await other.journals.packed.headOf(A))?.revision, 2);
    assert.equal(await other.journals.packed.headOf("d" as FilePath), undefined);
    await other.history.runPeriodic();
    assert.deepEqual(await findingsOf(other), []);
    assert.equal(stored(world.root, "history/packs/*.heads").length, 1);
    await assertHeads(other.history);
  });

test("H13: a head outlives its pack, also through a rebuild by verification", async (t) => {
  const { core, packs, tables } = await start(t);
  flip(tables[0]!, 90);
  const found = await findingsOf(core);
  assert.deepEqual(
    found.map(({ problem, repaired }) => [problem, repaired]),
    [["CORRUPT", true]],
  );
  rmSync(packs[1]!);
  await core.history.buildHeads();
  assert.deepEqual(await listed(fresh(core)), HEADS);
});

test("H13: where a table and a pack are both lost, a lookup fails until the loss is accepted", async (t) => {
  const { world, packs, tables } = await start(t);
  for (const file of [packs[0]!, tables[0]!]) rmSync(file);
  const other = await world.core();
  await assert.rejects(other.history.buildHeads(), HistoryDamagedError);
  await assert.rejects(other.journals.packed.headOf("c" as FilePath), HistoryDamagedError);
  assert.equal((await other.journals.packed.headOf(A))?.revision, 2);
  await other.history.buildHeads({ acceptsLoss: true });
  assert.deepEqual(await listed(fresh(other)), HEADS.slice(0, 2));
});

test("a build catches up with the compactions and merges that overtake it", async (t) => {
  const { world, core } = await start(t);
  let overtakes = 0;
  const other = await world.core({
    tamper: {
      link: async (real, from, to) => {
        if (to.at.endsWith(".heads") && overtakes < 2) {
          await core.write(`new${++overtakes}`, "new");
          await core.write("c", "new");
          await core.history.compact({ mergeAll: overtakes === 2 });
        }
        return await real.link(from, to);
      },
    },
  });
  await other.history.buildHeads();
  await core.history.compact();
  assert.deepEqual(await listed(fresh(core)), [...HEADS.slice(0, 2), "c@3 file", "new1@1 file", "new2@1 file"]);
  assert.equal(stored(world.root, "history/packs/*.heads").length, (await manifestOf(core)).heads?.length);
});
