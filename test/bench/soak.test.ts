import assert from "node:assert/strict";
import { test } from "node:test";
import { Account, Change, type Effect } from "../../bench/soak/account.js";
import { Content, piecesIn, sha256Of } from "../../bench/soak/content.js";
import { compareTerms } from "../../bench/soak/election.js";
import { Fold } from "../../bench/soak/fold.js";
import { confOf, versionOf } from "../../bench/soak/followers.js";
import { budgetGoal, growthGoal, snapshotGoal } from "../../bench/soak/goals.js";
import { Latencies } from "../../bench/soak/latencies.js";
import type { Reported } from "../../bench/soak/reported.js";
import { compareLines } from "../../bench/soak/rotated-log.js";
import { SnapshotRecord } from "../../bench/soak/snapshot-record.js";
import { growthOf } from "../../bench/soak/store-size.js";
import { Violation } from "../../bench/soak/violation.js";
import { contentOf } from "../crash/content.js";

const bytesOf = (id: string): Buffer => contentOf(id, 300);
const to =
  (id: string): Effect =>
  () =>
    Content.of(bytesOf(id));
const reported = (path: string, revision: number, id: string, sha256 = sha256Of(bytesOf(id))): Reported => {
  return { path, revision, id, sha256 };
};

function written(account: Account, id: string): Change {
  const change = new Change(id, new Map([[account, to(id)]]));
  account.enter(reported(account.path, account.revision + 1, id), change);
  return change;
}

test("the soak's account follows the answers, whatever was done to the path", () => {
  const account = new Account("a");
  written(account, "one");
  const both = Buffer.concat([bytesOf("one"), bytesOf("two")]);
  const append = new Change("two", new Map([[account, (before) => before?.with(bytesOf("two"))]]));
  account.enter(reported("a", 2, "two", sha256Of(both)), append);
  assert(account.is({ revision: 2, sha256: sha256Of(both) }));
  assert(!account.is({ revision: 1, sha256: sha256Of(both) }));
  account.enter(reported("a", 3, "three", ""), new Change("three", new Map([[account, () => undefined]])));
  assert(account.is(undefined));
});

test("the soak's account reports a skipped revision, a revision of another program and wrong bytes as violations", () => {
  const account = new Account("a");
  const change = new Change("one", new Map([[account, to("one")]]));
  assert.throws(() => account.enter(reported("a", 2, "one"), change), Violation);
  assert.throws(() => account.enter(reported("a", 1, "other", sha256Of(bytesOf("one"))), change), Violation);
  assert.throws(() => account.enter(reported("a", 1, "one", sha256Of(bytesOf("other"))), change), Violation);
  account.enter(reported("a", 1, "one"), change);
  assert.throws(() => account.learn([reported("a", 2, "stranger")]), Violation);
});

test("I5: a change without an answer may take effect before later ones or never, but not after it was given up", () => {
  const account = new Account("a");
  const open = new Change("open", new Map([[account, to("open")]]));
  account.leaveOpen(open);
  account.learn([reported("a", 1, "open")]);
  assert(!account.isInDoubt);
  const late = new Change("late", new Map([[account, to("late")]]));
  account.leaveOpen(late);
  account.giveUp();
  assert(account.isInDoubt);
  account.giveUp(performance.now() + 600_000);
  assert(!account.isInDoubt);
  assert.throws(() => account.learn([reported("a", 2, "late")]), Violation);
});

test("I17: a change without an answer that shows on one of its paths and not on the other is a violation", () => {
  const one = new Account("a");
  const other = new Account("b");
  const open = new Change(
    "open",
    new Map([
      [one, to("open")],
      [other, to("open")],
    ]),
  );
  for (const account of [one, other]) account.leaveOpen(open);
  one.learn([reported("a", 1, "open")]);
  assert.throws(() => other.giveUp(performance.now() + 600_000), /I17/);
});

test("I2: the pieces of a content are found, and torn, mixed or truncated content is a violation", () => {
  const one = bytesOf("one");
  const two = bytesOf("two");
  assert.deepEqual(piecesIn("a", Buffer.concat([one, two])), ["one", "two"]);
  for (const torn of [
    one.subarray(0, -1),
    Buffer.concat([one, two.subarray(0, 200)]),
    Buffer.concat([one.subarray(0, 150), two.subarray(150)]),
    Buffer.alloc(300),
    Buffer.concat([one, Buffer.from("x")]),
  ])
    assert.throws(() => piecesIn("a", torn), Violation);
});

test("a fold does not depend on the order or the number of its parts, and differs when a revision differs", () => {
  const revisions = ["x", "y", "z"].map((id, at) => reported("a", at + 1, id));
  const fold = (some: readonly Reported[]): Fold => {
    const folded = new Fold();
    for (const each of some) folded.add(each);
    return folded;
  };
  const whole = fold(revisions);
  const parts = fold(revisions.slice(2));
  parts.merge(fold(revisions.slice(0, 2)));
  assert(whole.equals(parts));
  assert(!whole.equals(fold(revisions.slice(1))));
  assert(!whole.equals(fold(revisions.map((each) => ({ ...each, id: "x" })))));
});

