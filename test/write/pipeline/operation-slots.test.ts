import assert from "node:assert/strict";
import { test } from "node:test";
import { OperationSlots } from "../../../services/admission/operation-slots.js";
import type { Operation } from "../../../services/model/operation-request.js";

const BURST = 128;

function afterBurst() {
  const slots = new OperationSlots(1_024);
  const enter = (isHolder = false) =>
    slots.enter({ intents: [{}], checks: [], identity: "" } as unknown as Operation, isHolder);
  const running = Array.from({ length: BURST }, () => enter());
  for (const slot of running) assert.equal(slot.take(), undefined);
  const next = enter().take();
  assert(next instanceof Promise);
  return { enter, running, next };
}

test("a burst is paced, and the holder of a lock passes it", async () => {
  const { enter, running, next } = afterBurst();
  {
    using holder = enter(true);
    assert.equal(holder.take(), undefined);
  }
  running[0]![Symbol.dispose]();
  await next;
});

test("long operations do not count as a burst", async (t) => {
  const { next } = afterBurst();
  const laterMs = performance.now() + 5_000;
  t.mock.method(performance, "now", () => laterMs);
  await next;
});
