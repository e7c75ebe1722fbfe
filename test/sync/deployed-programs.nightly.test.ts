/** Programs that know nothing of releases work at a deployed path, and no call there looks complete when it is not. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { deploy, RecoveryService, type SafefileError, sync } from "@safefile/client";
import { runHere } from "../clients/in-process.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { startWorld } from "../support/world.js";
import { plant } from "./site.js";

const cleanup = Cleanup.of({ after });
const dir = await tempDir(cleanup);
const { client, volume, replica } = await startWorld(cleanup);
const command = (line: string) => runHere(line.split(" "), { SAFEFILE_ADDRESS: replica.address });
const served = (path: string): string => readFileSync(`${volume}/${path}`, "utf8");
let locals = 0;
const local = (text: string): string => plant(`${dir}/${locals++}`, { "in/a": text });
const release = (path: string, text: string) => deploy(client, local(text), path);

test("a watch yields the link's change at each deploy, and nothing else", async () => {
  async function onStarted() {
    await release("watched", "1");
    await client.write("watched.releases/1/b", "x");
    await release("watched", "2");
  }
  const targets: string[] = [];
  for await (const { revision } of client.changes("watched", { onStarted, signal: AbortSignal.timeout(60_000) }))
    if (targets.push(Buffer.from(revision.linkTarget).toString()) === 2) break;
  assert.deepEqual(targets, ["watched.releases/1", "watched.releases/2"]);
});

test("a policy at or below a deployed path keeps more in its releases, and never less", async () => {
  await release("aged", "1");
  for (const text of "234") await client.write("aged.releases/1/in/a", text);
  const removed = async () => (await client.applyRetention({ path: "aged.releases" })).revisionsRemoved;
  const policies = await client.setRetention([{ path: "aged", keepLast: 2 }]);
  assert.equal(await removed(), 0n);
  assert.match(policies.at(-1)!.warning, /give a policy to aged\.releases/);
  const both = await client.setRetention([
    { path: "aged.releases", keepLast: 2 },
    { path: "aged/in", keepAll: true },
  ]);
  assert.deepEqual(
    both.filter(({ warning }) => warning),
    [],
  );
  assert.equal(await removed(), 0n);
  await client.setRetention([], { removePaths: ["aged/in"] });
  assert.equal(await removed(), 2n);
});

test("a schedule captures each served release, counts its restore points across them, and raises alarms", async () => {
  const path = "timed/in";
  const options = { exclude: ["cache"], keep: { last: 1 } };
  const points = async () => (await client.snapshots.list("timed")).filter(({ name }) => name.startsWith("auto"));
  for (const number of "12") {
    await release("timed", number);
    plant(`${volume}/timed.releases/${number}/in`, { upload: number, cache: "" });
    // A schedule that is set again captures at once.
    assert.equal((await client.captures.schedule(path, 3_600_000, options)).path, path);
    await eventually(async () =>
      assert.deepEqual(
        (await points()).map((each) => each.path),
        [`timed.releases/${number}/in`],
      ),
    );
  }
  assert.equal((await client.stat("timed.releases/2/in/cache")).revision, 0n);
  assert.match((await command(`--json status ${path}`)).stdout, /"safe":true.*"intervalMs":3600000/);
  rmSync(`${volume}/${path}`, { recursive: true });
  await client.captures.schedule(path, 3_600_000, options);
  await eventually(async () => assert((await all(client.incidents())).some(({ alarm }) => alarm)));
  assert(await client.captures.unschedule(path));
  await client.runRestore(path, { tree: true, asOf: { snapshot: (await points())[0]!.name } });
  assert.equal(served(`${path}/upload`), "2");
});

test("programs get no revision number of another path, and the command prints the release", async () => {
  await release("read", "1");
  const past = await client.history.stat("read/in/a", new Date());
  for (const file of [await client.stat("read/in/a"), past, ...(await all(client.list("read/in")))])
    assert.deepEqual([file.path, file.revision, file.releasePath], ["read/in/a", 0n, "read.releases/1/in/a"]);
  for (const line of ["stat read/in/a", "ls read/in", `get read/in/a ${dir}/got`])
    assert.match((await command(`--json ${line}`)).stdout, /"read\.releases\/1\/in\/a".*"revision": ?1/s, line);
});

test("a repeated snapshot or capture finds its first result after a deploy", async () => {
  const both = async () => [
    (await client.snapshots.create("again", "again", { requestId: "snapshot" })).snapshot.snapshotId,
    (await client.captures.run("again", { requestId: "capture" })).captureId,
  ];
  await release("again", "1");
  const first = await both();
  await release("again", "2");
  assert.deepEqual(await both(), first);
});

test("a restore brings back a deleted link with its release", async () => {
  await release("lost", "1");
  await client.snapshots.create("lost", "lost");
  writeFileSync(`${volume}/lost/in/a`, "ruined");
  rmSync(`${volume}/lost`);
  await client.runRestore("lost", { asOf: { snapshot: "lost" } });
  assert.equal(served("lost/in/a"), "1");
});

test("a restore that overwrites nothing does not switch", async () => {
  await release("kept", "1");
  await client.snapshots.create("kept", "kept");
  await release("kept", "2");
  const { stderr } = await command("restore kept --snapshot kept --overwrite never");
  assert.equal(served("kept/in/a"), "2");
  assert.match(stderr, /release 1 is not served/);
});

test("the restore of a snapshot that has only the link of a deployed path is incomplete", async () => {
  await release("bare", "1");
  // Without a live link and a capture, the snapshot is as version 0.4.0 made it.
  rmSync(`${volume}/bare`);
  symlinkSync("elsewhere", `${volume}/bare`);
  await client.snapshots.create("bare", "bare", { skipCapture: true });
  await release("bare", "2");
  const restoring = client.runRestore("bare", { asOf: { snapshot: "bare" } });
  await assert.rejects(restoring, (error: SafefileError) => error.metadata.cause === "link_only");
  assert.equal(readlinkSync(`${volume}/bare`), "bare.releases/1");
  assert.equal((await command("restore bare --snapshot bare")).code, 7);
});

test("a plan can be applied under fencing locks", async () => {
  await client.write("planned/a", "then");
  await client.snapshots.create("planned", "planned");
  await client.write("planned/a", "later");
  const { restoreId } = await client.runRestore("planned", { asOf: { snapshot: "planned" }, tree: true, dryRun: true });
  const { lockId } = await client.locks.acquire([{ path: "outer" }]);
  const point = { case: "planId", value: restoreId } as const;
  const started = await client.call(RecoveryService.method.startRestore, { point, fencingLockIds: [lockId] });
  const { code, stderr } = await command(`jobs watch ${started.restoreId}`);
  assert.equal(code, 0, stderr);
  assert.equal(served("planned/a"), "then");
});

test("the command advises its own flag for a busy lock", async () => {
  await client.locks.acquire([{ path: "busy" }]);
  assert.match((await command("lock busy --wait 0")).stderr, /a longer --wait/);
});

test("the results of a sync and a deploy name what was skipped", async () => {
  const from = local("1");
  execFileSync("mkfifo", [`${from}/pipe`]);
  for (const send of [sync, deploy]) assert.equal((await send(client, from, send.name)).notices[0]?.kind, "skipped");
});
