import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { test } from "node:test";
import { Threads } from "../../services/model/async/threads.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { TreeUsage, type UsageRequest } from "../../services/past/tree-usage.js";
import { plant } from "../capture/engine/fixture.js";
import { type Core, ioError, World } from "../support/core.js";
import { READER } from "./passes.js";

async function liveIn(core: Core, more: Partial<UsageRequest> = {}): Promise<string[]> {
  const usage = new TreeUsage(core, core.history, { tree: "", depth: 2, hasFiles: false, ...more }, READER);
  const { rows } = await usage.measure();
  const lines = rows.map((row) => `${row.path}${row.isDirectory ? "/" : ""} ${row.liveFiles} ${row.liveBytes}`);
  return [...lines, `${usage.leftOut} left out`];
}

test("du counts live files by directory, says what it leaves out, and fails with the disk", async (t) => {
  const world = await World.start(t);
  plant(world.root, { "a/b/c/deep": "1", "a/b.txt": "22", "a/ä": "333", "a/.nfs0001": "4444", top: "55555" });
  symlinkSync("b.txt", `${world.root}/a/link`);
  let code = "";
  const byCalls = await world.core({
    tamper: {
      listLive: (real, path) => (code && path === "a/b" ? Promise.reject(ioError(code)) : real.listLive(path)),
    },
  });
  for (const core of [byCalls, await world.core({ isUnwrapped: true })]) {
    assert.deepEqual(await liveIn(core), ["/ 5 11", "a/ 4 6", "a/b/ 1 1", "0 left out"]);
    const file = { tree: "a/b.txt" as FilePath };
    assert.deepEqual(await liveIn(core, file), ["a/b.txt 1 2", "0 left out"]);
    const files = await liveIn(core, { tree: "a/b" as FilePath, hasFiles: true });
    assert.deepEqual(files, ["a/b/ 1 1", "a/b/c/ 1 1", "a/b/c/deep 1 1", "0 left out"]);
    await assert.rejects(liveIn(core, { tree: "none" as FilePath }), { reason: "PATH_NOT_FOUND" });
  }
  code = "EACCES";
  assert.deepEqual(await liveIn(byCalls), ["/ 4 10", "a/ 3 5", "a/b/ 0 0", "1 left out"]);
  code = "EIO";
  await assert.rejects(liveIn(byCalls), { code });
});

test("du counts the same when threads list directories ahead, however many those are", async (t) => {
  const world = await World.start(t);
  const paths = Array.from({ length: 600 }, (_, at) => [`deep/ä${at % 7}/${at % 100}/${at}`, `wide/${at}/file`]);
  plant(world.root, Object.fromEntries([...paths.flat(), "deep/.safefile/own"].map((path) => [path, "22"])));
  const core = await world.core({ isUnwrapped: true });
  const jobs = t.mock.method(Threads.prototype, "run").mock;
  assert.deepEqual(await liveIn(core, { depth: 1 }), ["/ 1200 2400", "deep/ 600 1200", "wide/ 600 1200", "0 left out"]);
  jobs.resetCalls();
  await liveIn(core, { tree: "deep" as FilePath });
  assert(jobs.callCount() < 60, `${jobs.callCount()} jobs for 600 directories`);
});
