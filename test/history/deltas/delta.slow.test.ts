import assert from "node:assert/strict";
import { test } from "node:test";
import type { DeltaBase } from "../../../services/history/deltas/delta-base.js";
import { DeltaEncoder, NoDeltaError } from "../../../services/history/deltas/encoder.js";
import { isFromBase, type RevisionId } from "../../../services/model/delta.js";
import { noise } from "../packs/fixture.js";
import { spliced } from "./edits.js";

const MIB = 1024 * 1024;
const OLD = noise("old", 6 * MIB);

/** How often a delta base was read. */
let looks = 0;

/** Checks that the delta reproduces `bytes`, and returns its cost. */
async function costOf(old: Buffer, bytes: Buffer, partBytes = 512 * 1024, pieceBytes = 500_000) {
  const deltaBase: DeltaBase = {
    id: {} as RevisionId,
    content: { sha256: new Uint8Array(), sizeBytes: old.length },
    bytesAt: async (position) => {
      assert(position >= 0 && position < old.length);
      looks += 1;
      const piece = Math.floor(position / pieceBytes);
      return old.subarray(position, (piece + 1) * pieceBytes);
    },
  };
  const parts: Buffer[] = [];
  const encoder = new DeltaEncoder(deltaBase, bytes.length, (own) => void parts.push(Buffer.from(own)));
  for (let at = 0; at < bytes.length; at += partBytes) await encoder.add(bytes.subarray(at, at + partBytes));
  const { runs } = encoder.end();
  const own = Buffer.concat(parts);
  const made = runs.map((run) => (isFromBase(run) ? old : own).subarray(run.offset, run.offset + run.length));
  assert(Buffer.concat(made).equals(bytes));
  return { ownBytes: own.length, runs: runs.length };
}

const everywhere = (old: Buffer, count: number, removedBytes: number, addedBytes: number): Buffer =>
  Buffer.concat(
    Array.from({ length: count }, (_, at) => [
      noise(at, addedBytes),
      old.subarray(Math.floor((at * old.length) / count) + removedBytes, Math.floor(((at + 1) * old.length) / count)),
    ]).flat(),
  );

/** Like a disk image: an eighth of each 8 KiB has data. */
const SPARSE = Buffer.alloc(6 * MIB);
for (let at = 0; at < SPARSE.length; at += 8192) OLD.copy(SPARSE, at, at, at + 1024);
const TEXT = Buffer.from(Array.from({ length: 100_000 }, (_, at) => `INSERT INTO t VALUES (${at}, 'x');\n`).join(""));

const CASES: [name: string, old: Buffer, make: () => Buffer, ownBytesMax: number][] = [
  ["no change", OLD, () => OLD, 0],
  ["a change in place", OLD, () => spliced(OLD, 3_000_001, 4096, noise(1, 4096)), 4200],
  ["an insertion at the front", OLD, () => spliced(OLD, 0, 0, noise(1, 4096)), 4200],
  ["an append", OLD, () => spliced(OLD, OLD.length, 0, noise(1, 9 * MIB)), 9 * MIB],
  ["a long insertion", OLD, () => spliced(OLD, MIB, 0, noise(1, 3 * MIB)), 3 * MIB + 4096],
  ["a long removal", OLD, () => spliced(OLD, 70_000, 4 * MIB, Buffer.alloc(0)), 4096],
  ["swapped halves", OLD, () => Buffer.concat([OLD.subarray(3 * MIB + 5), OLD.subarray(0, 3 * MIB + 5)]), 4096],
  ["3,000 changes in place", OLD, () => everywhere(OLD, 3000, 100, 100), 3000 * 110],
  ["500 insertions", OLD, () => everywhere(OLD, 500, 0, 100), 500 * 150],
  ["500 removals", OLD, () => everywhere(OLD, 500, 300, 0), 500 * 50],
  ["an insertion among zeros", SPARSE, () => spliced(SPARSE, 100, 0, noise(1, 1000)), 16_384],
  ["a long removal among zeros", SPARSE, () => spliced(SPARSE, 100, 3 * MIB + 7, Buffer.alloc(0)), 160_000],
  ["new lines in a dump", TEXT, () => everywhere(TEXT, 50, 0, 40), 50 * 2000],
];

for (const [name, old, make, ownBytesMax] of CASES)
  test(`a loan has about the bytes that are new: ${name}`, async () => {
    const { ownBytes } = await costOf(old, make());
    assert(ownBytes <= ownBytesMax, `${ownBytes} own bytes`);
  });

test("a loan makes its content, however edits, parts and pieces lie", async () => {
  let draws = 0;
  const below = (limit: number): number => noise(draws++, 4).readUInt32LE() % limit;
  for (let round = 0; round < 100; round++) {
    const old = [OLD, SPARSE, TEXT, Buffer.alloc(60_000, "abc")][round % 4]!.subarray(0, 50_000 + below(10_000));
    let bytes = old;
    for (let edits = below(8); edits > 0; edits--) {
      const added = below(2) ? noise(draws, below(2000)) : old.subarray(below(old.length)).subarray(0, below(3000));
      bytes = spliced(bytes, below(bytes.length), below(2) * below(2000), added);
    }
    await costOf(old, bytes, 3000 + below(20_000), 200 + below(5000)).catch((error: unknown) => {
      // Three bytes that repeat have no anchor.
      if (!(error instanceof NoDeltaError && round % 4 === 3)) throw error;
    });
  }
});

test("a file with a change in each kilobyte gets no more runs than a reader can hold", async () => {
  const old = noise("dense", 24 * MIB);
  const bytes = Buffer.from(old);
  for (let at = 0; at < bytes.length; at += 1024) bytes[at]! ^= 1;
  assert((await costOf(old, bytes)).runs <= 33_000);
});

test("another content, and a lender that cannot be read, get no loan", async () => {
  await assert.rejects(costOf(OLD.subarray(0, MIB), noise("other", MIB)), NoDeltaError);
  const content = { sha256: new Uint8Array(), sizeBytes: MIB };
  const deltaBase = { id: {} as RevisionId, content, bytesAt: () => Promise.reject(new Error("damaged")) };
  await assert.rejects(new DeltaEncoder(deltaBase, MIB, () => undefined).add(OLD), NoDeltaError);
});

for (const widthBytes of [8, 200])
  test(`records of ${widthBytes} bytes that all differ in one field cost few looks at the lender`, async () => {
    const recordsOf = (field: string) => Buffer.alloc(4 * MIB, `${field};`.padStart(widthBytes, "x"));
    const before = looks;
    await assert.rejects(costOf(recordsOf("17"), recordsOf("18")), NoDeltaError);
    assert(looks - before < 200, `${looks - before} looks`);
  });
