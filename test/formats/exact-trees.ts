/** What the volume `3-exact-trees` has beside that of format 3, below `share/`. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { Worker } from "node:worker_threads";
import { CaptureState, IncidentKind, type SafefileClient, SnapshotRole } from "@safefile/client";
import { listOf } from "../history/packs/fixture.js";
import { run } from "../restore/jobs.js";
import { until } from "../support/eventually.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";

const TIME = "@1600000000.123456789";
const TIME_NS = 1_600_000_000_123_456_789n;
const LATIN_1 = Buffer.from("/caf\xe9", "latin1");

/** Writes into a file of zeros, for a minute at most. */
const WRITING = `
const fs = require("node:fs"), { workerData: file, parentPort } = require("node:worker_threads");
const fd = fs.openSync(file, "r+");
parentPort.postMessage("begun");
for (const end = Date.now() + 60000; Date.now() < end; ) fs.writeSync(fd, String(Math.random()), 0);`;

/** Leaves a restore point, a snapshot `good`, and an alarm for the deletion of 120 files since. */
export async function fillExactTrees(client: SafefileClient, volume: string): Promise<void> {
  const sh = (script: string) => execFileSync("sh", ["-ec", script], { cwd: volume });
  sh(
    "mkdir -p share/sub share/many; cd share; echo film > a; ln a sub/b; truncate -s 15M db; seq 120 | xargs -I N touch many/N",
  );
  fs.writeFileSync(Buffer.concat([Buffer.from(`${volume}/share`), LATIN_1]), "Latin-1\n");
  giveToOrdinaryUser(`${volume}/share`);
  const writer = new Worker(WRITING, { eval: true, workerData: `${volume}/share/db` });
  await once(writer, "message");
  await client.captures.schedule("share", 7 * 86_400_000, { keep: { last: 2 }, exclude: ["gitignore://*.tmp"] });
  await until(
    async () => (await client.captures.schedules())[0]?.lastCapture?.progress?.state === CaptureState.SUCCEEDED,
  );
  sh(`touch -d ${TIME} share/a share/sub`);
  await client.snapshots.create("share", "good");
  await writer.terminate();
  sh("rm -r share/many share/db");
  await client.captures.run("share");
}

/** Restores the snapshot to `target`. */
export async function assertExactTrees(client: SafefileClient, volume: string, target: string): Promise<void> {
  const snapshots = await client.snapshots.list("share");
  assert.equal(snapshots.find(({ name }) => name === "good")?.unsteadyCount, 1n);
  for (const role of [SnapshotRole.RESTORE_POINT, SnapshotRole.GOOD_STATE])
    assert(snapshots.some((each) => each.role === role));
  assert(
    (await listOf(client.incidents())).some(
      ({ kind, alarm }) => kind === IncidentKind.ALARM && alarm?.filesDeleted === 121n,
    ),
  );
  assert.equal((await client.captures.schedules())[0]?.keep?.last, 2);
  const point = { case: "asOfSnapshot", value: "good" } as const;
  const { state, items } = await run(client, { path: "share", tree: true, point, targetPath: target, keepTimes: true });
  assert.deepEqual(
    [state, items.flatMap(({ path, unsteady }) => (unsteady ? path : []))],
    ["SUCCEEDED", [`${target}/db`]],
  );
  const [a, b, sub] = ["a", "sub/b", "sub"].map((name) => fs.statSync(`${volume}/${target}/${name}`, { bigint: true }));
  assert.deepEqual([a?.ino, a?.mtimeNs, sub?.mtimeNs], [b?.ino, TIME_NS, TIME_NS]);
  assert.equal(fs.readFileSync(Buffer.concat([Buffer.from(`${volume}/${target}`), LATIN_1]), "utf8"), "Latin-1\n");
  assert.equal(fs.readdirSync(`${volume}/${target}/many`).length, 120);
}
