import assert from "node:assert/strict";
import { readFile, rm, stat } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { beforeCut } from "./after-cut.js";

test("I1: a sparse file lost in a power cut comes back with its holes", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  const content = Buffer.alloc(8 * 1024 * 1024 + 5);
  content.write("data", 3 * 1024 * 1024);
  await core.write("sparse", content);
  disk.sync();
  const root = await disk.cut();
  await rm(path.join(root, "sparse"));
  const next = await found(root);
  assert.deepEqual(await next.replay.runIfNeeded(), { paths: 1, republished: 1, leftOut: 0 });
  const file = path.join(root, "sparse");
  assert(content.equals(await readFile(file)));
  const space = (await stat(file)).blocks * 512;
  assert(space < 1024 * 1024, `it takes ${space} bytes`);
});
