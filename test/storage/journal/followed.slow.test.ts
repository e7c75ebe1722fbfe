import assert from "node:assert/strict";
import { open } from "node:fs/promises";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { operationId } from "../../../services/model/operation.js";
import { Journals } from "../../../services/storage/journal/journals.js";
import { Table } from "../../../services/storage/journal/table.js";
import { type Appended, JournalWriter } from "../../../services/storage/journal/writer.js";
import { openFormat } from "../../../services/storage/protocol/format.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempVolume } from "../../support/volume.js";
import { newIncarnation, recordOf } from "./begun.js";

const LIMITS = {
  segmentBytesMax: 1024 * 1024,
  growBytes: 64 * 1024,
  reserveBytes: 16 * 1024,
  recordBytesMax: 512 * 1024,
};
/** Each record has 10 kB, which makes four segments. */
const FIRST = 2;
const LAST = 351;
const never = (error: unknown): never => assert.fail(String(error));

async function written(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = cleanup.closing(await PosixVolume.open(root, "local", never));
  await openFormat(volume);
  const journalsOf = async () => {
    const incarnation = await newIncarnation(volume);
    const writer = cleanup.closing(await JournalWriter.open(volume, incarnation, LIMITS, never));
    return new Journals(volume, incarnation, writer, { ...LIMITS, recordsCachedBytesMax: 1 });
  };
  const theirs = await journalsOf();
  const ours = await journalsOf();
  const places: Appended[] = [];
  // Operations reach the journal in another order than they began.
  for (let at = FIRST; at <= LAST; at++) places[at ^ 1] = await theirs.append(recordOf(theirs.incarnation, at ^ 1));
  return { root, theirs, ours, places };
}

test("every record in another replica's journal is found, the newest and the oldest, also while the journal grows", async (t) => {
  const { theirs, ours } = await written(t);
  const find = async (sequence: number) => (await ours.find(operationId(theirs.incarnation, sequence)))?.requestId;
  for (const sequence of [LAST, 3, 175, 350, FIRST]) assert.equal(await find(sequence), `r${sequence}`);
  assert.equal(await find(LAST + 50), undefined);
  for (let at = LAST + 50; at < LAST + 200; at++) {
    await theirs.append(recordOf(theirs.incarnation, at));
    assert.equal(await find(at), `r${at}`);
  }
  const sequences = Array.from({ length: LAST - FIRST + 1 }, (_, at) => FIRST + at);
  assert.deepEqual(
    await Promise.all(sequences.map(find)),
    sequences.map((at) => `r${at}`),
  );
});

test("I9: a damaged record in a full segment does not hide the others", async (t) => {
  const { root, theirs, ours, places } = await written(t);
  const damaged = 150;
  const { segment, offset } = places[damaged] as Appended;
  assert.equal(segment, 2);
  const file = await open(path.join(root, ".safefile/journal", theirs.incarnation, "00000002.log"), "r+");
  await file.write(Buffer.alloc(100, 7), 0, 100, offset + 500);
  await file.close();
  for (let at = FIRST; at <= LAST; at++) {
    const found = await ours.find(operationId(theirs.incarnation, at));
    assert.equal(found?.requestId, at === damaged ? undefined : `r${at}`);
  }
});

test("the table of places keeps gaps, and keeps distant places apart", () => {
  const table = new Table();
  for (const sequence of [1, 4095, 4096, 9_999_999_999]) table.set(sequence, { segment: 3, offset: sequence % 1000 });
  table.set(7, { segment: 1, offset: 0 });
  for (const sequence of [1, 4095, 4096, 9_999_999_999])
    assert.deepEqual(table.get(sequence), { segment: 3, offset: sequence % 1000 });
  assert.deepEqual(table.get(7), { segment: 1, offset: 0 });
  for (const sequence of [0, 2, 4094, 4097, 8192, 10_000_000_000]) assert.equal(table.get(sequence), undefined);
});
