import assert from "node:assert/strict";
import { open, readdir, writeFile } from "node:fs/promises";
import { test } from "node:test";
import type { FileCalls } from "../../services/volume/calls.js";
import { Caches } from "../../services/volume/network/caches.js";
import { pool } from "../../services/volume/pool.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

const NFS = 0x6969;

/** Calls whose first rename fails just before its source appears. */
function missingOnce(): FileCalls {
  let isFirst = true;
  return {
    ...pool,
    async rename(from, to) {
      if (!isFirst) return await pool.rename(from, to);
      isFirst = false;
      await pool.rename(from, to).finally(() => writeFile(from, "new"));
    },
  };
}

test("I3: on NFS a rename that misses a name of the store is repeated, and one that misses a live file is not", async (t) => {
  const cleanup = Cleanup.of(t);
  const live = await tempDir(cleanup);
  await using control = await open(await tempDir(cleanup));
  const store = `/proc/self/fd/${control.fd}`;
  const calls = () => new Caches(NFS, false).pastMissing(missingOnce(), control.fd);

  await calls().rename(`${store}/staged`, `${live}/published`);
  await assert.rejects(calls().rename(`${live}/outside`, `${store}/removed`), { code: "ENOENT" });
  assert.deepEqual((await readdir(live)).sort(), ["outside", "published"]);
});
