import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { olderVolume } from "./older-volume.js";

const ROUNDS = 20;

test("version 0.5.0 shares a network volume, which gets lean-commits when it has left", {
  timeout: 300_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.5.0");
  if (!main) return t.skip("this needs the git history");
  const volume = await tempVolume(cleanup);
  const redis = [(await startRedis({ cleanup })).url];
  const site = {
    cleanup,
    volume,
    redis,
    config: { volumeKind: "network" as const, heartbeatMs: 200, compactMs: 1_000 },
  };
  // The replica that has run longest compacts, and that must be the new one.
  const early = await startReplica({ ...site, main });
  const { client } = connect(cleanup, await startReplica(site));
  const old = await startReplica({ ...site, main });
  await early.stop();
  const clients = [client, connect(cleanup, old).client];
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(clients.map((each) => each.append(`new/${round}`, Buffer.from("x"))));
    const [one = client, other = client] = round % 2 ? clients : clients.toReversed();
    await one.move(`new/${round}`, "moved");
    assert.equal(fs.readFileSync(`${volume}/moved`, "utf8"), "xx");
    await other.remove("moved");
  }
  const isLean = () => fs.readdirSync(`${volume}/.safefile/births`).some((name) => name.length === 1);
  assert(!isLean());
  const appended = await safefile(["append", "--in-place", "new/0", "-"], { address: old.address, stdin: "x" });
  assert.match(appended.stderr, /needs a replica of 0\.6\.0/);

  await old.stop();
  let count = 0;
  await until(() => client.write(`later/${count++}`, Buffer.from("x")).then(isLean));
  assert.equal((await client.write("moved", Buffer.from("x"))).file?.revision, BigInt(2 * ROUNDS + 1));
  await assert.rejects(startReplica({ ...site, main }), /lean-commits.*start a newer version/);
});

test("a rebuild as of before the first append in place leads back to 0.5.0", { timeout: 300_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.5.0");
  if (!main) return t.skip("this needs the git history");
  const [volume, rebuilt] = [await olderVolume(await tempVolume(cleanup)), await tempVolume(cleanup)];
  const mirrorUrl = pathToFileURL(await tempVolume(cleanup)).href;
  const redis = [(await startRedis({ cleanup })).url];
  const replica = await startReplica({ cleanup, volume, redis, config: { mirrorUrl } });
  const { client } = connect(cleanup, replica);
  await client.write("log", "one");
  await client.waitForMirror({ deadlineMs: 120_000 });
  const asOf = new Date().toISOString();
  assert((await client.append("log", "two", { inPlace: true })).result.inPlace);
  await replica.stop();
  assert.match(replica.logs(), /lean-commits.*the volume has a new feature/);

  const words = [`${import.meta.dirname}/../../services/main.js`, "rebuild", JSON.stringify({ from: mirrorUrl, asOf })];
  const run = spawnSync(process.execPath, words, { encoding: "utf8", env: { SAFEFILE_VOLUME_ROOT: rebuilt } });
  assert.equal(run.status, 0, run.stderr);
  const old = connect(cleanup, await startReplica({ cleanup, volume: rebuilt, redis, main })).client;
  assert.equal((await old.append("log", "three")).result.file?.revision, 2n);
  assert.equal(fs.readFileSync(`${rebuilt}/log`, "utf8"), "onethree");
});