test("percentiles from buckets are off by at most 2 %, also after they were sent between processes", () => {
  const latencies = new Latencies();
  for (let ms = 1; ms <= 1_000; ms++) latencies.add(ms);
  const merged = new Latencies();
  merged.merge(latencies.packed());
  for (const percent of [1, 50, 99, 100]) {
    const ms = merged.percentileMs(percent);
    assert(ms >= percent * 10 && ms <= percent * 10 * 1.02, `${percent}: ${ms}`);
  }
  assert(Number.isNaN(new Latencies().percentileMs(50)));
});

test("a store counts as flat when it swings, and packs that grow are not hidden by it", () => {
  const usages = Array.from({ length: 360 }, (_, at) => ({
    atMs: at * 10_000,
    storeMb: 50 + 9 * (at % 6),
    packsMb: at / 100,
  }));
  assert.deepEqual(
    growthOf(usages, 600_000).map(({ isFlat }) => isFlat),
    [true, false],
  );
});

test("the soak refuses a snapshot that is too old, too new, or has half of a transaction", () => {
  const historyOf = (path: string): Reported[] =>
    [
      reported(path, 1, `${path}1`),
      reported(path, 2, "both"),
      reported(path, 3, `${path}3`, ""),
      reported(path, 4, `${path}4`),
    ].map((each) => ({ ...each, timeMs: each.revision }));
  const compare = (revisions: { a?: number; b?: number }, floor: number, madeMs: number): void => {
    const files = new Map(Object.entries(revisions).map(([path, revision]) => [path, historyOf(path)[revision - 1]!]));
    const picture = new SnapshotRecord("s", files, new Map(Object.entries({ a: floor, b: floor })), madeMs);
    for (const path of ["a", "b"]) picture.compare(path, historyOf(path));
  };
  compare({ a: 1, b: 1 }, 1, 4);
  compare({ a: 2 }, 1, 4);
  assert.throws(() => compare({ a: 1, b: 1 }, 2, 4), /one of the revisions 2 to 4/);
  assert.throws(() => compare({ a: 4, b: 4 }, 1, 3), /one of the revisions 1 to 3/);
  assert.throws(() => compare({ a: 2 }, 1, 2), /no file/);
  assert.throws(() => compare({ a: 2, b: 1 }, 1, 4), /all of both or none/);
});

test("the soak misses its goals with a peak above the budget, a replica that grows, or a slow snapshot without a kill", () => {
  assert.deepEqual([budgetGoal([100, 200]).isMet, budgetGoal([100, 513]).isMet], [true, false]);
  const grows = (minutes: number, mbAnHour: number): boolean | undefined => {
    const mbAt = (at: number): number => (at < 60 ? 5 * at : 300 + 40 * (at % 2) + (mbAnHour * at) / 360);
    return growthGoal(
      Array.from({ length: 6 * minutes + 1 }, (_, at) => ({ atMs: at * 10_000, residentMb: [0, mbAt(at)] })),
    ).isMet;
  };
  assert.deepEqual([grows(120, 5), grows(120, 15), grows(5, 0)], [true, false, undefined]);
  const quick = { fromMs: 0, toMs: 100 };
  const isQuick = (fromMs: number, toMs: number) =>
    snapshotGoal([quick, { fromMs, toMs }], [{ atMs: 60_000, member: "killed-1", downMs: 2_000 }]).isMet;
  assert.deepEqual(
    [isQuick(0, 5_000), isQuick(0, 70_000), isQuick(55_000, 80_000), isQuick(65_000, 80_000), isQuick(80_000, 90_000)],
    [true, false, true, true, false],
  );
});

test("the soak refuses terms that interleave, share a token or lose a write", () => {
  compareTerms(["3 1 a", "3 1 b", "10 2 a"], ["3 1 b"]);
  assert.throws(() => compareTerms(["3 1 a", "10 2 a", "3 1 b"], []), /term 2 under token 10/);
  assert.throws(() => compareTerms(["3 1 a", "3 2 a"], []), /term 1 under token 3/);
  assert.throws(() => compareTerms(["3 1 a", "3 1 a"], []), /each line once/);
  assert.throws(() => compareTerms(["3 1 a"], ["3 1 b"]), /no such line/);
});

test("the soak refuses a follower's state that has part of a transaction, or goes back", () => {
  assert.equal(versionOf(confOf(6), 4), 6);
  assert.throws(() => versionOf(confOf(6), 7), /had version 7/);
  assert.throws(() => versionOf(new Map([...confOf(5), ...confOf(6)]), 0), /all of a transaction/);
  assert.throws(() => versionOf(new Map([...confOf(6), ...[...confOf(7)].slice(0, 1)]), 0), /all of a transaction/);
});

test("the soak refuses a log with a lost or torn line, or a repeat that no incident reports", () => {
  const acknowledged = new Map(Object.entries({ a: 1, b: 9 }));
  const incident = "The append of revision 9 was interrupted, so the log may have the added bytes twice.";
  assert.equal(compareLines(["b", "a", "b"], acknowledged, [incident]), 1);
  assert.throws(() => compareLines(["a", "a", "b"], acknowledged, [incident]), /2 times/);
  assert.throws(() => compareLines(["a"], acknowledged, [incident]), /0 times/);
  assert.throws(() => compareLines(["a", "b", "ab"], acknowledged, []), /whole lines/);
});
