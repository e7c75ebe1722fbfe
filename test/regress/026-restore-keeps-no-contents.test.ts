import assert from "node:assert/strict";
import { test } from "node:test";
import type { SelectedPath } from "../../services/restore/plan/selection.js";
import { selectionOf } from "../restore/selection.js";
import { World } from "../support/core.js";

const COUNT = 20;
const SIZE_BYTES = 16 * 1024;

/** The bytes of all buffers and texts that `value` keeps in memory. */
function heldBytes(value: unknown): number {
  if (value instanceof Uint8Array) return value.buffer.byteLength;
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null) return 8;
  return Object.values(value).reduce((sum: number, each) => sum + heldBytes(each), 0);
}

test("I14: files that wait to be restored keep no contents in memory", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  for (let at = 0; at < COUNT; at++) for (const text of "ab") await core.write(`d/${at}`, text.repeat(SIZE_BYTES));
  await core.announced();
  const request = {
    ...{ path: "" as const, tree: true, asOfMs: Date.now(), identity: "", include: [], exclude: [], target: undefined },
    ...{ keepExisting: false, deleteExtra: false, dryRun: false, priority: 0, labels: {} },
  };
  // Another replica reads the records from the journal, so their decoded fields are views of larger buffers.
  const other = await world.core();
  const selected: SelectedPath[] = [];
  for await (const each of selectionOf(other, request).run()) selected.push(...each);
  assert.equal(selected.length, COUNT);
  assert.deepEqual(
    selected.map(({ source }) => source?.revision),
    Array.from({ length: COUNT }, () => 2),
  );
  // The probe of the live file is dropped as soon as its batch is compared.
  const kept = selected.map(({ found: _, ...rest }) => rest);
  assert.ok(heldBytes(kept) < COUNT * 256, `${heldBytes(kept)} bytes`);
});
