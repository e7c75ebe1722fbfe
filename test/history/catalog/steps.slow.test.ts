/** Snapshots whose records go into tables are taken and deleted, and the replica is stopped at each step. */

import assert from "node:assert/strict";
import { CATALOG_DIRECTORY, copiesOfTable } from "../../../services/history/catalog/table-format.js";
import type { Engine } from "../../../services/replica/wiring/engine.js";
import { toWrite, USUAL } from "../../support/core.js";
import { atEachStep, type Work } from "../each-step.js";
import { snap, textIn } from "../snapshots/fixture.js";
import { allSnapshots, longExcludes } from "./fixture.js";

const STRIDE = 11;

async function take(engine: Engine, name: string, path: string): Promise<void> {
  await engine.submit({ ...USUAL, intents: [toWrite(path, name)] });
  await engine.announcer.drained(USUAL.signal);
  await snap(engine, name, { exclude: longExcludes(name) });
}

/** The first snapshot makes the directory of the tables, and the second replaces a table. */
const TAKING: Work = {
  prepare: async (engine) => void (await snap(engine, "small")),
  follow: async (engine, tell) => {
    await take(engine, "one", "a");
    tell("one");
    await engine.history.snapshotting.delete((await allSnapshots(engine.history))[0]!);
    tell("deleted");
    await snap(engine, "two", { exclude: longExcludes("two") });
    tell("two");
  },
};

async function assertWhole(engine: Engine, answered: readonly string[]): Promise<void> {
  const { history, volume } = engine;
  const snapshots = await allSnapshots(history);
  const names = snapshots.map(({ name }) => name);
  for (const name of ["one", "two"]) assert.ok(!answered.includes(name) || names.includes(name), `${name} is lost`);
  if (answered.includes("deleted") || !answered.includes("one")) assert.equal(names[0] === "small", !answered[0]);
  for (const snapshot of snapshots.filter(({ name }) => name !== "small")) {
    assert.deepEqual(snapshot.exclude, longExcludes(snapshot.name));
    assert.equal(await textIn(engine, snapshot, "a"), "one");
  }
  await take(engine, "three", "b");
  await history.compact();
  const { tables } = history.manifests.known.manifest.catalog;
  const files = (await volume.list(volume.control(CATALOG_DIRECTORY))) ?? [];
  assert.deepEqual(files.map((leaf) => `${CATALOG_DIRECTORY}/${leaf}`).sort(), tables.flatMap(copiesOfTable).sort());
  for (const table of tables) assert.deepEqual(await history.manifests.tables.badCopiesOf(table), []);
}

atEachStep(
  "H17: a power cut leaves each acknowledged snapshot whole",
  TAKING,
  STRIDE,
  async ({ site, step, answered }) => {
    site.cut(step);
    await assertWhole(await site.survivor(), answered);
    assert.deepEqual(site.warned, []);
  },
);

atEachStep("so does a kill", TAKING, STRIDE, async ({ site, answered }) => {
  await assertWhole(await site.survivor(), answered);
  assert.deepEqual(site.warned, []);
});
