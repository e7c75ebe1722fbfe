/** Retention by `due`, against the plan that reads everything. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Maintenance } from "../../services/history/compaction/maintenance.js";
import type { HistoryDependencies } from "../../services/history/dependencies.js";
import { dueMsAfter } from "../../services/history/manifest/due.js";
import { expiredOf, type Lifetime, nextExpiryMsOf } from "../../services/history/manifest/policy.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { type HeadEntry, NEVER_MS } from "../../services/storage/journal/packed.js";
import type { Name } from "../../services/volume/volume.js";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { type Core, World } from "../support/core.js";
import { seeds } from "../support/seed.js";
import { assertTidy, keptOf, policy, textOf, upTo } from "./kept.js";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

test("H14: nothing expires before a path is due, and something does at the time that a visit gives", () => {
  for (const seed of seeds(1000)) {
    const random = randomFrom(seed);
    const below = (count: number) => Math.floor(random() * count);
    const some = (count: number) => (below(3) ? 0 : below(count));
    const rules = policy({
      ...{ last: some(6), hourly: some(30), daily: some(9), weekly: some(4), monthly: some(14), yearly: some(3) },
      ...{ withinMs: some(3 * DAY_MS), bytesMax: below(4) ? 0 : below(60) },
    });
    let nowMs = Date.UTC(2026, 11, 20);
    let changes: Lifetime[] = [];
    let head: HeadEntry | undefined;
    let known = new Set<number>();
    const expiredAt = (timeMs: number) => expiredOf(rules, changes, timeMs).map(({ last }) => last);
    for (let step = 0; step < 20; step++) {
      const added = upTo(below(3)).map(() => {
        nowMs += below([HOUR_MS, DAY_MS, 40 * DAY_MS][below(3)]!);
        const revision = (changes[0]?.last ?? 0) + 1;
        const ended = changes.map((change, at) => (at === 0 ? { ...change, untilMs: nowMs } : change));
        changes = [
          { first: revision, last: revision, fromMs: nowMs, untilMs: Date.UTC(9999, 0), sizeBytes: 10 },
          ...ended,
        ];
        return { revision, firstTimeMs: nowMs } as HeadEntry;
      });
      const newest = added.at(-1);
      if (newest) head = { ...newest, dueMs: dueMsAfter(rules, newest, { before: head, added }) };
      if (!head) continue;
      nowMs += below(2 * DAY_MS);
      if (head.dueMs <= nowMs) {
        known = new Set(expiredAt(nowMs));
        head = { ...head, dueMs: Math.min(NEVER_MS, nextExpiryMsOf(rules, changes, nowMs)) };
        if (head.dueMs < NEVER_MS && rules.bytesMax === 0)
          assert(expiredAt(head.dueMs).length > known.size, `seed ${seed}`);
      }
      const lastMs = Math.min(head.dueMs - 1, Date.UTC(3000, 0));
      for (const timeMs of [nowMs, lastMs])
        assert(
          expiredAt(timeMs).every((last) => known.has(last)),
          `seed ${seed}`,
        );
    }
  }
});

async function start(t: TestContext) {
  const world = await World.start(t);
  const opened: string[] = [];
  const noted = (name: Name): Name => {
    if (name.at.includes("history/packs")) opened.push(name.at.replace(/.*\//, ""));
    return name;
  };
  const core = await world.core({
    tamper: {
      openRead: (real, name) => real.openRead(noted(name)),
      readPiece: (real, name, ...range) => real.readPiece(noted(name), ...range),
    },
    config: { requestIdKeepMs: 1000 * DAY_MS },
  });
  const write = async (path: string, revisions: readonly number[]) => {
    for (const revision of revisions) await core.write(path, textOf(path, revision));
    await core.history.compact();
  };
  return { core, opened, write };
}

/** What the background does, at a later time. Afterwards a plan that reads everything must find nothing. */
async function maintainAfter(core: Core, laterMs: number, checks = true): Promise<void> {
  const dependencies: HistoryDependencies = Reflect.get(core.history, "dependencies");
  const run = new Maintenance(dependencies, Date.now() + laterMs, new Set(), undefined);
  await run.compact();
  const plan = await run.plan("");
  await run.findExpired(plan);
  await run.shrink(plan, false);
  if (checks) await run.survey(await run.plan(""), (change) => assert.fail(`${change.path}@${change.last} is left`));
}

