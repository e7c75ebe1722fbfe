import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { CONTENTS } from "../../formats/contents.js";
import { IS_ROOT } from "../../support/ordinary-user.js";
import { runReplicasAsRoot } from "../../support/replica.js";
import { remove, start, textOf } from "./repairs.js";

// The stored volumes belong to root, and another owner would be a change from outside.
runReplicasAsRoot();

for (const [name, lost] of [
  ["1", "{format,batons,generations}"],
  ["1", "format"],
  ["2", "{format,batons,history/manifests}"],
  ["2", "history/manifests"],
  ["3-exact-trees", "format"],
  ["3-path-order", "{format,history/manifests}"],
] as const)
  test(`I21: the stored volume ${name} is repaired without ${lost}, and then migrated`, {
    skip: !IS_ROOT && "needs root",
  }, async (t) => {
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
    await using served = await site.serve();
    assert.equal(JSON.parse(readFileSync(`${root}/.safefile/format`, "utf8")).version, 5);
    for (const [file, texts] of Object.entries(CONTENTS)) {
      const { file: after } = await served.client.write(file, Buffer.from("more"));
      assert.equal(after?.revision, BigInt(texts.length + 1), file);
      for (const [at, text] of texts.entries()) if (text) assert.equal(await textOf(served.client, file, at + 1), text);
    }
  });
