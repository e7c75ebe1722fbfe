import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { FrameType } from "../../../services/storage/journal/frame.js";
import { FrameReads } from "../../../services/storage/journal/frame-reads.js";
import { type Position, segmentName } from "../../../services/storage/journal/position.js";
import { JournalCorruptError } from "../../../services/storage/journal/reader.js";
import { type Tamper, toWrite, World } from "../../support/core.js";

const RECORD_BYTES_MAX = 8 * 1024 * 1024;

/** A journal with a frame of each size, filled with its number. */
async function journalOf(t: TestContext, sizes: readonly number[]) {
  const world = await World.start(t);
  const reads: number[] = [];
  const tamper: Tamper = {
    readPiece: (real, name, sizeBytes, position) => {
      reads.push(sizeBytes);
      return real.readPiece(name, sizeBytes, position);
    },
  };
  const core = await world.core({ tamper, config: { recordsCachedBytesMax: 1 } });
  const payloads = sizes.map((sizeBytes, number) => Buffer.alloc(sizeBytes, number + 1));
  const places = await Promise.all(payloads.map((payload) => core.writer.append(FrameType.abort, payload)));
  const frames = new FrameReads(core.volume, RECORD_BYTES_MAX);
  const read = async (at: Position) => Buffer.from((await frames.at(at)).payload);
  return { world, core, reads, payloads, places, frames, read };
}

test("neighbours that are asked for together share a read, in any order", async (t) => {
  const { reads, payloads, places, read } = await journalOf(t, Array(20).fill(16_384));
  assert.deepEqual(await Promise.all(places.toReversed().map(read)), payloads.toReversed());
  assert.equal(reads.length, 1);
});

test("frames of any sizes read back whole, and what lies far between them is not read", async (t) => {
  const { reads, payloads, places, read } = await journalOf(t, [1, 0, 70_000, 3_000_000, 5, 5, 900_000]);
  const wanted = <Each>(all: readonly Each[]) => all.toSpliced(3, 1);
  assert.deepEqual(await Promise.all(wanted(places).map(read)), wanted(payloads));
  assert.ok(reads.reduce((sum, sizeBytes) => sum + sizeBytes) < 1_100_000, String(reads));
});

test("I14: payloads share a buffer only if that is allowed, and if they fill half of it", async (t) => {
  const { places, frames } = await journalOf(t, Array(20).fill(16_384));
  const buffersOf = async (some: readonly Position[], mayShare: boolean): Promise<number> =>
    new Set(await Promise.all(some.map(async (at) => (await frames.at(at, mayShare)).payload.buffer))).size;
  const sparse = places.filter((_, number) => number % 4 === 0);
  assert.deepEqual(
    [await buffersOf(places, true), await buffersOf(places, false), await buffersOf(sparse, true)],
    [1, 20, 5],
  );
});

test("I14: a pass over many records keeps only the last ones, and pushes no other out of the cache", async (t) => {
  const world = await World.start(t);
  const writer = await world.core();
  const { journals } = await world.core({ config: { recordsCachedBytesMax: 100_000 } });
  const wanted = [];
  for (let number = 0; number < 20; number++) {
    const intent = toWrite(`file-${number}`, Buffer.alloc(16_384, number));
    wanted.push({ operation: (await writer.changeAll([intent])).operation, path: intent.path });
  }
  const operations = wanted.map(({ operation }) => operation);
  await journals.find(operations[0] ?? assert.fail());
  const found = await journals.findAll(wanted);
  assert.deepEqual(
    found.map((record) => record?.operation),
    operations,
  );
  assert.deepEqual(
    operations.filter((each) => journals.cached(each)),
    [operations[0], ...operations.slice(-5)],
  );
});

test("I9: a damaged frame is reported, and its neighbours are read", async (t) => {
  const { world, payloads, places, read } = await journalOf(t, [100, 100, 100]);
  const { incarnation, segment, offset } = places[1] as Position;
  const file = path.join(world.root, ".safefile", segmentName(incarnation, segment));
  writeFileSync(file, readFileSync(file).fill(9, offset + 60, offset + 61));
  const found = await Promise.all(places.map((at) => read(at).catch((error) => error instanceof JournalCorruptError)));
  assert.deepEqual(found, [payloads[0], true, payloads[2]]);
});

test("the paths of one record that are asked for together share its read", async (t) => {
  const { core, reads } = await journalOf(t, []);
  const intents = ["a", "b", "c"].map((name) => toWrite(name, name));
  const { operation } = await core.changeAll(intents);
  reads.length = 0;
  const found = await Promise.all(intents.map(({ path }) => core.journals.find(operation, path)));
  assert.deepEqual([new Set(found).size, found[0]?.operation, reads.length], [1, operation, 1]);
});
