import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { DrainingError } from "../../../services/errors/index.js";
import { Digests } from "../../../services/write/pipeline/digests.js";
import { Verify } from "../../../services/write/pipeline/verify.js";
import { type CoreOptions, ioError, refusal, toRemove, toWrite, World } from "../../support/core.js";
import { groupsOf, historyOf, LOG, queued, type Spec, toAppend } from "./queued.js";

async function start(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  return { world, core: await world.core(options), live: () => readFileSync(path.join(world.root, LOG), "utf8") };
}

for (const volumeKind of ["local", "network"] as const)
  test(`I1: writes that queue share one flush and one publication, and each keeps its revision (${volumeKind})`, async (t) => {
    const { core, live } = await start(t, { config: { volumeKind } });
    const appends = t.mock.method(core.journals, "append").mock;
    const texts = ["a", "bb", "", "dddd"];
    const specs = texts.map((text, at) => ({ intents: [toWrite(LOG, text)], requestId: `r${at}`, labels: { text } }));
    const receipts = await Promise.all(await queued(core, specs));
    assert.deepEqual([groupsOf(receipts), appends.callCount(), live()], [[4], 1, "dddd"]);
    assert.deepEqual(
      receipts.map(({ record }) => [record?.changes[0]?.revision, record?.requestId, record?.labels.text]),
      texts.map((text, at) => [at + 1, `r${at}`, text]),
    );
    assert.deepEqual(await historyOf(core), texts);
    const again = await core.write(LOG, "bb", "r1");
    assert.deepEqual([again.replayed, again.operation], [true, receipts[1]?.operation], "I5: carried out twice");
  });

for (const [size, base] of Object.entries({ small: "0", large: "0".repeat(300_000) }))
  test(`I4: each grouped append to a ${size} file reads back, also from a pack`, async (t) => {
    const { core, live } = await start(t);
    await core.write(LOG, base);
    const receipts = await Promise.all(await queued(core, ["a", "", "bb", "c"].map(toAppend)));
    const expected = ["", "a", "a", "abb", "abbc"].map((tail) => base + tail);
    assert.deepEqual([groupsOf(receipts), live()], [[4], expected.at(-1)]);
    assert.deepEqual(await historyOf(core), expected);
    await core.history.compact();
    core.journals.emptyCaches();
    assert.deepEqual([await historyOf(core), core.logged], [expected, []]);
  });

test("I4: a carrier whose chain of loans is too long gets a copy, and its riders borrow", async (t) => {
  const { core } = await start(t, { config: { inlineBytesMax: 100 } });
  const base = "0".repeat(200);
  await core.write(LOG, base);
  const made = [];
  for (const count of [64, 3])
    made.push(...(await Promise.all(await queued(core, Array(count).fill(toAppend("x"))))).slice(-2));
  const bodies = made.map(({ record }) => Object.keys(record?.changes[0]?.content?.body ?? {})[0]);
  assert.deepEqual(bodies, ["own", "own", "own", "object"]);
  await core.history.compact();
  core.journals.emptyCaches();
  assert.deepEqual(
    await historyOf(core),
    Array.from({ length: 68 }, (_, count) => base + "x".repeat(count)),
  );
});

test("appends with which a file outgrows the journal are made one by one", async (t) => {
  const { core, live } = await start(t, { config: { inlineBytesMax: 4 } });
  const receipts = await Promise.all(await queued(core, ["aa", "bb", "cc"].map(toAppend)));
  assert.deepEqual([groupsOf(receipts), live()], [[1, 1, 1], "aabbcc"]);
});

test("a group keeps the order of the queue: it ends before a change that does not fit", async (t) => {
  const { core } = await start(t, { config: { groupChangesMax: 3 } });
  const write = (text: string) => toWrite(LOG, text);
  const specs = [
    ...["1", "2", "3", "4"].map(write),
    toWrite(LOG, "5", { ifRevision: 4 }),
    ...["6", "7"].map(write),
    ...["8", "9"].map(toAppend),
    toRemove(LOG),
    ...[0o600, 0o644].map((mode) => ({ ...write("m"), mode })),
  ];
  const receipts = await Promise.all(await queued(core, specs));
  assert.deepEqual(groupsOf(receipts), [3, 1, 1, 2, 2, 1, 1, 1]);
  assert.deepEqual(await historyOf(core), [..."1234567", "78", "789", undefined, "m", "m"]);
});

