import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import fc from "fast-check";
import type { FilePath } from "../../services/model/paths/path.js";
import { recentPast } from "../../services/past/recent-past.js";
import { type RevisionAtPoint, Timeline } from "../../services/read/query/timeline.js";
import { policy, prune } from "../history/kept.js";
import { type Core, toWrite, World } from "../support/core.js";
import { FIRST_SEED } from "../support/seed.js";

const PATHS = ["a", "b", "c", "d", "never"] as FilePath[];
const ACTS = ["write", "write", "write all", "remove", "edit", "lose"] as const;

const canonicalFormOf = ({ head, revision, next, undated }: RevisionAtPoint) =>
  [head?.change.revision, revision?.revision, revision?.operation, next?.revision, next?.kind, undated] as const;

/** Compares each answer with that of `Timeline`, at each of `times`. Returns how many there were. */
async function compare({ revisions, volume }: Core, times: readonly number[]): Promise<number> {
  let answers = 0;
  for (const timeMs of times) {
    const point = { timeMs, askedMs: Date.now() };
    for (const [at, then] of (await recentPast(revisions, PATHS, point)).entries()) {
      if (!then) continue;
      answers += 1;
      const single = await new Timeline(revisions, volume).at(PATHS[at] as FilePath, point);
      assert.deepEqual(canonicalFormOf(then), canonicalFormOf(single), `${PATHS[at]} at ${timeMs}`);
    }
  }
  return answers;
}

test("paths that go back together arrive where each would alone, in journals, in packs and after retention", async (t) => {
  const world = await World.start(t);
  const one = await world.core();
  const other = await world.core();
  const acts = fc.sample(fc.tuple(fc.constantFrom(...ACTS), fc.constantFrom(...PATHS.slice(1, 4))), {
    seed: FIRST_SEED,
    numRuns: 30,
  });
  const times = [0, (await one.write("a", "once")).record?.timeMs ?? assert.fail()];
  for (const [number, [act, path]] of acts.entries()) {
    if (act === "edit") writeFileSync(`${world.root}/${path}`, `outside ${number}`);
    if (act === "lose") rmSync(`${world.root}/${path}`, { force: true });
    const paths = act === "write all" ? PATHS.slice(1, 4) : [path];
    const written = await one.changeAll(paths.map((each) => toWrite(each, String(number))));
    const { timeMs } = (act === "remove" ? await one.remove(path) : written).record ?? assert.fail();
    times.push(timeMs - 1, timeMs);
  }
  await one.announced();
  const inJournals = await compare(other, times);
  assert.ok(inJournals > times.length + 12, `only ${inJournals} answers`);
  await one.history.compact();
  assert.equal(await compare(await world.core(), times), inJournals);
  // The first replica still has the removed records in its cache.
  await one.history.setPolicies(() => [policy({ last: 2 })]);
  await prune(one);
  assert.ok((await compare(one, times)) < inJournals);
});

test("a point that names an operation, and an impossible date, are left to the timeline", async (t) => {
  const core = await (await World.start(t)).core();
  const { record } = await core.write("a", "text");
  const isAnswered = async (more: object) =>
    (await recentPast(core.revisions, PATHS, { timeMs: 0, askedMs: Date.now(), ...more }))[0] !== undefined;
  assert.deepEqual(await Promise.all([{}, { operation: record }, { askedMs: 0 }].map(isAnswered)), [
    true,
    false,
    false,
  ]);
});
