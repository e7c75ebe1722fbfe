import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { IncidentKind } from "@safefile/client";
import { until } from "../../../services/model/async/waiting.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import type { Name } from "../../../services/volume/volume.js";
import { all } from "../../support/all.js";
import { stored } from "../verify/store.js";
import { assertWhole, fill, remove, start } from "./repairs.js";

test("I21: a pack that has lost its end is listed again, although the manifest is lost, too", async (t) => {
  const { root, site } = await start(t);
  await fill(site);
  for (const pack of stored(root, "history/packs/*[0-9]")) writeFileSync(pack, readFileSync(pack).subarray(0, -80));
  remove(root, "history/manifests");
  assert.deepEqual(
    (await site.repair()).losses.flatMap(({ revisions }) => revisions ?? []),
    [],
  );
  await assertWhole(site);
});

test("I21: an empty pack, as a kill leaves it, does not stop a repair", async (t) => {
  const { root, site } = await start(t);
  await fill(site);
  writeFileSync(`${stored(root, "history/packs/*[0-9]")[0]}999`, "");
  assert.deepEqual((await site.repair()).losses, []);
});

test("the incident of the new index after a repair does not blame Redis", async (t) => {
  const { root, site } = await start(t);
  await fill(site);
  remove(root, "history/manifests");
  await site.repair();
  await using served = await site.serve();
  const found = async () => (await all(served.client.incidents())).find(({ kind }) => kind === IncidentKind.INDEX);
  const incident = await until({ msMax: 60_000, pauseMs: 20 }, found);
  assert.match(incident?.message ?? "", /was rebuilt from the volume.*expected after a repair/);
});

test("I21: a repair raises all batons, several at once, since each can wait for seconds on CephFS", async (t) => {
  const { root, site } = await start(t);
  await fill(site);
  {
    await using served = await site.serve();
    for (const name of ["b", "c"]) await served.client.write(name, Buffer.from(name));
  }
  // The name of a baton begins with its epoch.
  const epochs = () => stored(root, "batons/*/*/*").map((file) => Number.parseInt(path.basename(file), 10));
  const before = epochs();
  const { rename } = PosixVolume.prototype;
  let running = 0;
  let most = 0;
  t.mock.method(PosixVolume.prototype, "rename", async function (this: PosixVolume, source: Name, target: Name) {
    if (!source.at.includes("/batons/")) return rename.call(this, source, target);
    most = Math.max(most, ++running);
    await rename.call(this, source, target).finally(() => running--);
  });
  await site.repair();
  assert.ok(most > 1, `at most ${most} renames ran at once`);
  assert.deepEqual(
    epochs().map((epoch) => epoch > Math.max(...before)),
    [true, true, true],
  );
  await assertWhole(site);
});