for (const place of [0, 1, 3])
  test(`I5: a repeated request at place ${place} of a queue is not made again, and spoils no other`, async (t) => {
    const { core, live } = await start(t);
    const first = await core.changeAll([toAppend("once;")], "once");
    const specs: Spec[] = ["a", "b", "c"].map(toAppend);
    const receipts = await Promise.all(
      await queued(core, specs.toSpliced(place, 0, { intents: [toAppend("once;")], requestId: "once" })),
    );
    assert.equal(live(), "once;abc", "I5: carried out twice");
    assert.deepEqual([receipts[place]?.replayed, receipts[place]?.operation], [true, first.operation]);
  });

test("I5: a request that queues twice is made once", async (t) => {
  const { core, live } = await start(t);
  const twice = { intents: [toAppend("x")], requestId: "twice" };
  await Promise.all(await queued(core, [toAppend("a"), twice, twice, toAppend("b")]));
  assert.equal(live(), "axb", "I5: carried out twice");
});

test("I5: an append whose caller leaves before the journal does not appear, and spoils no other", async (t) => {
  const leaving = new AbortController();
  // The stage `verify` comes after the last step that lets the followers of a group commit leave one by one.
  const { run } = Verify.prototype;
  t.mock.method(Verify.prototype, "run", function (this: Verify, ...args: Parameters<Verify["run"]>) {
    leaving.abort(new DrainingError());
    return run.apply(this, args);
  });
  const { core, live } = await start(t);
  const [a, gone, c] = await queued(core, [
    toAppend("a"),
    { intents: [toAppend("gone")], signal: leaving.signal },
    toAppend("c"),
  ]);
  await Promise.all([a, c, gone?.catch(() => undefined)]);
  assert.equal(live(), "ac", "I5: a refused change appears");
  assert.equal((await refusal(gone!)).outcome, "NOT_COMMITTED");
});

test("I4: a change from outside is kept before the changes that queued", async (t) => {
  const { world, core } = await start(t);
  await core.write(LOG, "own");
  await Promise.all(await queued(core, ["a", "b"].map(toAppend), () => writeFileSync(path.join(world.root, LOG), "x")));
  assert.deepEqual(await historyOf(core), ["own", "x", "xa", "xab"]);
});

test("I5: all changes of a group that fails behind the journal are aborted, and then made alone", async (t) => {
  let isArmed = false;
  let failures = 0;
  const { world, core, live } = await start(t, {
    tamper: {
      rename: (real, from, to) =>
        isArmed && from.at.includes("/staging/") && failures++ === 0
          ? Promise.reject(ioError("EIO"))
          : real.rename(from, to),
    },
  });
  await core.write(LOG, "0");
  const receipts = await Promise.all(
    await queued(core, ["a", "b", "c"].map(toAppend), () => {
      isArmed = true;
    }),
  );
  assert.deepEqual([groupsOf(receipts), live()], [[1, 1, 1], "0abc"]);
  const scanned = [];
  for await (const each of core.journals.scan(core.incarnation.id)) scanned.push(each);
  const grouped = scanned.flatMap((each) =>
    each.type === "operation" && each.record.leader ? each.record.operation : [],
  );
  const aborted = scanned.flatMap((each) => (each.type === "abort" ? each.operation : []));
  assert.deepEqual([grouped.length, aborted], [3, grouped.toReversed()], "I5: a refused change can come back");
  assert.deepEqual(await historyOf(await world.core()), ["0", "0a", "0ab", "0abc"]);
});

test("I18: a lost baton is made anew for the last change of a group", async (t) => {
  const { world, core } = await start(t);
  await Promise.all(await queued(core, ["a", "b", "c"].map(toAppend)));
  const batons = path.join(world.root, ".safefile/batons");
  for (const name of readdirSync(batons)) rmSync(path.join(batons, name), { recursive: true });
  const other = await world.core();
  assert.deepEqual([await other.lostBatons.repair(), await historyOf(other)], [[LOG], ["a", "ab", "abc"]]);
});

test("the digests of a stream's beginnings do not depend on its chunks", () => {
  const bytes = Buffer.from("0123456789");
  const ends = [0, 0, 3, 4, 4, 10];
  const of = (end: number) => createHash("sha256").update(bytes.subarray(0, end)).digest();
  for (const step of [1, 3, 4, 10]) {
    const digests = new Digests(ends);
    for (let at = 0; at < bytes.length; at += step) digests.update(bytes.subarray(at, at + step));
    assert.deepEqual([digests.prefixes, digests.digest()], [ends.map(of), of(10)]);
  }
});
