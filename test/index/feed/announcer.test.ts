import assert from "node:assert/strict";
import { test } from "node:test";
import { ulid } from "ulid";
import type { Announcement } from "../../../services/index/feed/announcement.js";
import { Announcer } from "../../../services/index/feed/announcer.js";
import type { Index, Watermark } from "../../../services/index/redis/index.js";
import { RecentRequests } from "../../../services/index/redis/recent-requests.js";
import type { IncarnationId, OperationId } from "../../../services/model/operation.js";
import type { OperationRecord } from "../../../services/model/record.js";
import { OpenOperations } from "../../../services/storage/journal/open-operations.js";
import type { JournalEnd } from "../../../services/storage/journal/writer.js";
import { sampleRecord } from "../../storage/journal/sample.js";

const INCARNATION = ulid() as IncarnationId;
const BACKLOG_MAX = 3;
const BATCH_MAX = 256;

interface Reported {
  readonly records: readonly OperationRecord[];
  readonly watermark: Watermark | undefined;
}

/** Keeps the watermark like the script in Redis. The real script is tested with the index and in the simulation. */
class RecordingIndex {
  readonly recent = new RecentRequests();
  readonly told: Reported[] = [];
  batch = 0;
  sequence = 0;
  fail: Error | undefined;
  hold: Promise<void> | undefined;

  async apply(records: readonly OperationRecord[], watermark?: Watermark): Promise<number | undefined> {
    this.told.push({ records, watermark });
    await this.hold;
    if (this.fail) throw this.fail;
    if (!watermark) return undefined;
    if (this.batch < watermark.expected) return this.sequence;
    this.batch = Math.max(this.batch, watermark.batch);
    this.sequence = Math.max(this.sequence, watermark.sequence);
    return undefined;
  }
}

/** A journal whose records have 10 bytes each. */
class Lines {
  end: JournalEnd = { sequence: 0, segment: 1, offset: 0, bytes: 0 };

  append() {
    const { segment, bytes: offset } = this.end;
    const sequence = this.end.sequence + 1;
    this.end = { sequence, segment, offset: offset + 10, bytes: offset + 10 };
    return { incarnation: INCARNATION, sequence, segment, offset, bytesBefore: offset };
  }
}

const record = (name = "f"): OperationRecord => sampleRecord(ulid() as OperationId, name, 7);

function start(indexGatherMs = 0) {
  const index = new RecordingIndex();
  const lines = new Lines();
  const errors: unknown[] = [];
  const announcer = new Announcer(
    index as unknown as Index,
    new OpenOperations(lines),
    INCARNATION,
    { indexBacklogMax: BACKLOG_MAX, indexGatherMs },
    (error) => void errors.push(error),
  );
  const commit = (name?: string): Announcement => {
    const announcement = announcer.begin([record(name)]);
    announcement.journaled(lines.append());
    announcement.committed();
    return announcement;
  };
  const settled = () => announcer.drained(new AbortController().signal);
  return { index, lines, errors, announcer, commit, settled };
}

const mark = (expected: number, sequence: number, batch = expected + 1): Watermark => ({
  incarnation: INCARNATION,
  expected,
  batch,
  sequence,
});

test("a wait for what is committed so far does not include later changes", async () => {
  const { index, announcer, commit } = start();
  const first = Promise.withResolvers<void>();
  index.hold = first.promise;
  commit("a").finished();
  const caughtUp = announcer.caughtUp(new AbortController().signal).then(() => "caught up");
  commit("b").finished();
  await new Promise(setImmediate);
  index.hold = new Promise(() => undefined);
  assert.equal(await Promise.race([caughtUp, new Promise((resolve) => setImmediate(resolve, "waits"))]), "waits");
  first.resolve();
  assert.equal(await caughtUp, "caught up");
  assert.equal(announcer.backlog, 1);
  await announcer.caughtUp(AbortSignal.abort());
});

test("a request that was carried out here is known until Redis has received it", async () => {
  const { index, announcer, commit, settled } = start();
  const received = Promise.withResolvers<void>();
  index.hold = received.promise;
  const announcement = commit("asked");
  await new Promise(setImmediate);
  assert.equal(announcer.operationOf({ identity: "", requestId: "asked" }), index.told[0]?.records[0]?.operation);
  assert.notEqual(announcer.operationOf({ identity: "", requestId: "asked" }), undefined);
  assert.equal(announcer.operationOf({ identity: "", requestId: "other" }), undefined);
  assert.equal(announcer.operationOf({ identity: "cn:alice", requestId: "asked" }), undefined);
  announcement.finished();
  received.resolve();
  await settled();
  assert.equal(announcer.operationOf({ identity: "", requestId: "asked" }), undefined);
});

test("changes that are committed while Redis is busy are announced together, without their contents", async () => {
  const { index, announcer, commit, settled } = start();
  const hold = Promise.withResolvers<void>();
  index.hold = hold.promise;
  const first = commit("a");
  assert.deepEqual([announcer.backlog, announcer.isFull], [1, false]);
  first.finished();
  commit("b").finished();
  assert.equal(announcer.isFull, false);
  commit("c").finished();
  assert.deepEqual([announcer.backlog, announcer.isFull], [3, true]);
  hold.resolve();
  await settled();
  assert.equal(announcer.backlog, 0);
  const names = index.told.map(({ records }) => records.map(({ requestId }) => requestId).join());
  assert.deepEqual(names, ["a", "b,c"]);
  // The first change was announced before its batons were finished, so the journal was accounted for only up to there.
  assert.deepEqual(
    index.told.map(({ watermark }) => watermark),
    [mark(0, 0), mark(1, 3)],
  );
  const [reported] = index.told[0]?.records[0]?.changes ?? [];
  assert.deepEqual(reported?.content?.body, { object: "" });
});

