import assert from "node:assert/strict";
import { test } from "node:test";
import type { IncarnationId } from "../../../services/model/operation.js";
import { OpenOperations } from "../../../services/storage/journal/open-operations.js";
import { segmentOf } from "../../../services/storage/journal/position.js";
import type { JournalEnd } from "../../../services/storage/journal/writer.js";

const INCARNATION = "01ARZ3NDEKTSV4RRFFQ69G5FA1" as IncarnationId;
const endAt = (sequence: number): JournalEnd => ({
  sequence,
  segment: 1,
  offset: sequence * 10,
  bytes: sequence * 10 + 1_000,
});
const appendedAt = (sequence: number) => ({
  incarnation: INCARNATION,
  sequence,
  segment: 1,
  offset: (sequence - 1) * 10,
  bytesBefore: (sequence - 1) * 10 + 1_000,
});

test("a journal is resolved up to the record before the oldest open operation", () => {
  const writer = { end: endAt(2) };
  const settled = new OpenOperations(writer);
  assert.deepEqual(settled.end, endAt(2));
  const early = settled.begin();
  const late = settled.begin();
  writer.end = endAt(5);
  // The journal positions of their records are not known yet. They cannot lie before what was durable when the
  // operations began.
  assert.deepEqual(settled.end, endAt(2));
  early.journaled(appendedAt(4));
  assert.deepEqual(settled.end, endAt(2));
  late.journaled(appendedAt(5));
  assert.deepEqual(settled.end, endAt(3));
  late.close();
  assert.deepEqual(settled.end, endAt(3));
  early.close();
  assert.deepEqual(settled.end, endAt(5));
});

test("the oldest record counts, whichever operation began first", () => {
  const writer = { end: endAt(0) };
  const settled = new OpenOperations(writer);
  const first = settled.begin();
  const second = settled.begin();
  writer.end = endAt(9);
  first.journaled(appendedAt(8));
  second.journaled(appendedAt(3));
  assert.deepEqual(settled.end, endAt(2));
  second.close();
  assert.deepEqual(settled.end, endAt(7));
});

test("a file is a segment only by its whole name", () => {
  assert.deepEqual(["00000001.log", "00000120.log", "1234567890.log"].map(segmentOf), [1, 120, 1_234_567_890]);
  for (const name of ["1.log", "0000001.log", "12345678901.log", "00000001.log~", "x00000001.log", "0000000x.log", ""])
    assert.equal(segmentOf(name), undefined, name);
});
