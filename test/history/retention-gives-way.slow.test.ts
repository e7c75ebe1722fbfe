/** Retention in the background, beside others that need the maintenance of its replica. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { type TestContext, test } from "node:test";
import { Maintenance } from "../../services/history/compaction/maintenance.js";
import { OvertakenError } from "../../services/history/writers/new-pack.js";
import { type Core, World } from "../support/core.js";
import { beside, FAST, numbersOf } from "./forget/scene.js";
import { keptOf, pack, policy, textOf, upTo } from "./kept.js";
import { snap, until } from "./snapshots/scene.js";

const PATHS = ["a", "b", "c"];

/** Each path has a pack of its own, most of which has expired. */
async function start(t: TestContext) {
  const world = await World.start(t);
  const core = await world.core(FAST);
  await core.history.upgrade();
  for (const path of PATHS) {
    for (const revision of upTo(4)) await core.write(path, textOf(path, revision));
    await core.history.compact();
  }
  await core.history.setPolicies(() => [policy({ last: 1 })]);
  return { world, core };
}

async function prunedOf(core: Core): Promise<number> {
  const kept = await Promise.all(PATHS.map((path) => keptOf(core, path)));
  return kept.filter(({ length }) => length < 4).length;
}

/** Lets a caller ask for its turn when the rewrites begin. Its answer is the number of pruned paths in that turn. */
function waiter(t: TestContext, core: Core, isOvertaken: boolean) {
  const { promise: pruned, resolve } = Promise.withResolvers<number>();
  const { shrink } = Maintenance.prototype;
  const { mock } = t.mock.method(Maintenance.prototype, "shrink");
  mock.mockImplementationOnce(async function (this: Maintenance, ...values) {
    resolve(core.history.maintain(undefined, () => prunedOf(core)));
    if (isOvertaken) throw new OvertakenError();
    await shrink.apply(this, values);
  });
  return pruned;
}

for (const [what, isOvertaken, before] of [
  ["one rewrite", false, 1],
  ["no second try of a rewrite that was overtaken", true, 0],
] as const)
  test(`a caller waits for ${what}, and the next run does the rest`, async (t) => {
    const { core } = await start(t);
    const pruned = waiter(t, core, isOvertaken);
    await core.history.tend();
    assert.equal(await pruned, before);
    assert.ok(Reflect.get(core.history, "retention").isBehind, "the next run is due soon");
    await core.history.tend();
    assert.equal(await prunedOf(core), PATHS.length);
    assert.ok(!Reflect.get(core.history, "retention").isBehind);
  });

test("an expired pack has its turn although every run has a merge and a waiting caller", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await core.history.upgrade();
  // Too large for a merge with the others.
  for (const _ of upTo(4)) await core.write("large", randomBytes(100_000));
  await core.history.compact();
  await core.history.setPolicies(() => [policy({ last: 1 })]);
  const { shrink } = Maintenance.prototype;
  t.mock.method(Maintenance.prototype, "shrink", function (this: Maintenance, ...values: Parameters<typeof shrink>) {
    void core.history.maintain(undefined, async () => undefined);
    return shrink.apply(this, values);
  });
  const kept: number[][] = [];
  for (const round of upTo(2)) {
    for (const file of upTo(4)) {
      await core.write(`small-${round}-${file}`, "1");
      await pack(core);
    }
    await core.history.tend();
    kept.push(await numbersOf(core, "large"));
  }
  assert.deepEqual(kept, [upTo(4), [3, 4]]);
});

test("the merge of the most packs is the one that a caller waits for", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await core.history.upgrade();
  // Four packs of one tier, and then six of another.
  for (const file of upTo(10)) {
    await core.write(`file-${file}`, randomBytes(file <= 4 ? 300_000 : 10));
    await pack(core);
  }
  await core.history.maintain(undefined, (run) =>
    run.shrink(undefined, false, { isAwaited: () => true, isForExpired: false }),
  );
  const { packs } = (await core.history.manifests.current()).manifest;
  assert.deepEqual(
    packs.map(({ changes }) => changes),
    [1, 1, 1, 1, 6],
  );
});

test("no rewrite begins before a snapshot whose instant was spoiled", async (t) => {
  const { world, core } = await start(t);
  const other = await world.core(FAST);
  await other.write("other", "1");
  const { manifests } = core.history;
  const making = snap(core, "s");
  await until(() => manifests.known.manifest.instant !== undefined);
  await manifests.update(({ instant: _, ...rest }) => rest);
  await other.history.barrier.note();
  await until(() => manifests.known.manifest.instant?.spoiled === 1);
  await core.history.tend();
  assert.equal(await prunedOf(core), 0);
  await beside([other], making);
  await core.history.tend();
  assert.equal(await prunedOf(core), PATHS.length);
});
