import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { HISTORY_NAMES } from "../../../services/volume/store/history-root.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempVolume } from "../../support/volume.js";
import { server, siteOf } from "./site.js";

const LARGE = Buffer.alloc(1_500_000, "large");

test("I19: a replica serves a tree only with its own history root", async (t) => {
  const cleanup = Cleanup.of(t);
  const { volume, historyRoot, start } = await siteOf(cleanup);
  const copyOf = async (directory: string): Promise<string> => {
    const copy = await tempVolume(cleanup);
    execFileSync("cp", ["-a", `${directory}/.`, copy]);
    return copy;
  };
  const [first, second] = await Promise.all([start(), start()]);
  await first.client.write("a", LARGE);
  await second.replica.stop();
  await first.replica.stop();
  const oldTree = await copyOf(volume);
  const oldHistory = await copyOf(historyRoot);
  const { run, replica } = await start();

  await t.test("a copy of the tree cannot share it", async () => {
    await assert.rejects(start({ volume: oldTree }), /serves another copy/);
  });

  await t.test("the history lies there, closed to others, and the report has its space", async () => {
    await run("prune");
    assert.deepEqual(
      fs.readdirSync(`${volume}/.safefile`).filter((name) => HISTORY_NAMES.has(name)),
      [],
    );
    assert.notDeepEqual(fs.readdirSync(`${historyRoot}/history/packs`), []);
    assert.equal(fs.statSync(historyRoot).mode & 0o777, 0o700);
    assert.match(await run("report"), /its disk has .* free/);
    await replica.stop();
  });

  await t.test("an empty mount point of either stays empty", async () => {
    const empty = await tempVolume(cleanup);
    await assert.rejects(start({ config: { historyRoot: empty } }), /holds no history.*mount it/i);
    await assert.rejects(start({ volume: empty }), /mount it.*safefile-server rebuild/i);
    assert.equal((await server("repair", volume, "--history", empty)).code, 78);
    assert.deepEqual(fs.readdirSync(empty), []);
  });

  await t.test("a missing or wrong setting is refused", async () => {
    await assert.rejects(start({ config: { historyRoot: undefined } }), /Set historyRoot/);
    assert.equal((await server("repair", volume)).code, 78);
    await assert.rejects(start({ config: { historyRoot: `${volume}/.safefile` } }), /overlap/);
    const other = await siteOf(cleanup);
    await (await other.start()).replica.stop();
    await assert.rejects(start({ config: { historyRoot: other.historyRoot } }), /history of another volume/);
  });

  await t.test("an older copy of either is refused, and a copy of both serves", async () => {
    await assert.rejects(start({ volume: oldTree }), /older than its history.*safefile-server rebuild/);
    await assert.rejects(start({ config: { historyRoot: oldHistory } }), /lost or out of date/);
    const copy = await start({ volume: oldTree, config: { historyRoot: oldHistory } });
    assert.deepEqual(Buffer.from((await copy.client.readRevision("a", 1)).bytes), LARGE);
    await copy.replica.stop();
  });

  await t.test("I21: a repair makes the mark and the manifest again", async () => {
    execFileSync("sh", ["-c", "rm volume history/manifests/*.copy"], { cwd: historyRoot });
    await assert.rejects(start(), /safefile-server repair/);
    assert.match((await server("repair", volume, "--history", historyRoot)).said, /is repaired/);
    execFileSync("sh", ["-c", "rm history/manifests/*"], { cwd: historyRoot });
    assert.match((await server("repair", volume, "--history", historyRoot)).said, /is repaired/);
    assert.deepEqual(Buffer.from((await (await start()).client.readRevision("a", 1)).bytes), LARGE);
  });
});
