import assert from "node:assert/strict";
import { test } from "node:test";
import { BackgroundRetention } from "../../services/history/compaction/background-retention.js";
import type { Maintenance } from "../../services/history/compaction/maintenance.js";

const MINUTE_MS = 60_000;

test("restores postpone the search for expired revisions by at most an hour", async (t) => {
  let minute = 500;
  t.mock.method(performance, "now", () => minute * MINUTE_MS);
  const searches: number[] = [];
  const idle = async () => undefined;
  const run = { plan: idle, forgetDue: idle, shrink: idle, findExpired: async () => searches.push(minute) };
  const retention = new BackgroundRetention();
  for (; minute <= 640; minute += 10) await retention.apply(run as unknown as Maintenance, minute < 640);
  assert.deepEqual(searches, [560, 620, 640]);
});
