/** Runs the example "What a year costs" of the manual in compressed time. The background alone removes what expires. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { test } from "node:test";
import { ALL_RIGHTS } from "../../services/api/grpc/rights.js";
import type { CaptureJob } from "../../services/capture/job.js";
import { RestorePoints } from "../../services/capture/restore-points.js";
import { DEFAULT_POLICY } from "../../services/history/manifest/policy.js";
import { Clock } from "../../services/storage/protocol/clock.js";
import { Fixture, NEVER } from "../mirror/fixture.js";
import { compressTime, NO_PERIODS } from "../mirror/traffic.js";
import { eventually } from "../support/eventually.js";

const DAY_MS = 86_400_000;
/** Stands for 1 GiB. */
const FILE_BYTES = 128 * 1024;
const KEEP = { last: 0, hourly: 0, daily: 7, weekly: 0, monthly: 12 };

/** The table of the example, by the first cell of each row. */
function figuresInManual(): Record<string, number> {
  const manual = readFileSync(new URL("../../../docs/reference/retention.md", import.meta.url), "utf8");
  const [table = ""] = manual.slice(manual.indexOf("| on 31 December")).split("\n\n");
  const rows = table.replaceAll("*", "").matchAll(/^\| ([^|]+) \| (\d+) \|/gm);
  return Object.fromEntries(Array.from(rows, ([, name, gib]) => [name, Number(gib)]));
}

test("a year costs what the manual says", { timeout: 600_000 }, async (t) => {
  const pass = compressTime();
  const year = new Date().getUTCFullYear() + 1;
  pass(Date.UTC(year, 0, 1, 12) - Date.now());
  const fixture = await Fixture.start(t);
  const limits = { mirrorKeepMs: 30 * DAY_MS };
  const one = await fixture.member({
    isUnwrapped: true,
    packedBytesMax: FILE_BYTES / 4,
    config: { ...limits, mirrorUrl: fixture.url },
    limits,
  });
  const { history } = one;
  Object.defineProperty(one.time, "nowMs", { get: () => Date.now() });
  // The volume's clock does not move along.
  t.mock.method(Clock.prototype, "nowMs", async () => Date.now());
  await history.setPolicies(() => [
    { ...DEFAULT_POLICY, ...NO_PERIODS, path: "media", daily: 30, deletedMs: 14 * DAY_MS },
  ]);
  const request = { path: "media", exclude: [], keep: KEEP };
  const points = new RestorePoints(history, { of: async () => ({ request }) as never });

  const days = (Date.UTC(year + 1, 0) - Date.UTC(year, 0)) / DAY_MS;
  for (let day = 1; day <= days; day++) {
    if (day > 1) pass(Date.UTC(year, 0, day, 12) - Date.now());
    await Promise.all([
      one.write("media/render", randomBytes(FILE_BYTES)),
      one.write(`media/uploads/${day}`, randomBytes(FILE_BYTES)),
      day > 20 && one.remove(`media/uploads/${day - 20}`),
    ]);
    // To save time, the background runs only at the end of each month, until the days that the mirror still has.
    if (day < days - 32 && new Date(Date.now() + DAY_MS).getUTCDate() !== 1) continue;
    const job = { id: `day-${day}`, createTimeMs: Date.now(), request } as unknown as CaptureJob;
    await points.add(job, { uncaptured: [], leftOut: 0 }, { signal: NEVER });
    pass(DAY_MS / 4);
    await history.runPeriodic();
    await one.ship();
  }
  await eventually(async () => {
    await one.ship();
    assert(Date.now() - (await one.mirror.status()).expiryMs < DAY_MS / 4);
  });

  const holdings = await history.holdings({ trees: ["media"], placeOf: () => "", rights: ALL_RIGHTS, signal: NEVER });
  const parts = Object.fromEntries((await holdings.parts()).map(({ kind, storedBytes }) => [kind, storedBytes]));
  const historyBytes = (await history.sizes()).storedBytes;
  const mirrorBytes = fixture
    .files()
    .reduce((sum, file) => sum + (file.endsWith("/spare") ? 0 : statSync(file).size), 0);
  const measured = {
    "live files": parts.live,
    retention: parts.retention,
    "deleted files": parts.deleted,
    snapshots: parts.snapshot,
    history: historyBytes,
    mirror: mirrorBytes,
  };
  const found = Object.entries(measured).map(([name, bytes = 0]) => [name, bytes / FILE_BYTES] as const);
  t.diagnostic(found.map(([name, files]) => `${name} ${files.toFixed(1)}`).join(", "));
  const manual = figuresInManual();
  for (const [name, files] of found)
    assert(Math.abs(files / manual[name]! - 1) <= 0.1, `${name}: ${files} GiB, and the manual says ${manual[name]}`);
});
