import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { IncidentKind } from "@safefile/client";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { REPLICA_MAIN } from "../../services/node-arguments.js";
import { listOf } from "../history/packs/fixture.js";
import { flip, stored } from "../integrity/verify/store.js";
import { jsonLines, outputOf } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";
import { Fixture } from "./fixture.js";

async function served(t: TestContext) {
  const scene = await Fixture.start(t);
  const { cleanup, root: volume, redis } = scene.world;
  const config = { mirrorUrl: scene.url, mirrorMs: 10_000, heartbeatMs: 200, audit: "on" };
  const start = async () => {
    const replica = await startReplica({ cleanup, volume, redis: [redis.url], config });
    const run = (code: number, ...words: string[]) => outputOf(code, words, { address: replica.address });
    return { replica, run, ...connect(cleanup, replica) };
  };
  return { scene, volume, start };
}

test("an operator waits for the mirror, verifies it, and has a purge leave it", async (t) => {
  const { scene, start } = await served(t);
  const { client, run } = await start();
  for (const content of ["a password", "fixed"]) await client.write("app.env", Buffer.from(content));
  const startMs = Date.now();
  const { completeTime } = await client.waitForMirror();
  assert(Number(completeTime?.seconds) >= Math.floor(startMs / 1000));
  assert.equal((await client.getMirror()).url, scene.url);
  assert.match(await run(0, "mirror", "status"), /^lag +\d+ s, of 10 s at most$/m);

  // A round of the shipper may notice the new time of the file, and send it again before the operator looks.
  await eventually(async () => {
    flip(scene.files("packs/*[0-9]")[0]!, 90);
    assert.match(
      await run(1, "mirror", "verify", "--dry-run"),
      /^corrupt {2}packs\/.* is damaged: the block at byte 64/,
    );
    const events = await listOf(client.verifyMirror());
    assert(events.some(({ event }) => event.case === "finding" && event.value.repaired));
  });

  const purged = await run(0, "purge", "app.env", "--revision", "1", "--yes");
  const leaveMs = Date.parse(/keep purged revisions until (\S+)\. .*mirror prune/.exec(purged)?.[1] ?? "");
  assert.equal(Math.floor((leaveMs - startMs) / 86_400_000), 7);
  assert((await client.pruneMirror()).statesRemoved > 0n);
  assert.equal(scene.files("manifests/*").length, 1);
  assert.equal(jsonLines(await run(0, "--json", "audit", "--method", "PruneMirror")).length, 2);
  assert.notDeepEqual(scene.files("audit/*/*"), []);
});

test("a mirror that is away or emptied is an incident, and the commands say why", async (t) => {
  const { scene, start } = await served(t);
  const { client, run } = await start();
  await run(0, "mirror", "wait");
  assert.match(await run(2, "mirror", "prune"), /Nothing was removed; give --yes/);
  renameSync(scene.directory, `${scene.directory}.away`);
  await client.write("a", Buffer.from("1"));
  await assert.rejects(client.waitForMirror(), { reason: "MIRROR_UNAVAILABLE", message: /directory does not exist/ });
  const open = async () =>
    (await client.call(RecoveryService.method.listIncidents, {})).incidents.filter(
      ({ kind, resolveTime }) => kind === IncidentKind.MIRROR && !resolveTime,
    );
  await eventually(async () => assert.match((await open())[0]?.message ?? "", /does not exist.* Changes go on/));
  assert.match(await run(1, "mirror", "status"), /^problem .* does not exist[^$]*lags by more than mirrorMs/m);
  renameSync(`${scene.directory}.away`, scene.directory);
  await eventually(async () => assert.deepEqual(await open(), []));
  assert.match(await run(0, "mirror", "prune", "--yes"), /^removed 1 earlier state/);

  rmSync(scene.directory, { recursive: true });
  mkdirSync(scene.directory);
  await run(0, "mirror", "wait");
  await eventually(async () => assert.match(await run(0, "incidents"), /has lost all its states/));
});

test("a repair fetches packs from the mirror, also when all of history/ is gone", async (t) => {
  const { scene, volume, start } = await served(t);
  const { client, replica } = await start();
  for (const content of ["1", "2"]) {
    await client.write("a", Buffer.from(content));
    await client.pin("a", 1);
    await client.waitForMirror();
  }
  await replica.stop();
  const repair = (...flags: string[]) =>
    new Promise<string>((resolve) => {
      const env = { SAFEFILE_VOLUME_ROOT: volume, SAFEFILE_MIRROR_URL: scene.url };
      execFile(process.execPath, [REPLICA_MAIN, "repair", ...flags], { env }, (error, stdout, stderr) =>
        resolve(`${error?.code ?? 0} ${stdout}${stderr}`),
      );
    });
  const [first, second] = stored(volume, "history/packs/*[0-9]") as [string, string];
  const sound = flip(first, 82);
  rmSync(second);
  renameSync(scene.directory, `${scene.directory}.away`);
  assert.match(await repair(), /^78 .* lost files that the mirror may have.* unset mirrorUrl/s);
  renameSync(`${scene.directory}.away`, scene.directory);
  assert.match(await repair("--dry-run"), /^1 would fetch history\/packs\//);
  assert.notDeepEqual(readFileSync(first), sound);
  assert.match(await repair(), /^0 (fetch history\/packs\/\S+ from the mirror\n){2}.* Nothing is lost/);
  assert.deepEqual(readFileSync(first), sound);

  rmSync(`${volume}/.safefile/history`, { recursive: true });
  const report = await repair();
  assert.doesNotMatch(report, /lost: revision/);
  const again = await start();
  assert.equal(await again.run(0, "cat", "a", "--revision", "1"), "1", report);
  assert((await again.client.getRevision("a", 1)).pinned);
  await again.client.write("a", Buffer.from("3"));
  await again.client.waitForMirror();
});

test("the status of a mirror names what a schedule leaves out of the history", async (t) => {
  const { volume, start } = await served(t);
  const { run } = await start();
  mkdirSync(`${volume}/share/tmp`, { recursive: true });
  await run(0, "capture", "share", "--exclude", "tmp", "--every", "1h");
  await run(0, "capture");
  // A slow comparison says that it was not whole.
  await eventually(async () =>
    assert.match(await run(0, "mirror", "status"), /^live files .*, except what a schedule excludes: .*tmp/m),
  );
  assert.match(await run(0, "mirror", "wait"), /^live files: .*a schedule excludes/m);
  writeFileSync(`${volume}/share/new`, "not captured");
  await eventually(async () =>
    assert.match(await run(0, "mirror", "status"), /share\/new.* also lacks what a schedule excludes: .*tmp/),
  );
  // The comparison ends at the thousandth file, before it has learnt the globs.
  for (let at = 0; at < 1_000; at++) writeFileSync(`${volume}/share/${at}`, "");
  assert.match(await run(0, "mirror", "status"), /^live files .*any files that a schedule excludes/m);
});
