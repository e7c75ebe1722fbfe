import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { storedAs, unpack } from "../formats/stored.js";
import { SETTINGS } from "../integrity/repair/site.js";
import { releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";
import { copyOf, openEach } from "./interrupted.js";
import { stepThrough } from "./steps.js";

/** Each run opens one in so many of the states. */
const SAMPLE = 5;

test("a volume opens whole wherever 0.7.0 was killed in its upgrade from format 1", {
  timeout: 1_800_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.7.0");
  if (!main) return t.skip("this needs the git history");
  const stored = storedAs("1");
  const [volume, copies] = [unpack(stored, await tempVolume(cleanup)), await tempVolume(cleanup)];
  const redis = [(await startRedis({ cleanup })).url];
  const config = { ...SETTINGS, heartbeatMs: 1_000, incarnationDeadMs: 2_000, compactMs: 200, upgradeAfterMs: 0 };
  const states: ReturnType<typeof copyOf>[] = [];
  await stepThrough({ cleanup, volume, redis, config, main }, () => {
    // Before that, the replica only starts.
    if (globSync(`${volume}/.safefile/{history,starts}`).length > 0)
      states.push(copyOf(volume, `${copies}/${states.length}`));
    return globSync(`${volume}/.safefile/batons/??/??/*`).length === 0;
  });
  assert.equal(JSON.parse(readFileSync(`${volume}/.safefile/format`, "utf8")).version, 3);
  await openEach(t, stored, states, SAMPLE);
});
