/** Real obstacles at three trees, as an operator of two replicas with a mirror meets them after a restart. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { rebuild } from "../../services/mirror/rebuild/rebuild.js";
import { RebuildReport } from "../../services/mirror/rebuild/report.js";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { outputOf, safefile, tempDir } from "../support/cli.js";
import { ioError, startCore, type Tamper, toRemove, toWrite } from "../support/core.js";
import { eventually } from "../support/eventually.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";
import { submit, writing } from "../trees/scenario.js";

const OBSTACLES = 'chattr +i frozen; chown 4321 foreign; mv "it\'s" before; echo other >"it\'s"';

/** Commits a change in each tree and publishes none, as if the obstacles had come right after the checks. */
async function commitAll(volume: string, redisUrl: string): Promise<void> {
  const tamper: Tamper = {
    rename: (real, from, to) =>
      /\/new$/.test(Reflect.get(to, "path")) ? Promise.reject(ioError("EIO")) : real.rename(from, to),
  };
  const core = await startCore(volume, redisUrl, { tamper });
  await core.replay.runIfNeeded();
  for (const path of ["frozen/keep", "foreign/keep", "it's/keep", "old/file", "notes/a"]) await core.write(path, path);
  await core.changeAll([toWrite("frozen/new", "moved"), toRemove("old/file")]);
  await core.changeAll([toWrite("it's/new", "new"), toWrite("notes/b", "new")]);
  await assert.rejects(submit(core, { intents: [], large: writing({ "foreign/new": "new" }) }, ""));
  await core.announced();
  await core.checkpointer.stop("final");
  assert.ok(await core.survivor.closeOwn());
  await core.close();
}

test("changes that cannot be published stop only themselves, and the commands of `health` end them", {
  skip: whyNoDisk("ext4"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "ext4").live;
  const redis = await startRedis({ cleanup });
  const mirror = await tempDir(cleanup);
  const spare = await tempDir(cleanup);
  const shell = (command: string) => execFileSync("sh", ["-ec", command], { cwd: volume });
  await commitAll(volume, redis.url);
  giveToOrdinaryUser(volume, mirror);
  shell(OBSTACLES);
  const config = { mirrorUrl: pathToFileURL(mirror).href, heartbeatMs: 200 };
  const start = () => startReplica({ cleanup, volume, redis: [redis.url], config });
  const one = await start();
  const two = await start();
  const run = (replica: Replica, code: number, ...words: string[]) => outputOf(code, words, replica);
  const commands = await eventually(async () => {
    const health = await run(two, 0, "health");
    const found = [...health.matchAll(/To end that, run `(.*?)`/g)].map(([, command]) => command!);
    assert.equal(found.length, 3, health);
    return found;
  });

  for (const text of ["a password", "goes on"]) await connect(cleanup, one).client.write("notes/c", text);
  await run(one, 0, "snapshot", "create", "notes", "notes");
  await run(two, 0, "purge", "notes/c", "--revision", "1", "--yes");
  await run(two, 0, "prune");
  writeFileSync(`${spare}/new`, "synced");
  await run(one, 0, "sync", spare, "site");
  assert.match((await safefile(["sync", spare, "foreign"], two)).stderr, /"foreign\/new".*EACCES.*chown/);
  await run(two, 0, "capture", "site");
  assert.match(await run(two, 7, "snapshot", "create", "frozen", "frozen"), /frozen\/new.*EPERM.*chattr -ia/);
  await assert.rejects(connect(cleanup, two).client.write("foreign/new", "too early"), /"foreign\/new".*EACCES.*chown/);
  await run(one, 0, "mirror", "wait");
  const directory = `${spare}/rebuilt`;
  await rebuild({ directory, volumeKind: "auto", keys: [] }, { from: config.mirrorUrl }, new RebuildReport(() => {}));

  // The incident of a replica that has gone ends with it, and the other one publishes.
  await one.stop();
  shell("echo outside >old/file");
  for (const command of commands) shell(command);
  await eventually(async () => assert.match(await run(two, 0, "health"), /is serving\n$/));
  await eventually(async () => assert.match(await run(two, 0, "incidents"), /Another program wrote "old\/file"/));
  assert.equal(shell("cat .safefile/found/*").toString(), "outside\n");
  await eventually(async () => assert.equal(await run(two, 0, "incidents", "--unresolved"), ""));
  for (const path of ["frozen/new", "foreign/new", "it's/new"])
    assert.deepEqual(readFileSync(`${volume}/${path}`), readFileSync(`${directory}/${path}`));
  for (const root of [volume, directory]) assert.ok(!existsSync(`${root}/old/file`));
  assert.equal(readFileSync(`${volume}/it's.aside`, "utf8"), "other\n");
  await run(two, 0, "capture");
});
