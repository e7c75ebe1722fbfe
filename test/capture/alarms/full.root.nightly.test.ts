import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { statfsSync } from "node:fs";
import { test } from "node:test";
import { CaptureState } from "@safefile/client";
import { collect } from "../../clients/fake-server.js";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { Cleanup } from "../../support/cleanup.js";
import { worldOn } from "../../support/world.js";
import { plant } from "../engine/fixture.js";

const FILES = 120;

test("an alarm opens on a full disk, and its damage leaves the space for the cure", {
  skip: whyNoDisk("ext4"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4");
  const volume = disk.live;
  const { client } = await worldOn(cleanup, volume);
  const { bavail, bsize } = statfsSync(volume);
  const sizeBytes = Math.floor((0.25 * bavail * bsize) / FILES);
  const overwrite = () =>
    plant(`${volume}/tree`, Object.fromEntries(Array.from({ length: FILES }, (_, at) => [at, randomBytes(sizeBytes)])));
  const alarms = async () => (await collect(client.incidents())).filter(({ alarm }) => alarm);
  const capture = async () =>
    (await client.captures.start("tree").then(({ captureId }) => collect(client.captures.watch(captureId)))).at(-1)!;
  await client.write("tree/own", "first");
  overwrite();
  await capture();
  // The snapshot has to pack this change.
  await client.write("tree/own", Buffer.from("own"));
  overwrite();
  disk.fill("blocks");
  for (let round = 0; round < 2; round++) await capture().catch((error) => assert.equal(error.reason, "VOLUME_FULL"));
  assert.deepEqual(
    (await alarms()).map(({ alarm }) => alarm?.filesRewritten),
    [BigInt(FILES)],
  );

  disk.empty();
  plant(volume, { "tree/work": "new" });
  const { progress, problems } = await capture();
  assert.deepEqual([progress?.entriesFailed, progress?.entriesNew], [BigInt(FILES), 1n]);
  assert.match(problems[0]!.reason, /space that the cure of an open alarm needs/);
  for (let round = 0; round < 2; round++) await capture();

  await client.closeIncident((await alarms())[0]!.incidentId);
  assert.equal((await capture()).progress?.state, CaptureState.SUCCEEDED);
  assert.equal((await alarms()).length, 1);
});
