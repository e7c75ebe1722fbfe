/** What the background copies beside a mirror. test/mirror/traffic.release.test.ts measures the sum of it. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import test, { type TestContext } from "node:test";
import { worthwhileMergesOf } from "../../services/history/compaction/merges.js";
import { sizeOfAll } from "../../services/history/compaction/rewrite-policy.js";
import type { ListedPack } from "../../services/history/manifest/manifest.js";
import { DEFAULT_POLICY, type Policy } from "../../services/history/manifest/policy.js";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { World } from "../support/core.js";
import { contentOf, Edits, readOf } from "./deltas/edits.js";

const DAY_MS = 86_400_000;

for (const [sizeBytes, changes] of [
  [3_000, 1],
  [400_000, 6],
  [400_000, 200],
  [16_000_000, 100],
] as const)
  test(`5,000 packs of ${sizeBytes} bytes and ${changes} changes are merged a few times, and stay few`, () => {
    let packs = [] as ListedPack[];
    let copiedBytes = 0;
    let countMax = 0;
    const packOf = (sizeBytes: number, changes: number) => ({ sizeBytes, changes, receipts: 0 }) as ListedPack;
    for (let at = 0; at < 5_000; at++) {
      packs.push(packOf(Math.round(sizeBytes * (0.5 + (at % 11) / 10)), changes));
      for (const set of at % 10 === 0 ? worthwhileMergesOf(packs) : []) {
        const merged = packOf(
          sizeOfAll(set),
          set.reduce((sum, each) => sum + each.changes, 0),
        );
        copiedBytes += merged.sizeBytes;
        packs = [...packs.filter((each) => !set.includes(each)), merged];
      }
      countMax = Math.max(countMax, packs.length);
    }
    assert(copiedBytes <= (changes < 10 ? 3 : 2) * 5_000 * sizeBytes, `${copiedBytes / 5_000 / sizeBytes} times`);
    assert(countMax <= 320, `${countMax} packs`);
  });

async function mirrored(t: TestContext, policy: Partial<Policy>) {
  const world = await World.start(t);
  const core = await world.core({ config: { mirrorUrl: "file:///mirror", compactBytesPerSecond: 0 } });
  let aheadMs = 0;
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + aheadMs);
  t.mock.getter(core.time, "nowMs", () => Date.now() + aheadMs);
  await core.history.setPolicies(() => [{ ...DEFAULT_POLICY, hourly: 0, daily: 0, monthly: 0, ...policy }]);
  /** Returns the size of the packs after a run on that day. */
  const onDay = async (day: number): Promise<number> => {
    aheadMs = day * DAY_MS;
    await core.history.runPeriodic();
    return sizeOfAll(core.history.manifests.known.manifest.packs);
  };
  await core.write("large", randomBytes(60_000), "request");
  return { core, onDay };
}

test("beside a mirror, a pack of which little has expired waits four weeks", async (t) => {
  const { core, onDay } = await mirrored(t, {});
  for (let at = 0; at < 5; at++) await core.write("small", randomBytes(5_000));
  const sizeBytes = await onDay(0);
  assert.equal(await onDay(27), sizeBytes);
  assert((await onDay(29)) < sizeBytes - 15_000);
});

test("beside a mirror, an expired lender stays while a large pack would be copied for it", async (t) => {
  const { core, onDay } = await mirrored(t, {});
  const edits = new Edits(core);
  await edits.write("log", randomBytes(100_000));
  await edits.write("waste", randomBytes(400_000));
  await onDay(0);
  // The newest two revisions always stay.
  for (const line of ["2", "3"]) {
    await edits.append("log", line);
    await edits.write("waste", Buffer.from(line));
  }
  await edits.write("bulk", randomBytes(900_000));
  const sizeBytes = await onDay(0);
  const largest = () => core.history.manifests.known.manifest.packs.find((each) => each.sizeBytes > 900_000)?.name;
  const dependentPack = largest() ?? assert.fail();
  assert((await onDay(2)) < sizeBytes - 350_000, "the lender's pack is written anew");
  assert.equal(largest(), dependentPack);
  await contentOf(core, "log", 1);
  await onDay(31);
  await assert.rejects(contentOf(core, "log", 1), { reason: "BACKUP_VERSION" });
  assert.deepEqual(await readOf(core, await contentOf(core, "log", 3)), edits.live.get("log"));
});

for (const [path, day] of [
  ["large", 2],
  ["small", 30],
] as const)
  test(`beside a mirror, a ${path} deleted file is forgotten on day ${day}`, async (t) => {
    const { core, onDay } = await mirrored(t, { deletedMs: DAY_MS });
    await core.write("small", "1");
    await core.remove(path);
    await core.history.retire([pathHash(path as FilePath)]);
    for (const each of [0, 2, 30]) {
      await onDay(each);
      assert.equal((await core.archive.headOf(path as FilePath))?.type === "nothing", each < day, `on day ${each}`);
    }
  });
