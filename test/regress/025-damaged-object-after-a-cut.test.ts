import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readdir, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { ContentCorruptError } from "../../services/storage/objects/store.js";
import { beforeCut } from "../storage/recovery/after-cut.js";

/** Too large for the journal, but small enough to be read in one piece. */
const SIZE_BYTES = 100_000;

test("I9: a replay does not publish a damaged object", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  await core.write("large", Buffer.alloc(SIZE_BYTES, "a"));
  disk.sync();
  const root = await disk.cut();
  await rm(path.join(root, "large"));
  const objects = path.join(root, ".safefile/objects");
  const object = (await readdir(objects, { recursive: true })).find((name) => name.includes("/"));
  assert(object);
  await writeFile(path.join(objects, object), Buffer.alloc(SIZE_BYTES, "b"));
  const next = await found(root);
  assert.equal((await next.replay.runIfNeeded())?.republished, 0);
  assert(next.logged.some((error) => (error as Error).cause instanceof ContentCorruptError));
  assert(!existsSync(path.join(root, "large")));
});
