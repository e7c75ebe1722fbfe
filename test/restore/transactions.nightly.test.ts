import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { AdminService, OverwritePolicy, RestoreAction, RevisionKind, type SafefileClient } from "@safefile/client";
import { eachOf } from "../../services/model/async/each.js";
import { Cluster } from "../crash/cluster.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { assertTree, now, planOf, run, start, treeOf, undoOf, watch } from "./jobs.js";

/** With a long `lockWaitMs`, no transaction gives up on a busy machine. */
const SETTINGS = { leaseMs: 4_000, volumeLeaseMs: 0, restoreGroupMin: 8, lockWaitMs: 400_000 };

/** A tree whose files held their own names at `point`, and hold "new" now. */
async function spoiledTree(t: TestContext, files: number, settings = {}) {
  const cluster = await Cluster.start(Cleanup.of(t), 1, { ...SETTINGS, ...settings });
  const client = cluster.clients[0] as SafefileClient;
  const names = Array.from({ length: files }, (_, number) => `top/${Math.floor(number / 25)}/${10_000 + number}`);
  const writeAll = async (textOf: (name: string) => string, mode: number): Promise<void> => {
    const writes = names.map((name) => ({ path: name, data: Buffer.from(textOf(name)), mode }));
    for await (const { error } of client.writeMany(writes)) assert.ifError(error);
  };
  await writeAll((name) => `first of ${name}.`, 0o640);
  const request = { path: "top", tree: true, point: await now() };
  await writeAll(() => "new", 0o600);
  const at = (name: string) => path.join(cluster.volume, name);
  const isBack = (name: string) => existsSync(at(name)) && readFileSync(at(name), "utf8") === `first of ${name}.`;
  return { cluster, client, names, request, at, isBack };
}

const operationsOf = async (client: SafefileClient, names: readonly string[]): Promise<number> =>
  new Set(await Promise.all(names.map(async (name) => (await client.stat(name)).etag))).size;

test("files go back by one transaction, each with its own revision, and so does the undo", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 64);
  const [edited, lost] = names as [string, string];
  writeFileSync(at(edited), "edited");
  rmSync(at(lost));
  await client.setAttributes(names[2] as string, { setXattrs: { kind: Buffer.from("new") } });
  const before = await treeOf(at("top"));
  const { id, state, items } = await run(client, request);
  assert.equal(state, "SUCCEEDED");
  assert.deepEqual(names.filter(isBack), names);
  assert.deepEqual(new Set(names.map((name) => statSync(at(name)).mode & 0o777)), new Set([0o640]));
  assert.equal(await operationsOf(client, names), 1);
  const revisions = new Map(items.map(({ path, revision }) => [path, revision]));
  assert.deepEqual(
    names.map((name) => revisions.get(name)),
    [4n, 4n, 4n, ...Array(61).fill(3n)],
  );
  assert.equal(Buffer.from((await client.readRevision(edited, 3)).bytes).toString(), "edited");
  const undone = await run(client, undoOf(id));
  assert.deepEqual([undone.state, await operationsOf(client, names.slice(2))], ["SUCCEEDED", 1]);
  await assertTree(at("top"), before);
  for (const [name, undoTo] of [
    [edited, "3"],
    [names[9] as string, "2"],
  ] as const)
    assert.deepEqual((await client.readRevision(name, 0)).revision.labels, { undo: undone.id, "undo-to": undoTo });
  assert.deepEqual((await run(client, undoOf(id))).lines, []);
});

test("a lost tree goes back by one transaction, also where it must replace nothing, and the undo removes it", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 100);
  rmSync(at("top"), { recursive: true });
  const { id, state } = await run(client, { ...request, overwritePolicy: OverwritePolicy.NEVER });
  assert.deepEqual([state, names.filter(isBack)], ["SUCCEEDED", names]);
  assert.equal(await operationsOf(client, names), 1);
  assert.equal((await run(client, undoOf(id))).state, "SUCCEEDED");
  assert.ok(!existsSync(at("top")));
});

test("a file that is in the way or has changed since the plan costs no other file of its transaction", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 64);
  const plan = await run(client, { ...request, dryRun: true });
  const changed = [names[3], names[21]] as [string, string];
  writeFileSync(at(changed[0]), "later");
  rmSync(at(changed[1]));
  mkdirSync(at(changed[1]));
  const { items } = await run(client, planOf(plan.id));
  assert.deepEqual(
    items.flatMap(({ action, path }) => (action === RestoreAction.RESTORED ? [] : path)).sort(),
    changed,
  );
  assert.deepEqual(
    names.filter((name) => !isBack(name.replace(changed[1], "none"))),
    changed,
  );
  assert.equal(await operationsOf(client, names.slice(22)), 1);
});

