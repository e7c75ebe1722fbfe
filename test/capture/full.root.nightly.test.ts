import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { IncidentKind } from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { outputOf, safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { worldOn } from "../support/world.js";

const FILE_BYTES = 256 * 1024;

test("a capture warns of too little room, and stops while writers still have some", {
  skip: whyNoDisk("ext4"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "ext4").live;
  const { replica, client } = await worldOn(cleanup, volume, { config: { heartbeatMs: 200 } });
  const run = (...args: string[]) => safefile(args, { address: replica.address });
  const { bavail, bsize } = statfsSync(volume);
  const files = Math.floor((0.6 * bavail * bsize) / FILE_BYTES);
  const fileAt = (number: number) => path.join(volume, `tree/${String(number).padStart(4, "0")}`);
  mkdirSync(path.join(volume, "tree"));
  for (let number = 0; number < files; number++) writeFileSync(fileAt(number), randomBytes(FILE_BYTES));

  const { code, stdout, stderr } = await run("capture");
  assert.equal(code, 1, stdout + stderr);
  assert.match(stdout, /so it may stop early, before the volume is full\ncaptured part of the volume: [1-9]\d* new/);
  assert.match(stderr, /The capture could not go on.*too little free space for writers/s);
  await client.write("still", randomBytes(FILE_BYTES));
  assert.equal((await client.stat("tree/0000")).revision, 1n);

  await client.captures.schedule("", 1_000);
  const incident = async () => (await collect(client.incidents())).find(({ kind }) => kind === IncidentKind.CAPTURE);
  await until(async () => /failed with VOLUME_FULL/.test((await incident())?.message ?? ""));
  for (let number = 0; number < files / 2; number++) rmSync(fileAt(number));
  await until(async () => (await incident())?.resolveTime !== undefined);
  assert.equal((await run("status", "--check")).code, 0);
});

test("large and sparse files need only their data, and a capture that fails tells its counts and its alarm", {
  skip: whyNoDisk("ext4"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4", { mkfs: ["-N", "1500"] });
  const redis = await startRedis({ cleanup });
  const { address } = await startReplica({ cleanup, volume: disk.live, redis: [redis.url] });
  const capture = (expected: number) => outputOf(expected, ["capture", "tree"], { address });
  const tree = path.join(disk.live, "tree");
  const writeSmall = (): void => {
    for (let number = 0; number < 120; number++) writeFileSync(`${tree}/${number}`, randomBytes(1024));
  };
  mkdirSync(tree);
  writeSmall();
  const { bavail, bsize } = statfsSync(tree);
  writeFileSync(`${tree}/large`, randomBytes(Math.floor(0.6 * bavail) * bsize));
  assert.match(await capture(1), /captured part of tree: 12\d new/);
  truncateSync(`${tree}/large`, FILE_BYTES);
  truncateSync(`${tree}/large`, 400 * FILE_BYTES);
  writeFileSync(`${disk.live}/ballast`, randomBytes(40 * FILE_BYTES));
  await capture(0);
  writeSmall();
  await capture(0);
  disk.fill("inodes");
  assert.match(await capture(1), /ALARM: .*rewritten 120/);
});
