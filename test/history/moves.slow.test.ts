/** Retention and moves: policies that go along, and the revisions that join the two names of a file. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { moveOf } from "../../services/api/file-ops/move-file.js";
import { UNCONDITIONAL } from "../../services/api/mutations.js";
import { DEFAULT_POLICY, expiredOf, type Policy, policyOf, unionOf } from "../../services/history/manifest/policy.js";
import { CARRIED_MAX, carriedPolicies } from "../../services/history/retention/carried-policies.js";
import { expiredWithMove } from "../../services/history/retention/move-links.js";
import type { ExpiredChange, RevisionRange } from "../../services/history/retention/retention.js";
import type { Move } from "../../services/model/move.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { OperationRecord } from "../../services/model/record.js";
import { MoveEndFinder } from "../../services/read/query/move-ends.js";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { type Core, World } from "../support/core.js";
import { put, retire } from "./cold/fixture.js";
import { FAST, numbersOf } from "./forget/fixture.js";
import { policy, prune, upTo } from "./kept.js";

const at = (path: string) => path as FilePath;
const moved = (source: string, target: string): Move => ({ source: at(source), target: at(target) });
const intentsOf = (source: string, target: string) =>
  moveOf(at(source), at(target), { precondition: UNCONDITIONAL, targetPrecondition: UNCONDITIONAL, overwrite: true });
const move = (core: Core, source: string, target: string) => core.changeAll(intentsOf(source, target));

async function write(core: Core, path: string, count: number): Promise<void> {
  for (const revision of upTo(count)) await put(core, path, revision);
}

const ROOT = policy({ last: 5 });
const all = (path: string) => policy({ path, keepAll: true });
const few = (path: string) => policy({ path, last: 3 });

for (const [name, policies, source, target, isUnused, expected] of [
  ["a renamed directory keeps its policy", [all("a")], "a", "b", true, { b: "all" }],
  ["so do the directories in it", [all("a"), few("a/tmp")], "a", "b", true, { b: "all", "b/tmp": 3 }],
  ["a shorter policy reaches no older revisions at the target", [few("a")], "a", "b", false, { b: 5 }],
  ["nor a tree that keeps more", [few("a"), all("legal")], "a", "legal/a", true, { "legal/a": "all" }],
  ["the target's own policy stays", [all("a"), few("b")], "a", "b", true, {}],
  ["what leaves a tree takes its policy", [all("a")], "a/x", "y", true, { y: "all" }],
  ["unless it enters another", [all("a"), few("trash")], "a/x", "trash/x", true, {}],
  ["or leaves temporary names", [{ ...all("tmp"), deletedMs: 1 }], "tmp/x", "x", true, {}],
  ["or the target keeps as much", [few("a")], "a/x", "x", true, {}],
] as const)
  test(`moves and policies: ${name}`, () => {
    const after = carriedPolicies([ROOT, ...policies], [moved(source, target)], () => isUnused);
    const carried = after.filter(({ movedFrom }) => movedFrom);
    assert.deepEqual(
      Object.fromEntries(carried.map((each) => [each.path, each.keepAll ? "all" : each.last])),
      expected,
    );
    assert.deepEqual(after.slice(0, policies.length + 1), [ROOT, ...policies]);
  });

test("a move that stays for its old name takes no room from the revisions that a limit of bytes keeps", () => {
  const dayMs = 86_400_000;
  // Revision 1 was there at the start of a day. The move, revision 2, came and was replaced within that day.
  const begins = [0.5, 1.2, 1.4, 1.6, 2].map((days) => days * dayMs);
  const lifetimes = [4, 3, 2, 1].map(
    (last) => ({ first: last, last, fromMs: begins[last - 1], untilMs: begins[last], sizeBytes: 10 }) as ExpiredChange,
  );
  const ranges = [{ last: 2, movedFrom: { path: "old", revision: 5, depth: 0 } }] as unknown as RevisionRange[];
  const expired = (rules: Partial<Policy>) =>
    expiredWithMove(policy({ daily: 7, ...rules }), lifetimes, ranges, 1.9 * dayMs).map(({ last }) => last);
  assert.deepEqual([expired({}), expired({ bytesMax: 30 }), expired({ bytesMax: 20 })], [[], [], [2, 1]]);
});

test("many single moves share policies, and each file keeps its rules", () => {
  const moves = upTo(20_000).map((each) => moved(`a/${each}`, `done/${each % 7}/${each % 3000}/${each}`));
  const after = carriedPolicies([ROOT, all("a"), few("done/x")], moves);
  assert(after.length <= 3 + CARRIED_MAX);
  for (const { target } of moves.filter((_, each) => each % 97 === 0)) assert(policyOf(after, target)?.keepAll, target);
  assert.deepEqual([policyOf(after, "other"), policyOf(after, "done/x/y")], [ROOT, few("done/x")]);
});

test("the union of two policies removes nothing that either keeps", () => {
  const random = randomFrom(5);
  const some = (most: number) => (random() < 0.5 ? 0 : Math.ceil(random() * most));
  const any = (): Policy =>
    policy({ last: some(9), hourly: some(9), daily: some(3), withinMs: some(9) * 3e6, bytesMax: some(12) * 10 });
  const changes = upTo(60).map((n) => ({ first: n, last: n, fromMs: n * 3e6, untilMs: (n + 1) * 3e6, sizeBytes: 10 }));
  const expired = (rules: Policy) => new Set(expiredOf(rules, changes.toReversed(), 61 * 3e6));
  for (let round = 0; round < 200; round++) {
    const left = any();
    const right = any();
    const lost = [...expired(unionOf(left, right))].filter(
      (each) => !expired(left).has(each) || !expired(right).has(each),
    );
    assert.equal(lost.length, 0, JSON.stringify([left, right]));
  }
});

test("the swap that packs a move brings its policy, if nothing has before", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await core.history.setPolicies(() => [policy({ last: 2 }), all("contracts")]);
  await put(core, "contracts/a", 1);
  await move(core, "contracts/a", "a");
  await write(core, "a", 4);
  assert.equal((await prune(core)).revisionsRemoved, 0);
  assert.deepEqual(await numbersOf(core, "a"), upTo(5));
});

test("an old name is forgotten only after the revision that it moved to, and a pin keeps the way to it", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await write(core, "tmp", 2);
  await move(core, "tmp", "kept");
  await write(core, "first", 2);
  await core.history.pin(at("first"), 1, true);
  await move(core, "first", "second");
  await move(core, "second", "third");
  await write(core, "third", 3);
  await core.history.setPolicies(() => [policy({ last: 2, deletedMs: 1 })]);
  const settle = async () => {
    await retire(core);
    // Retention goes by the times of files, which lag behind this process's clock.
    for (const untilMs = Date.now() + 20; core.time.nowMs < untilMs; ) await core.time.check();
    assert.equal((await prune(core, true)).pathsForgotten, (await prune(core)).pathsForgotten);
    await prune(core);
  };
  await settle();
  const numbers = (...paths: string[]) => Promise.all(paths.map((path) => numbersOf(core, path)));
  assert.deepEqual(await numbers("tmp", "first", "second", "third"), [
    [2, 3],
    [1, 2, 3],
    [1, 2],
    [1, 3, 4],
  ]);
  await write(core, "kept", 2);
  await core.history.pin(at("first"), 1, false);
  await settle();
  await settle();
  assert.deepEqual(await numbers("tmp", "first", "second", "third"), [[], [], [], [3, 4]]);
});

test("rules for periods keep a move while they reach back to before it", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  await write(core, "old", 2);
  await move(core, "old", "new");
  await write(core, "new", 3);
  await core.history.setPolicies(() => [
    { ...DEFAULT_POLICY, hourly: 0, daily: 0, monthly: 0, yearly: 2, withinMs: 0 },
  ]);
  await prune(core);
  assert.deepEqual(await numbersOf(core, "new"), [1, 3, 4]);
});

test("the other end of a move is found in a record that does not name it", async (t) => {
  const core = await (await World.start(t)).core(FAST);
  for (const path of ["a", "b"]) await put(core, path, 1);
  const { record } = await core.changeAll([...intentsOf("a", "y"), ...intentsOf("b", "x")]);
  const older = (of: OperationRecord): OperationRecord => ({
    ...of,
    changes: of.changes.map((change) => ({ ...change, movedFrom: undefined, movedTo: undefined })),
  });
  const finder = new MoveEndFinder({ find: async () => older(record!) }, core.revisions);
  for (const { path, movedFrom, movedTo } of record!.changes) {
    const info = await core.revisions.find(path, 0);
    assert.deepEqual(await finder.of({ ...info, record: older(info.record) }), movedFrom ? { movedFrom } : { movedTo });
  }
});
