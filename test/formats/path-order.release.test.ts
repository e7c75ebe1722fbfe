import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { orderOf } from "../../services/history/packs/envelope.js";
import { BY_PATH } from "../../services/history/packs/key-order.js";
import { packsIn, plant } from "../capture/engine/fixture.js";
import { releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

/** Enough for a merged pack that is rewritten for its order alone. */
const FILES = 16_100;

test("path-order waits for version 0.4.0 to leave, whose replicas, repair and rebuild then refuse it", {
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.4.0");
  if (!main) return t.skip("this needs the git history");
  const volume = await tempVolume(cleanup);
  const mirror = await tempVolume(cleanup);
  const empty = await tempVolume(cleanup);
  plant(volume, Object.fromEntries(Array.from({ length: FILES }, (_, at) => [`d/${at}`, String(at)])));
  fs.mkdirSync(`${volume}/e`);
  for (const each of [volume, mirror]) giveToOrdinaryUser(each);
  const mirrorUrl = pathToFileURL(mirror).href;
  const redis = [(await startRedis({ cleanup })).url];
  const site = { cleanup, volume, redis, config: { mirrorUrl, heartbeatMs: 200 } };
  const old = await startReplica({ ...site, main });
  const fresh = await startReplica(site);
  const { client } = connect(cleanup, fresh);
  const hasFeature = (root: string) => fs.readFileSync(`${root}/.safefile/format`, "utf8").includes("path-order");
  await client.captures.run("d");
  await connect(cleanup, old).client.applyRetention();
  assert(!hasFeature(volume));

  await old.stop();
  let count = 0;
  await until(async () => {
    plant(volume, { [`e/${count++}`]: "new" });
    await client.captures.run("e");
    return hasFeature(volume);
  });
  await client.applyRetention();
  await client.waitForMirror({ deadlineMs: 120_000 });
  await fresh.stop();

  await assert.rejects(startReplica({ ...site, main }), /path-order.*start a newer version/);
  const run = (program: string, root: string, ...words: string[]) =>
    spawnSync(process.execPath, [path.join(import.meta.dirname, "../..", program), ...words], {
      encoding: "utf8",
      env: { SAFEFILE_VOLUME_ROOT: root },
    });
  const rebuild = ["rebuild", JSON.stringify({ from: mirrorUrl })];
  for (const { status, stdout, stderr } of [run(main, volume, "repair"), run(main, empty, ...rebuild)]) {
    assert.match(stdout + stderr, /a newer version/);
    assert.notEqual(status, 0);
  }

  const { status, stderr } = run("services/main.js", empty, ...rebuild);
  assert.equal(status, 0, stderr);
  assert(hasFeature(empty));
  for (let at = 0; at < FILES; at++) assert.equal(fs.readFileSync(`${empty}/d/${at}`, "utf8"), String(at));
  for (const name of packsIn(empty).filter((each) => !each.endsWith(".heads")))
    assert.equal(orderOf(fs.readFileSync(`${empty}/.safefile/history/packs/${name}`)), BY_PATH, name);
});
