import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { CONTENTS } from "../../formats/contents.js";
import { stored } from "../verify/store.js";
import { assertWhole, fill, remove, start, textOf } from "./repairs.js";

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

for (const [name, lost] of [
  ["1", "{format,batons,generations}"],
  ["2", "{format,batons,history/manifests}"],
] as const)
  test(`I21: a volume of format ${name} is repaired, and keeps its format`, async (t) => {
    const { root, site } = await start(t);
    execFileSync("tar", [
      "-xpzf",
      path.join(import.meta.dirname, `../../../../test/formats/${name}.tar.gz`),
      "-C",
      root,
    ]);
    remove(root, lost);
    const { losses } = await site.repair();
    assert.deepEqual(
      losses.flatMap(({ revisions }) => revisions ?? []),
      [],
    );
    assert.equal(JSON.parse(readFileSync(`${root}/.safefile/format`, "utf8")).version, Number(name));
    await using served = await site.serve();
    for (const [file, texts] of Object.entries(CONTENTS)) {
      const { file: after } = await served.client.write(file, Buffer.from("more"));
      assert.equal(after?.revision, BigInt(texts.length + 1), file);
      for (const [at, text] of texts.entries()) if (text) assert.equal(await textOf(served.client, file, at + 1), text);
    }
  });
