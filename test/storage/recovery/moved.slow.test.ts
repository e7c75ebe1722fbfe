/** The order in which a replay redoes paths that depend on each other. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { toRemove, toWrite } from "../../support/core.js";
import { beforeCut } from "./after-cut.js";

test("I2: a moved file is always at one of its two names while a replay recovers it", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  const moves = Array.from({ length: 8 }, (_, at) => [`old-${at}`, `new/${at}`] as const);
  for (const [old] of moves) await core.write(old, old);
  disk.sync();
  for (const [old, name] of moves) await core.changeAll([toWrite(name, old), toRemove(old)]);
  const root = await disk.cut();
  const missing = new Set<string>();
  let renames = 0;
  const next = await found(root, {
    tamper: {
      rename: async (real, source, target) => {
        await real.rename(source, target);
        renames += 1;
        for (const names of moves)
          if (!names.some((name) => existsSync(path.join(root, name)))) missing.add(names.join(" to "));
      },
    },
  });
  assert.deepEqual(await next.replay.runIfNeeded(), { paths: 16, republished: 16, leftOut: 0 });
  assert(renames >= 16);
  assert.deepEqual([...missing], []);
  assert.deepEqual((await readdir(root)).sort(), [".safefile", "new"]);
  for (const [old, name] of moves) assert.equal(await readFile(path.join(root, name), "utf8"), old);
});

test("I1: a replay removes what is in the way of a file or directory before it recovers that", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  await core.write("file", "a file");
  await core.write("tree/deep/f", "deep");
  disk.sync();
  await core.remove("file");
  await core.write("file/in/f", "in a directory");
  await core.changeAll([
    toRemove("tree/deep/f"),
    toRemove("tree/deep", "REMOVE_DIRECTORY"),
    toRemove("tree", "REMOVE_DIRECTORY"),
  ]);
  await core.write("tree", "a file now");
  const root = await disk.cut();
  const next = await found(root);
  await next.replay.runIfNeeded();
  assert.equal(await readFile(path.join(root, "file/in/f"), "utf8"), "in a directory");
  assert.equal(await readFile(path.join(root, "tree"), "utf8"), "a file now");
});
