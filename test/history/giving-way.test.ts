/** Retention in the background, beside tasks of higher priority. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { isRewriteDraft } from "../../services/history/compaction/rewrite-draft.js";
import { NewPack } from "../../services/history/writers/new-pack.js";
import { type Core, World } from "../support/core.js";
import { FAST, numbersOf, purge } from "./forget/scene.js";
import { keptOf, policy, textOf, upTo } from "./kept.js";
import { until } from "./snapshots/scene.js";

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

/** Calls `meet` once, when the first rewrite has begun its draft. That goes on when a task waits for the history. */
function inFirstRewrite(t: TestContext, core: Core, meet: () => Promise<unknown>): Promise<unknown> {
  const { promise: met, resolve } = Promise.withResolvers();
  const { addPath } = NewPack.prototype;
  t.mock.method(NewPack.prototype, "addPath").mock.mockImplementationOnce(async function (this: NewPack, ...values) {
    resolve(meet());
    await until(() => core.scheduler.list().some(({ awaited }) => awaited?.what.startsWith("the history")));
    return await Reflect.apply(addPath, this, values);
  });
  return met;
}

const packsOn = (core: Core) => core.volume.list(core.volume.control("history/packs")).then((names) => names ?? []);
/** As a call that arrives, and not as a part of the task under way. */
const arriving = <T>(core: Core, call: () => Promise<T>): Promise<T> => core.scheduler.start("snapshot", call);

for (const [task, run] of [
  ["the periodic retention", (core: Core) => core.history.tend()],
  ["a prune", (core: Core) => core.history.applyRetention({ path: "", dryRun: false })],
] as const)
  test(`${task} pauses for a snapshot in the middle of a rewrite, and loses no work`, async (t) => {
    const { core } = await start(t);
    let drafts: string[] = [];
    const met = inFirstRewrite(t, core, async () => {
      drafts = (await packsOn(core)).filter(isRewriteDraft);
      await arriving(core, async () => {
        await core.write("other", "1");
        await core.history.barrier.seal();
        await core.history.maintain("packing", undefined, async (packing) => {
          await packing.compact();
          assert.equal(await prunedOf(core), 0, "no rewrite has ended");
          assert.deepEqual((await packsOn(core)).filter(isRewriteDraft), drafts, "the sweep has left the draft");
        });
      });
    });
    await run(core);
    await met;
    assert.equal(await prunedOf(core), PATHS.length);
    const [, incarnation, sequence] = drafts[0]!.split(".");
    assert.ok(
      (await packsOn(core)).some((name) => name.includes(`.${incarnation}.${sequence}`)),
      "the draft counts",
    );
  });

test("a purge beside a paused rewrite leaves no byte of what it removes", async (t) => {
  const { core } = await start(t);
  const met = inFirstRewrite(t, core, () =>
    arriving(core, async () => {
      for (const path of PATHS) {
        const { removed, unreached } = await purge(core, path, { revision: 3 });
        assert.deepEqual([removed.revisions, unreached], [1, []]);
      }
    }),
  );
  await core.history.tend();
  await met;
  await core.history.tend();
  for (const path of PATHS) assert.ok(!(await numbersOf(core, path)).includes(3));
  assert.deepEqual((await packsOn(core)).filter(isRewriteDraft), []);
});