test("a watcher and the audit trail get each path of a bulk transaction", async (t) => {
  const { client, names, request, at } = await spoiledTree(t, 1_100, { watchBufferMax: 10, audit: "on" });
  rmSync(at("top"), { recursive: true });
  const events = client.watch("top", { recursive: true });
  await events.next();
  await run(client, request);
  assert.equal(await operationsOf(client, names), 1);
  const heard: string[] = [];
  for await (const { event } of events) {
    assert.notEqual(event.case, "gap");
    if (event.case === "change" && event.value.revision?.kind === RevisionKind.RESTORE)
      heard.push(event.value.revision.path);
    if (heard.length === names.length) break;
  }
  assert.deepEqual(heard.sort(), names.toSorted());
  for (const name of [names[0], names[1_099]] as string[])
    await until(async () => {
      const { events } = await client.call(AdminService.method.listAuditEvents, { path: name });
      return events.some(({ method, paths }) => method.endsWith("StartRestore") && paths.includes(name));
    });
});

test("a bulk transaction that is refused for one file goes on by its parts", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 1_100);
  const plan = await run(client, { ...request, dryRun: true });
  writeFileSync(at(names[3] as string), "later");
  const { lines } = await run(client, planOf(plan.id));
  assert.deepEqual(lines, names.map((name, number) => `${number === 3 ? "LEFT" : "RESTORED"} ${name}`).sort());
  assert.deepEqual(
    [names.filter(isBack), await operationsOf(client, names.toSpliced(3, 1))],
    [names.toSpliced(3, 1), 2],
  );
});

test("files beside writers go back one by one, and an undo leases no path but its own", async (t) => {
  const { client, names, request, at, isBack } = await spoiledTree(t, 80);
  const { id } = await run(client, { ...request, allowWriters: true });
  assert.deepEqual([names.filter(isBack), await operationsOf(client, names)], [names, 80]);
  await client.locks.acquire("top/0/beside", { ttlMs: 60_000 });
  assert.equal((await run(client, undoOf(id))).state, "SUCCEEDED");
  assert.deepEqual([readFileSync(at(names[0] as string), "utf8"), await operationsOf(client, names)], ["new", 1]);
});

test("a restore does not wait for a frozen replica to pass a barrier", async (t) => {
  const { cluster, client, names, request, isBack } = await spoiledTree(t, 20, {
    lockWaitMs: 8_000,
    incarnationDeadMs: 600_000,
  });
  const frozen = await cluster.add(1);
  await frozen.client.write("elsewhere", Buffer.from("makes it a member"));
  frozen.replica.signal("SIGSTOP");
  const { state } = await run(client, request);
  await frozen.replica.kill();
  assert.deepEqual([state, names.filter(isBack), await operationsOf(client, names)], ["SUCCEEDED", names, 20]);
});

test("I9: a damaged record costs no other file of its transaction", async (t) => {
  const { cluster, names, request, at, isBack } = await spoiledTree(t, 20);
  await cluster.running[0]?.replica.stop();
  const [journal = ""] = readdirSync(at(".safefile/journal"));
  const segment = at(`.safefile/journal/${journal}/${readdirSync(at(`.safefile/journal/${journal}`))[0]}`);
  const bytes = readFileSync(segment);
  bytes.write("F", bytes.indexOf(`first of ${names[7]}.`));
  writeFileSync(segment, bytes);
  const { lines } = await run((await cluster.add(0)).client, request);
  assert.deepEqual(lines, names.map((name, number) => `${number === 7 ? "FAILED" : "RESTORED"} ${name}`).sort());
  assert.deepEqual(names.filter(isBack), names.toSpliced(7, 1));
});

test("I5, I16: through kills among its transactions, a job restores each file once and reports it once", async (t) => {
  const { cluster, names, request, at, isBack, ...first } = await spoiledTree(t, 1_100);
  let { client } = first;
  const lost = names.slice(0, 320).filter((_, number) => number % 8 === 0);
  for (const name of lost) rmSync(at(name));
  const id = await start(client, request);
  for (const name of [names[0], names[1_050]] as string[]) {
    // Without a pause, so that the kill comes before the log has this file.
    const isReached = name === names[0] ? () => names.some(isBack) : () => isBack(name);
    for (const untilMs = performance.now() + 60_000; !isReached(); ) assert.ok(performance.now() < untilMs);
    await cluster.running[0]?.replica.kill();
    ({ client } = await cluster.add(0));
    // A job fails when two runners in a row die without getting further.
    await until(async () => Number((await client.getRestore(id)).progress?.filesDone) > 0);
  }
  const { state, lines } = await watch(client, id);
  assert.ifError((await client.getRestore(id)).error);
  assert.deepEqual([state, lines], ["SUCCEEDED", names.map((name) => `RESTORED ${name}`).sort()]);
  assert.deepEqual(names.filter(isBack), names);
  await eachOf(names, 16, async (name) =>
    assert.equal((await client.stat(name)).revision, lost.includes(name) ? 4n : 3n, name),
  );
  assert.ok((await client.getRestore(id)).takeovers > 0);
});
