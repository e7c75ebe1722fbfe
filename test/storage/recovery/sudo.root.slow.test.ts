/** Root runs the commands for a bad day on the volume of an ordinary user. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { REPLICA_MAIN } from "../../../services/node-arguments.js";
import { tempDir } from "../../support/cli.js";
import { asUser, giveToOrdinaryUser, IS_ROOT, ORDINARY_USER } from "../../support/ordinary-user.js";
import { startReplica } from "../../support/replica.js";
import { connect } from "../../support/world.js";
import { beforeCut } from "./after-cut.js";

const foreignIn = (directory: string): string =>
  execFileSync("find", [directory, "!", "-uid", String(ORDINARY_USER.uid)], { encoding: "utf8" });

test("recover, repair and rebuild leave nothing of root, and a replica names the chown for what others leave", {
  skip: !IS_ROOT && "needs root",
}, async (t) => {
  const { world, core, disk } = await beforeCut(t);
  const { cleanup, redis } = world;
  await core.write("new/file", "acknowledged");
  const volume = await disk.cut();
  rmSync(`${volume}/new`, { recursive: true, force: true });
  const mirror = await tempDir(cleanup);
  const rebuilt = await tempDir(cleanup);
  giveToOrdinaryUser(volume, mirror, rebuilt);
  const run = (root: string, words: string[], user: string[] = []) => {
    const [program, ...rest] = [...user, process.execPath, REPLICA_MAIN, ...words];
    const env = {
      PATH: process.env.PATH,
      SAFEFILE_VOLUME_ROOT: root,
      SAFEFILE_REDIS_URLS: redis.url,
      SAFEFILE_LISTEN: "127.0.0.1:0",
    };
    const { stdout, stderr } = spawnSync(program!, rest, { env, cwd: "/", encoding: "utf8", timeout: 120_000 });
    return stdout + stderr;
  };

  assert.match(run(volume, ["recover"]), /is recovered/);
  assert.equal(readFileSync(`${volume}/new/file`, "utf8"), "acknowledged");
  // Root has written that revision, and the file has its owner again.
  assert.equal(foreignIn(volume), `${volume}/new/file\n`);
  rmSync(`${volume}/.safefile/format`);
  assert.match(run(volume, ["repair"]), /is repaired/);
  assert.equal(foreignIn(`${volume}/.safefile`), "");

  execFileSync("sh", ["-ec", "chown -R 0 incarnations; chmod 700 incarnations"], { cwd: `${volume}/.safefile` });
  const refusal = run(volume, [], asUser());
  assert.doesNotMatch(refusal, /damaged/);
  const [, command] = /\.safefile\/incarnations belongs to user 0.*`(chown .*?)`/.exec(refusal) ?? assert.fail(refusal);
  execFileSync("sh", ["-ec", command!]);
  const from = pathToFileURL(mirror).href;
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], config: { mirrorUrl: from } });
  const { client } = connect(cleanup, replica);
  await client.write("new/next", "goes on");
  await client.waitForMirror();

  assert.match(run(rebuilt, ["rebuild", JSON.stringify({ from })]), /is rebuilt/);
  assert.equal(foreignIn(rebuilt), `${rebuilt}/new/file\n`);
});