test("H14: the background reads no pack until something is due, and then removes what a full plan would", async (t) => {
  const { core, opened, write } = await start(t);
  await core.history.setPolicies(() => [policy({ withinMs: 2 * DAY_MS })]);
  await maintainAfter(core, 0);
  await write("a", upTo(3));
  await write("a", [4, 5]);
  await write("few", upTo(2));
  const isIdleAfter = async (laterMs: number) => {
    const { name } = await core.history.manifests.current();
    opened.length = 0;
    await maintainAfter(core, laterMs, false);
    return opened.length === 0 && (await core.history.manifests.current()).name === name;
  };
  assert(await isIdleAfter(DAY_MS));
  await core.history.pin("a" as FilePath, 2, true);
  await core.history.hold("restore", "b" as FilePath, 0);
  await write("b", upTo(4));
  await maintainAfter(core, 3 * DAY_MS);
  assert.deepEqual([await keptOf(core, "a"), await keptOf(core, "b")], [[2, 4, 5], upTo(4)]);
  assert(await isIdleAfter(300 * DAY_MS));

  await core.history.pin("a" as FilePath, 2, false);
  await maintainAfter(core, 5 * DAY_MS);
  assert.deepEqual(await keptOf(core, "a"), [4, 5]);
  await core.history.release("restore");
  await maintainAfter(core, 7 * DAY_MS);
  assert.deepEqual(await keptOf(core, "b"), [3, 4]);

  await core.history.setPolicies((now) => [...now, policy({ path: "c", keepAll: true })]);
  await write("c", upTo(4));
  await maintainAfter(core, 9 * DAY_MS);
  assert.deepEqual(await keptOf(core, "c"), upTo(4));
  await core.history.setPolicies((now) => now.slice(0, 1));
  await maintainAfter(core, 11 * DAY_MS);
  assert.deepEqual(await keptOf(core, "c"), [3, 4]);
  assert(await isIdleAfter(300 * DAY_MS));
  await assertTidy(core);
});

test("H14: what has expired waits for its pack's turn, through a merge and a call for another tree", async (t) => {
  const { core, write } = await start(t);
  await core.history.setPolicies(() => [policy({ last: 9 })]);
  await write("a", upTo(10));
  await maintainAfter(core, 0, false);
  assert.deepEqual(await keptOf(core, "a"), upTo(10), "a tenth of a pack is not worth the copying");
  await write("b", upTo(10));
  await core.history.compact({ mergeAll: true });
  await core.history.applyRetention({ path: "b" as FilePath, dryRun: false });
  assert.deepEqual([await keptOf(core, "a"), await keptOf(core, "b")], [upTo(10), upTo(10, 2)]);
  await maintainAfter(core, 2 * DAY_MS);
  assert.deepEqual(await keptOf(core, "a"), upTo(10, 2));
});

test("a call for one tree opens no pack of another", async (t) => {
  const { core, opened, write } = await start(t);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  await write("tree.old/a", upTo(4));
  const [other] = (await core.history.manifests.current()).manifest.packs;
  await write("tree/a", upTo(3));
  await write("tree/a", [4]);
  opened.length = 0;
  const { revisionsSeen, removed } = await core.history.applyRetention({ path: "tree" as FilePath, dryRun: false });
  assert.deepEqual(
    [revisionsSeen, removed.map(({ path, first, last }) => [path, first, last])],
    [4, [["tree/a", 1, 2]]],
  );
  assert(!opened.includes(other!.name));
});
