import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { CONTENTS } from "../../formats/contents.js";
import { IS_ROOT } from "../../support/ordinary-user.js";
import { runReplicasAsRoot } from "../../support/replica.js";
import { remove, start, textOf } from "./repairs.js";

// The stored volumes belong to root, and another owner would be a change from outside.
runReplicasAsRoot();

for (const [feature, field] of [
  ["exact-trees", "exactTrees"],
  ["path-order", "pathOrder"],
] as const)
  for (const lost of ["format", "history/manifests", "{format,history/manifests}"])
    test(`I21: a volume that has lost ${lost} keeps the feature ${feature}`, {
      skip: !IS_ROOT && "needs root",
    }, async (t) => {
      const { root, site } = await start(t);
      execFileSync("tar", [
        "-xpzf",
        path.join(import.meta.dirname, `../../../../test/formats/3-${feature}.tar.gz`),
        "-C",
        root,
      ]);
      remove(root, lost);
      await site.repair();
      assert.match(readFileSync(`${root}/.safefile/format`, "utf8"), new RegExp(feature));
      const manifests = `${root}/.safefile/history/manifests`;
      assert.match(readFileSync(`${manifests}/${readdirSync(manifests)[0]}`, "utf8"), new RegExp(`"${field}":true`));
    });

for (const [name, lost] of [
  ["1", "{format,batons,generations}"],
  ["2", "{format,batons,history/manifests}"],
] as const)
  test(`I21: a volume of format ${name} is repaired, and keeps its format`, {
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
    assert.equal(JSON.parse(readFileSync(`${root}/.safefile/format`, "utf8")).version, Number(name));
    await using served = await site.serve();
    for (const [file, texts] of Object.entries(CONTENTS)) {
      const { file: after } = await served.client.write(file, Buffer.from("more"));
      assert.equal(after?.revision, BigInt(texts.length + 1), file);
      for (const [at, text] of texts.entries()) if (text) assert.equal(await textOf(served.client, file, at + 1), text);
    }
  });
