import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ReadAhead } from "../../../services/admission/read-ahead.js";

/** How many messages `count` endless streams hold, once each has handed on one. */
async function heldBy(count: number): Promise<number> {
  const calls = Array.from(
    { length: count },
    () =>
      new Readable({
        objectMode: true,
        read() {
          this.push({});
        },
      }),
  );
  for (const share of calls.map((call) => new ReadAhead(call))) share.adjust();
  for (const call of calls) assert.ok(call.read());
  await setImmediate();
  const held = calls.reduce((sum, call) => sum + call.readableLength, 0);
  for (const call of calls) call.destroy();
  await setImmediate();
  return held;
}

test("I14: uploads share one read-ahead, and give their share back", async () => {
  assert.deepEqual([await heldBy(64), await heldBy(4), await heldBy(1)], [0, 8, 8]);
});
