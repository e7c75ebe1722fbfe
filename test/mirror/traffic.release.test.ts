import assert from "node:assert/strict";
import test from "node:test";
import { sizeOfAll } from "../../services/history/compaction/rewrite-policy.js";
import { type Load, NO_PERIODS, traffic } from "./traffic.js";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const HOUR = { rounds: 120, roundMs: MINUTE_MS / 2, compactMs: MINUTE_MS / 2, paths: 24, writesPerRound: 6 };

const LOADS: Record<string, Load> = {
  "an hour with two revisions of each path": { ...HOUR, policy: { ...NO_PERIODS, last: 2 } },
  "an hour in which deleted paths are forgotten": {
    ...HOUR,
    deletes: true,
    policy: { ...NO_PERIODS, withinMs: 2 * MINUTE_MS, deletedMs: 2 * MINUTE_MS },
  },
  "an hour with the defaults": { ...HOUR, compactMs: 5 * MINUTE_MS, policy: {} },
  "two months with the default policy": { ...HOUR, roundMs: 12 * HOUR_MS, compactMs: 12 * HOUR_MS, policy: {} },
};

for (const [name, load] of Object.entries(LOADS))
  test(`the mirror gets at most three times the bytes written in ${name}`, { timeout: 600_000 }, async (t) => {
    const { one, writtenBytes, sentBytes, keptBytes, packsMax } = await traffic(t, load);
    assert(sentBytes <= 3 * writtenBytes);
    assert(packsMax <= 100);
    // The rewrite policy wastes at most as much space as the needed data takes, and a prune reclaims that.
    await one.history.applyRetention({ path: "", dryRun: false });
    assert(keptBytes <= 2.5 * sizeOfAll(one.history.manifests.known.manifest.packs));
  });
