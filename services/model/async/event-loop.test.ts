import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { sortedInSlices, yieldIfDue } from "./event-loop.js";

let nowMs = 0;

/**
 * Runs `count` loops whose steps take 1 ms each. Simulated RPC calls take `callsMs` of every event-loop turn. Returns
 * one array per turn, with the loop number of each step that ran in that turn.
 */
async function turnsBeside(t: TestContext, callsMs: number, count = 1): Promise<number[][]> {
  t.mock.method(performance, "now", () => nowMs);
  const turns: number[][] = [[]];
  const calls = (): void => {
    // A call may use `yieldIfDue`, too. That must not consume the time slice of the suspended loops.
    void yieldIfDue();
    nowMs += callsMs;
    turns.push([]);
    next = setImmediate(calls);
  };
  let next = setImmediate(calls);
  const work = async (name: number): Promise<void> => {
    for (let step = 0; step < 100; step++) {
      await yieldIfDue();
      nowMs += 1;
      turns.at(-1)?.push(name);
    }
  };
  await Promise.all(Array.from({ length: count }, (_, name) => work(name)));
  clearImmediate(next);
  return turns;
}

for (const [callsMs, sliceMs] of [
  [1, 2],
  [20, 10],
  [500, 20],
] as const)
  test(`beside calls that keep the event loop for ${callsMs} ms, long work keeps it for ${sliceMs} ms`, async (t) => {
    assert.equal(Math.max(...(await turnsBeside(t, callsMs)).map(({ length }) => length)), sliceMs);
  });

test("many loops share one slice, and none waits for the end of another", async (t) => {
  const turns = (await turnsBeside(t, 1, 10)).slice(1);
  assert.ok(turns.every(({ length }) => length <= 2));
  assert.equal(new Set(turns.slice(0, 20).flat()).size, 10);
});

test("a sort in slices is stable", async () => {
  for (const length of [0, 1, 1_024, 1_025, 10_000]) {
    const items = Array.from({ length }, (_, at) => ({ at, key: (at * 7_919) % 101 }));
    const byKey = (left: { key: number }, right: { key: number }) => left.key - right.key;
    assert.deepEqual(await sortedInSlices(items, byKey), items.toSorted(byKey));
  }
});
