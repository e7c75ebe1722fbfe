import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { plant } from "../capture/engine/fixture.js";
import { releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

test("exact-trees waits for version 0.3.0 to leave, whose replicas, repair and rebuild then refuse it", {
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.3.0");
  if (!main) return t.skip("this needs the git history");
  const volume = await tempVolume(cleanup);
  const mirror = await tempVolume(cleanup);
  const empty = await tempVolume(cleanup);
  plant(volume, { "d/a": "1" });
  fs.linkSync(`${volume}/d/a`, `${volume}/d/b`);
  for (const each of [volume, mirror]) giveToOrdinaryUser(each);
  const mirrorUrl = pathToFileURL(mirror).href;
  const site = {
    cleanup,
    volume,
    redis: [(await startRedis({ cleanup })).url],
    config: { mirrorUrl, heartbeatMs: 200 },
  };
  const old = await startReplica({ ...site, main });
  const fresh = await startReplica(site);
  const { client } = connect(cleanup, fresh);
  const isLimited = async () => (await client.captures.run("d")).progress?.limitedByOlderReplica;
  assert.equal(await isLimited(), true);
  assert.equal((await connect(cleanup, old).client.getRevision("d/b", 1)).sizeBytes, 1n);

  await old.stop();
  await until(async () => !(await isLimited()));
  assert.equal((await client.getRevision("d/b", 2)).minor, true);
  await client.waitForMirror({ deadlineMs: 120_000 });
  await fresh.stop();

  await assert.rejects(startReplica({ ...site, main }), /exact-trees.*start a newer version/);
  const program = path.join(import.meta.dirname, "../..", main);
  for (const [root, ...words] of [
    [volume, "repair"],
    [empty, "rebuild", JSON.stringify({ from: mirrorUrl })],
  ]) {
    const options = { encoding: "utf8", env: { SAFEFILE_VOLUME_ROOT: root } } as const;
    const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...words], options);
    t.diagnostic(`${words[0]} ends with ${status}: ${stdout}${stderr}`);
    assert.match(stdout + stderr, /a newer version/);
    assert.notEqual(status, 0);
  }
  assert.deepEqual(fs.readdirSync(empty), []);
});
