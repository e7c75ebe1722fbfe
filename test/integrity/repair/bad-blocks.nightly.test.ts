import assert from "node:assert/strict";
import { globSync, statSync } from "node:fs";
import { afterEach, test } from "node:test";
import { refusalOf } from "../../../services/replica/refusals.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempVolume } from "../../support/volume.js";
import { failReads, forgetBadSectors, makeUnreadable, unreadableIn } from "../bad-sectors.js";
import { assertWhole, fill, start } from "./repairs.js";
import { storeOf } from "./site.js";

afterEach(forgetBadSectors);

test("I21: a repair refuses a history root that fails as a whole, and mends its unreadable blocks", async (t) => {
  const historyRoot = await tempVolume(Cleanup.of(t));
  const { root, site } = await start(t, { historyRoot });
  await fill(site);
  const before = storeOf(root);
  for (const file of globSync(`${historyRoot}/**`)) if (statSync(file).isFile()) failReads(file);
  await assert.rejects(site.repair(), /the disk or the mount is failing/);
  assert.deepEqual([storeOf(root), globSync(`${historyRoot}/found/*`)], [before, []]);
  forgetBadSectors();

  for (const file of globSync(`${historyRoot}/{volume,history/manifests/*[0-9],audit/*/*}`)) makeUnreadable(file, 0);
  const refusal = refusalOf(await site.serve().catch((error: unknown) => error), root, historyRoot);
  assert.equal(refusal?.file, `${historyRoot}/volume`);
  assert.match(refusal?.advice ?? "", /safefile-server repair .* --history/);
  const bad = unreadableIn(historyRoot);
  assert.match((await site.repair(true)).steps.join("\n"), /audit.* unreadable bytes/);
  assert.deepEqual(unreadableIn(historyRoot), bad);
  assert.deepEqual((await site.repair()).losses, []);
  assert.deepEqual(new Set(unreadableIn(historyRoot).map((name) => name.split("/")[0])), new Set(["found"]));
  assert.deepEqual((await site.repair()).steps, []);
  await assertWhole(site);
});
