import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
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
