import assert from "node:assert/strict";
import test from "node:test";
import type { CommandContext } from "./command-context.js";
import type { RestoreFlags } from "./restore.js";
import { commandsForRest } from "./restore-rest.js";

const MINUTE_MS = 60_000;
const timeOf = (minute: number) => ({ seconds: BigInt(minute * 60), nanos: 0 });

/** All times are minutes. A state is when a capture found it, and when one last did. */
async function pointsOf(found: number[], point: number, ...states: [number, number][]): Promise<number[]> {
  const captures = states.map(([from, to]) => ({ path: "", createTime: timeOf(from), confirmTime: timeOf(to) }));
  const context = {
    client: { call: async () => ({ captures }) },
    output: { proposal: (_texts: unknown, _path: string, asOf: string) => asOf },
  } as unknown as CommandContext;
  const foundMs = found.map((minute) => minute * MINUTE_MS);
  const times = await commandsForRest(context, "tree", foundMs, point * MINUTE_MS, {} as RestoreFlags);
  return times.map((time) => (Date.parse(time) + 1) / MINUTE_MS);
}

test("each earlier capture of a deletion gets one command, however late the next one came", async () => {
  assert.deepEqual(await pointsOf([21, 20, 10], 2_000, [1, 1], [10, 10], [21, 21]), [21, 10]);
});

test("what went before an hour of captures without a deletion is another deletion", async () => {
  assert.deepEqual(await pointsOf([10], 100, [1, 1], [10, 90]), []);
  assert.deepEqual(await pointsOf([95, 10], 100, [1, 1], [10, 10], [90, 90], [95, 95]), [95]);
});

test("without known captures each deletion counts, and of many the newest and the oldest are named", async () => {
  assert.deepEqual(await pointsOf([7, 6, 5, 4, 3, 2, 1], 100), [7, 6, 5, 4, 1]);
});