test("changes that are committed soon after an announcement are announced together", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { index, commit, settled } = start(60_000);
  const turn = () => new Promise(setImmediate);
  for (const name of ["a", "b", "c"]) {
    commit(name).finished();
    await turn();
  }
  assert.equal(index.told.length, 1);
  t.mock.timers.tick(60_000);
  await settled();
  const names = index.told.map(({ records }) => records.map(({ requestId }) => requestId).join());
  assert.deepEqual(names, ["a", "b,c"]);
});

test("the journal is accounted for up to the oldest open operation", async () => {
  const { index, commit, settled, announcer, lines } = start();
  commit("a").finished();
  await settled();
  const open = announcer.begin([record("b")]);
  open.journaled(lines.append());
  commit("c").finished();
  await settled();
  commit("d").finished();
  await settled();
  open.committed();
  open.finished();
  await settled();
  assert.deepEqual(
    index.told.map(({ watermark }) => watermark?.sequence),
    [0, 1, 1, 1],
  );
  await announcer.forgotten();
  commit("e").finished();
  await settled();
  assert.equal(index.sequence, 4);
});

test("an operation that others overtook on the way to the journal counts as open from its own record on", async () => {
  const { index, commit, settled, announcer, lines } = start();
  const late = announcer.begin([]);
  commit("a").finished();
  await settled();
  late.journaled(lines.append());
  commit("c").finished();
  await settled();
  assert.equal(index.sequence, 1);
});

test("a backlog is announced in bounded batches, and only the last one moves the watermark", async () => {
  const { index, lines, settled, announcer } = start();
  const announcement = announcer.begin(Array.from({ length: 2 * BATCH_MAX + 1 }, () => record()));
  announcement.journaled(lines.append());
  announcement.finished();
  await settled();
  assert.deepEqual(
    index.told.map(({ records }) => records.length),
    [BATCH_MAX, BATCH_MAX, 1],
  );
  assert.deepEqual(
    index.told.map(({ watermark }) => watermark),
    [mark(0, 0), mark(1, 0), mark(2, 1)],
  );
});

test("changes that Redis did not take are announced again after a pause", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { index, errors, announcer, commit, settled } = start();
  const error = new Error("gone");
  index.fail = error;
  commit("a").finished();
  const done = settled();
  await new Promise(setImmediate);
  assert.deepEqual([index.told.length, announcer.backlog, errors], [1, 1, [error]]);
  t.mock.timers.tick(199);
  await new Promise(setImmediate);
  assert.equal(index.told.length, 1);
  t.mock.timers.tick(1);
  await new Promise(setImmediate);
  assert.deepEqual([index.told.length, announcer.backlog, errors], [2, 1, [error]]);
  index.fail = undefined;
  t.mock.timers.tick(200);
  await done;
  assert.deepEqual([index.told.length, announcer.backlog, index.batch], [3, 0, 1]);
  // Redis may have taken the batch although its answer was lost, so it is sent again with the same number.
  assert.deepEqual(
    index.told.map(({ watermark }) => watermark?.expected),
    [0, 0, 0],
  );
});

test("no caller waits for Redis longer than its own limit", async () => {
  const { index, commit, announcer } = start();
  const hold = Promise.withResolvers<void>();
  index.hold = hold.promise;
  commit();
  const stop = new AbortController();
  let isOver = false;
  const waited = announcer.drained(stop.signal).then(() => {
    isOver = true;
  });
  await new Promise(setImmediate);
  assert.equal(isOver, false);
  stop.abort();
  await waited;
  hold.resolve();
});

test("a Redis that went back in time gets no watermark until it has everything again", async () => {
  const { index, announcer, commit, settled } = start();
  for (const name of ["a", "b"]) {
    commit(name).finished();
    await settled();
  }
  commit("c").finished();
  await settled();
  assert.equal(await announcer.forgotten(), undefined, "nothing is forgotten");
  assert.deepEqual(index.told.at(-1), { records: [], watermark: mark(3, 3) });

  index.batch = 1;
  index.sequence = 1;
  assert.equal(await announcer.forgotten(), 1);
  // The second question needs no call, because the answer is known.
  const asked = index.told.length;
  assert.equal(await announcer.forgotten(), 1);
  assert.equal(index.told.length, asked);

  commit("d").finished();
  await settled();
  const last = index.told.at(-1);
  assert.deepEqual([last?.records.length, last?.watermark], [1, undefined]);

  // Redis went back once more while it was being completed.
  await announcer.remembered(async () => false);
  assert.equal(await announcer.forgotten(), 1);
  await announcer.remembered(async () => true);
  assert.deepEqual(index.told.at(-1), { records: [], watermark: { ...mark(0, 3), batch: 4 } });
  assert.equal(await announcer.forgotten(), undefined);

  commit("e").finished();
  await settled();
  assert.deepEqual(index.told.at(-1)?.watermark, mark(5, 4));
});

test("the backlog holds each change once, although each operation brings along those that Redis lacks", async () => {
  const { index, announcer } = start();
  const held = Promise.withResolvers<void>();
  index.hold = held.promise;
  const records = Array.from({ length: 50 }, () => record());
  for (const at of records.keys()) announcer.begin(records.slice(0, at + 1)).committed();
  assert.equal(announcer.backlog, records.length);
  held.resolve();
  await announcer.drained(new AbortController().signal);
  assert.deepEqual(
    index.told.flatMap((batch) => batch.records.map(({ operation }) => operation)),
    records.map(({ operation }) => operation),
  );
});
