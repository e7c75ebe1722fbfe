/** What a job says that it replaces, waits for, and has not done. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { LockService, type RestoreItem } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const command = (line: string) => safefile(line.split(" "), { address: replica.address });
const progressOf = async (id: string) => (await client.getRestore(id)).progress!;

async function ruined(tree: string) {
  for (const name of ["a", "b", "c"]) await client.write(`${tree}/${name}`, "good");
  await client.snapshots.create(tree, tree);
  await client.remove(`${tree}/a`);
  for (const name of ["b", "c"]) await client.write(`${tree}/${name}`, "bad");
}

async function hold(file: string) {
  const { acquireLock, releaseLock } = LockService.method;
  const { lock } = await client.call(acquireLock, { targets: [{ path: file }], ttl: { seconds: 300n } });
  return () => client.call(releaseLock, { lockId: lock?.lockId });
}

async function planOf(line: string) {
  const run = await command(`${line} --dry-run`);
  return { ...run, id: /apply-plan (\w+)/.exec(run.stderr)![1]! };
}

test("a dry run says what it replaces, and its plan is applied once", async () => {
  await ruined("once");
  const { id, stdout } = await planOf("restore once --snapshot once");
  assert.match(stdout, /^would restore once\/a to revision 1$/m);
  assert.match(stdout, /^would replace once\/b with revision 1$/m);
  assert.equal((await progressOf(id)).filesReplaced, 2n);
  const apply = () => command(`apply-plan ${id} --request-id first`);
  assert.equal((await apply()).code, 0);
  const { appliedRestoreId } = await client.getRestore(id);
  assert.match((await command(`jobs list ${id}`)).stdout, new RegExp(`applied by job ${appliedRestoreId}`));
  await assert.rejects(client.startPlan(id), { reason: "RECOVERY_RESTORE", message: /was applied already/ });
  assert.equal((await apply()).code, 0, "a retry gets the first job");
});

test("a job names the lock that it waits for, and its plan outlasts an early cancellation", async () => {
  await ruined("waits");
  const { id } = await planOf("restore waits --snapshot waits");
  const release = await hold("waits/c");
  const { restoreId } = await client.startPlan(id);
  await until(async () => (await progressOf(restoreId)).waitingForLock);
  assert.match((await command(`jobs list ${restoreId}`)).stdout, /waiting for a lock on waits\/c/);
  await assert.rejects(client.startPlan(id), { message: /is being applied/ });
  assert.match((await command(`jobs cancel ${restoreId}`)).stdout, /was cancelled\. No file was restored\.\n$/);
  await release();
  assert.equal((await command(`apply-plan ${id}`)).code, 0);
});

test("a cancelled job counts what it has not restored, and prints the command for the rest", async () => {
  await ruined("half");
  const { id } = await planOf("restore half --snapshot half --allow-writers --keep-times");
  const release = await hold("half/c");
  const { restoreId } = await client.startPlan(id);
  await until(async () => (await progressOf(restoreId)).filesRestored === 2n);
  const { stdout } = await command(`jobs cancel ${restoreId}`);
  assert.match(stdout, /1 not reached[\s\S]*1 of \d paths was not restored/);
  await release();
  assert.match(stdout, new RegExp(`jobs finish ${restoreId}\` does the rest`));
  assert.equal((await command(`jobs finish ${restoreId} --dry-run`)).code, 0);
  assert.equal((await command(`jobs finish ${restoreId}`)).code, 0);
  assert.equal(await readFile(path.join(volume, "half/c"), "utf8"), "good");
  const { finishable, finishingRestoreId } = await client.getRestore(restoreId);
  assert.deepEqual([finishable, (await client.getRestore(finishingRestoreId)).request?.keepTimes], [false, true]);
  await assert.rejects(client.finishRestore(restoreId), { reason: "RECOVERY_RESTORE", message: /was taken up/ });
  await assert.rejects(client.finishRestore(finishingRestoreId), { message: /has left nothing/ });
});

test("the command for the rest of a program's restore selects no more than its globs did", async () => {
  await client.write("part/deep/b", "good");
  await ruined("part");
  await client.write("part/deep/b", "work");
  const release = await hold("part/c");
  const options = { tree: true, asOf: { snapshot: "part" }, include: ["b", "c"], allowWriters: true };
  const { restoreId } = await client.startRestore("part", options);
  await until(async () => (await progressOf(restoreId)).filesRestored === 1n);
  const { stdout } = await command(`jobs cancel ${restoreId}`);
  await release();
  const [, rest] = /`safefile (jobs finish .*)` does the rest/.exec(stdout) ?? assert.fail(stdout);
  assert.equal((await command(rest!)).code, 0);
  const texts = await Promise.all(["c", "deep/b"].map((name) => readFile(path.join(volume, "part", name), "utf8")));
  assert.deepEqual(texts, ["good", "work"]);
});

test("a plan that deletes extra files names those that came after it, and no list says that it has succeeded", async () => {
  await ruined("extra");
  const { id } = await planOf("restore extra --snapshot extra --delete-extra");
  await client.write("extra/in/own", "new");
  await writeFile(path.join(volume, "extra/other"), "new");
  const { code, stdout } = await command(`apply-plan ${id}`);
  assert.deepEqual(
    [code, stdout.match(/^left alone [^\s:]+/gm)],
    [7, ["left alone extra/in/own", "left alone extra/other"]],
  );
  const { appliedRestoreId } = await client.getRestore(id);
  assert.match((await command("jobs")).stdout, new RegExp(`^${appliedRestoreId} .* incomplete .*jobs finish`, "m"));
  assert.equal((await command(`jobs finish ${appliedRestoreId}`)).code, 0);
  await assert.rejects(readFile(path.join(volume, "extra/other")), { code: "ENOENT" });
});

test("an undo that takes back only the newest changes of a file has one item for it, and is incomplete", async () => {
  const labels = { by: "worker" };
  await client.write("turns/a", "first", { labels });
  await client.write("turns/a", "person");
  await client.write("turns/a", "second", { labels });
  const items: RestoreItem[] = [];
  const undone = client.runUndo("turns", { labels }, { onItem: (item) => void items.push(item) });
  await assert.rejects(undone, { reason: "JOB_INCOMPLETE", message: /^1 file was taken back only in part/ });
  assert.deepEqual(
    items.map(({ path, partial }) => [path, partial]),
    [["turns/a", true]],
  );
  assert.equal(await readFile(path.join(volume, "turns/a"), "utf8"), "person");
});
