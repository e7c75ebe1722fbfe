/**
 * A damaged record hid sound ones from other replicas: the later ones of its flush, and the rest of its segment if that
 * flush was large. It also kept a replica from starting that had to index later records of the segment.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import type { OperationRecord } from "../../services/model/record.js";
import { FRAME_HEADER_BYTES } from "../../services/storage/journal/frame.js";
import { Journals } from "../../services/storage/journal/journals.js";
import { segmentName } from "../../services/storage/journal/position.js";
import { JournalCorruptError } from "../../services/storage/journal/reader.js";
import { World } from "../support/core.js";

const DAMAGES = { content: [200, 201], header: [24, 25], "whole header": [0, FRAME_HEADER_BYTES] } as const;

for (const count of [4, 60])
  for (const [what, [from, to]] of Object.entries(DAMAGES))
    test(`I9: damage to the ${what} of one of ${count} records with one flush costs only that record`, async (t) => {
      const world = await World.start(t);
      const core = await world.core();
      const model = (await core.write("file", "x".repeat(60_000))).record as OperationRecord;
      const next = (): OperationRecord => ({ ...model, operation: core.incarnation.nextOperation() });
      const group = Array.from({ length: count }, next);
      const [, damaged] = await Promise.all(group.map((record) => core.journals.append(record)));
      const later = next();
      await core.journals.append(later);
      assert.ok(damaged);
      const file = path.join(world.root, ".safefile", segmentName(damaged.incarnation, damaged.segment));
      const bytes = readFileSync(file);
      const isZero = bytes.subarray(damaged.offset + from, damaged.offset + to).every((byte) => byte === 0);
      writeFileSync(file, bytes.fill(Number(isZero), damaged.offset + from, damaged.offset + to));

      const { journals } = await world.core();
      for (const [at, { operation }] of [...group, later].entries())
        assert.equal((await journals.find(operation))?.operation, at === 1 ? undefined : operation);
    });

test("I9: damage to an indexed record does not stop the reading of the records that the index lacks", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  for (const text of ["damaged", "indexed", "lacking", "last"]) await core.write(text, `${text} content`);
  const file = path.join(world.root, ".safefile", segmentName(core.incarnation.id, 1));
  const bytes = readFileSync(file);
  bytes.write("D", bytes.indexOf("damaged content"));
  writeFileSync(file, bytes);
  const { volume, incarnation, writer } = await world.core();
  const damages: unknown[] = [];
  const limits = { recordBytesMax: 2 ** 20, recordsCachedBytesMax: 1 };
  const journals = new Journals(volume, incarnation.id, writer, limits, undefined, (error) => damages.push(error));
  const since = async (sequence: number): Promise<number[]> => {
    const found: number[] = [];
    for await (const scanned of journals.scanSince(core.incarnation.id, sequence)) found.push(scanned.sequence);
    return found;
  };
  assert.deepEqual(await since(2), [3, 4]);
  assert.deepEqual(await since(1), [2, 3, 4], "the damaged record is the last indexed one");
  damages.length = 0;
  assert.deepEqual(await since(0), [2, 3, 4]);
  assert(damages[0] instanceof JournalCorruptError);
});
