/** A purge that takes a tree out of snapshots is stopped at each of its steps. */

import assert from "node:assert/strict";
import { globsOf } from "../../../services/read/query/snapshot-scope.js";
import type { Engine } from "../../../services/replica/wiring/engine.js";
import { toRemove, toWrite, USUAL } from "../../support/core.js";
import { allSnapshots } from "../catalog/fixture.js";
import { atEachStep, type Work } from "../each-step.js";
import { numbersOf, purge } from "../forget/fixture.js";
import { assertTidy, textOf } from "../kept.js";
import { snap, textIn } from "./fixture.js";

const ERASED = ["one/a", "one/b"];
const OTHERS = ["one.more", "two/a"];
const STRIDE = 17;

async function change(engine: Engine, intents: ReturnType<typeof toWrite>[]): Promise<void> {
  await engine.submit({ ...USUAL, intents });
  await engine.announcer.drained(USUAL.signal);
}

const erase = (engine: Engine) => purge(engine, "one", { isRecursive: true, permitEdit: () => undefined });

const ERASING: Work = {
  prepare: async (engine) => {
    for (const revision of [1, 2]) {
      await change(
        engine,
        [...ERASED, ...OTHERS].map((path) => toWrite(path, textOf(path, revision))),
      );
      await snap(engine, String(revision));
    }
    await change(
      engine,
      ERASED.map((path) => toRemove(path)),
    );
  },
  follow: async (engine, tell) => {
    await erase(engine);
    tell("erased");
  },
};

/** Checks that each snapshot has all that it covers. Returns whether they lack the erased tree. */
async function checkSnapshots(engine: Engine): Promise<boolean> {
  const snapshots = await allSnapshots(engine.history);
  assert.deepEqual(
    snapshots.map(({ name }) => name),
    ["1", "2"],
  );
  const isEdited = snapshots[0]?.erased !== undefined;
  for (const snapshot of snapshots) {
    const covered = [];
    for (const path of [...ERASED, ...OTHERS]) if (await globsOf(snapshot).selects(path)) covered.push(path);
    assert.deepEqual(covered, isEdited ? OTHERS : [...ERASED, ...OTHERS]);
    for (const path of covered) assert.equal(await textIn(engine, snapshot, path), textOf(path, Number(snapshot.name)));
  }
  return isEdited;
}

async function checkAndFinish(engine: Engine, answered: readonly string[]): Promise<void> {
  const isEdited = await checkSnapshots(engine);
  assert(isEdited || !answered.includes("erased"));
  const left = async () => (await Promise.all(ERASED.map((path) => numbersOf(engine, path)))).flat();
  if ((await left()).length > 0) assert.deepEqual((await erase(engine)).remaining, []);
  assert.deepEqual([await checkSnapshots(engine), await left()], [true, []]);
  await engine.history.compact();
  await assertTidy(engine);
}

atEachStep("a power cut leaves each snapshot whole, or whole without the tree", ERASING, STRIDE, async (stopped) => {
  stopped.site.cut(stopped.step);
  await checkAndFinish(await stopped.site.survivor(), stopped.answered);
  assert.deepEqual(stopped.site.warned, []);
});

atEachStep("so does a kill", ERASING, STRIDE, async ({ site, answered }) => {
  await checkAndFinish(await site.survivor(), answered);
  assert.deepEqual(site.warned, []);
});
