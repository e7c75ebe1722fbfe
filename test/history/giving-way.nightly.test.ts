/** Retention and purges, beside tasks of higher priority at the same replica or at another one. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { isRewriteDraft } from "../../services/history/compaction/rewrite-draft.js";
import { withDue } from "../../services/history/manifest/due.js";
import { JUDGED_MIN } from "../../services/history/retention/scan.js";
import { NewPack } from "../../services/history/writers/new-pack.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { currentTask } from "../../services/scheduler/task.js";
import { type Core, World } from "../support/core.js";
import { until } from "../support/eventually.js";
import { beside, FAST, numbersOf, purge } from "./forget/fixture.js";
import { keptOf, pack, policy, textOf, upTo } from "./kept.js";
import { snap } from "./snapshots/fixture.js";

const PATHS = ["a", "b", "c"];

/** Each path has a pack of its own, most of which has expired. */
async function start(t: TestContext) {
  const world = await World.start(t);
  const core = await world.core(FAST);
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
  ["the periodic retention", (core: Core) => core.history.runPeriodic()],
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
  await core.history.runPeriodic();
  await met;
  await core.history.runPeriodic();
  for (const path of PATHS) assert.ok(!(await numbersOf(core, path)).includes(3));
  assert.deepEqual((await packsOn(core)).filter(isRewriteDraft), []);
});

test("a purge lets packing go first while it searches the store for copies", async (t) => {
  const { core } = await start(t);
  const { archive } = core;
  const throughAll = archive.throughAll.bind(archive);
  let packing = undefined as Promise<unknown> | undefined;
  let hasPacked = false;
  let hadPacked = false;
  t.mock.method(archive, "throughAll", async function* (...all: Parameters<typeof throughAll>) {
    // Only the search for copies wants to know of damage.
    if (!all[2]) return yield* throughAll(...all);
    packing ??= arriving(core, () => core.history.maintain("packing", undefined, async () => (hasPacked = true)));
    yield* throughAll(...all);
    hadPacked = hasPacked;
  });
  await purge(core, "a", { revision: 1 });
  await packing;
  assert.ok(hadPacked);
});

test("a purge does not look for a forgotten path in packs that never had it", async (t) => {
  const { core } = await start(t);
  const others = (await core.history.manifests.current()).manifest.packs.map(({ name }) => name);
  await core.write("secret", "password");
  await core.remove("secret");
  const asked = t.mock.method(core.history.packs, "path");
  assert.equal((await purge(core, "secret")).removed.revisions, 2);
  const names = asked.mock.calls.map((call) => call.arguments[0].name);
  assert.deepEqual([names.length > 0, names.filter((name) => others.includes(name))], [true, []]);
});

/**
 * The periodic run at `core` has a draft, and waits for a consistent cut that another replica packs after `resolve`.
 */
async function beforeCut(t: TestContext, signal?: AbortSignal) {
  const { world, core } = await start(t);
  const other = await world.core(FAST);
  await other.write("other", "1");
  const { promise: mayPack, resolve } = Promise.withResolvers<void>();
  const packAll = other.history.pack.bind(other.history);
  const packing = t.mock.method(other.history, "pack", () => mayPack.then(() => packAll()));
  const making = beside([core], snap(other, "s", { path: "other" as FilePath }));
  await until(() => other.scheduler.list().some(({ name, awaited }) => name === "instant" && !awaited));
  await until(async () => (await core.history.manifests.current()).manifest.instant?.struck !== undefined);
  let isOver = false;
  const tending = core.history.runPeriodic(signal).finally(() => (isOver = true));
  await until(() => isOver || core.scheduler.list().some(({ awaited }) => awaited?.what.startsWith("the instant")));
  return { core, tending, making, packing, resolve };
}

test("a rewrite lets the instant of another replica end before its swap", async (t) => {
  const { core, tending, making, packing, resolve } = await beforeCut(t);
  const pruned = await prunedOf(core);
  resolve();
  await Promise.all([making, tending]);
  assert.deepEqual([pruned, packing.mock.callCount(), await prunedOf(core)], [0, 1, PATHS.length]);
});

test("a rewrite that is cancelled stops waiting for an instant, and leaves no draft", async (t) => {
  const stop = new AbortController();
  const { core, tending, making, resolve } = await beforeCut(t, stop.signal);
  const { manifests } = core.history;
  const current = manifests.current.bind(manifests);
  let looks = 0;
  t.mock.method(manifests, "current", () => {
    if (currentTask()?.awaited?.what.startsWith("the instant")) looks += 1;
    return current();
  });
  stop.abort(new Error("stopped"));
  await assert.rejects(tending, /stopped/);
  resolve();
  await making;
  assert.deepEqual([looks, (await packsOn(core)).filter(isRewriteDraft)], [0, []]);
});

test("H14: retention visits many small trees in one swap, and judges a path of two of them once", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  const paths = upTo(20).map((number) => `${number}`);
  for (const path of paths) for (const revision of upTo(4)) await core.write(path, textOf(path, revision));
  await pack(core);
  const { manifests } = core.history;
  await core.history.setPolicies(() => paths.map((path) => policy({ path: path as FilePath, last: 1 })));
  await manifests.update((now) => ({ ...now, dueTrees: now.dueTrees?.filter(({ path }) => path !== "") }));
  const visit = async () => {
    const { generation } = manifests.known.manifest;
    await core.history.maintain("prune", undefined, async (run) => run.findExpired(await run.plan("")));
    const { manifest } = manifests.known;
    return { swaps: manifest.generation - generation, expired: manifest.packs[0]?.expired?.changes };
  };
  const first = await visit();
  assert.ok(first.swaps <= 3, `${first.swaps} swaps`);
  assert.deepEqual([first.expired, manifests.known.manifest.dueTrees], [40, []]);
  await manifests.update((now) => withDue(withDue(now, [""]), ["1"]));
  assert.deepEqual([(await visit()).expired, manifests.known.manifest.dueTrees], [80, []]);
});

test("H14: a visit leaves the mark of a tree that was marked again after its swap, with the same number", async (t) => {
  const { core } = await start(t);
  const { manifests } = core.history;
  const { tables } = core.archive;
  const again = { path: "a", mark: 2 };
  await manifests.update((now) => ({ ...now, dueTrees: [again, { path: "b", mark: 1 }] }));
  const within = tables.within.bind(tables);
  t.mock.method(tables, "within", async function* (...values: Parameters<typeof within>) {
    const isFirst = values[1] === "a";
    if (!isFirst) await manifests.update((now) => withDue(now, ["a"]));
    // So many paths get a swap of their own.
    for await (const head of within(...values)) yield* Array.from({ length: isFirst ? JUDGED_MIN : 1 }, () => head);
  });
  const schedule = async ({ dueMs }: { dueMs: number }) => ({ expired: [], dueMs });
  await core.history.maintain("prune", undefined, async (run) =>
    run.findExpired(Object.assign(await run.plan(""), { schedule })),
  );
  assert.deepEqual(manifests.known.manifest.dueTrees, [again]);
});
