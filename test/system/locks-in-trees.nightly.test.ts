/** A client's lock blocks the change of a tree only if it covers a path that changes. */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import type { SafefileClient } from "@safefile/client";
import { runHere } from "../clients/in-process.js";
import { tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { acquire, Cluster, exclusive, reasonOf, release, shared, tree, writeUnder } from "./locking.js";

const cluster = new Cluster();
after(() => cluster.cleanup.end());
await cluster.start(1, 3, { SAFEFILE_LOCK_WAIT_MS: "60000" });
const client = cluster.clients[0] as SafefileClient;
const impatient = await cluster.add({ SAFEFILE_LOCK_WAIT_MS: "1500" });
const LONG = { ttlMs: 600_000, waitMs: 60_000, ownerName: "worker 1" };
const at = (path: string) => `${cluster.volume}/${path}`;
const textOf = (path: string) => (existsSync(at(path)) ? readFileSync(at(path), "utf8") : undefined);
const waitsAt = (path: string) =>
  until(async () => (await client.locks.waitGraph()).edges.some(({ target }) => target?.path === path));

let count = 0;
/** In `a`, the file `same` has never changed, and `d/file` has gone from "good" to "bad". `b` does not exist. */
async function makeTree() {
  const top = `top${count++}`;
  await client.write(`${top}/a/same`, "same");
  const { operationId: good } = await client.write(`${top}/a/d/file`, "good");
  await client.write(`${top}/a/d/file`, "bad");
  return { top, a: `${top}/a`, b: `${top}/b`, good };
}

interface Change {
  run(by: SafefileClient, made: Awaited<ReturnType<typeof makeTree>>): Promise<unknown>;
  /** A path that changes, and its text afterwards. */
  readonly changes: readonly [path: string, text: string | undefined];
  /** Files that stay as they are. */
  readonly leaves?: readonly string[];
  /** A tree job tries again for half a minute. */
  readonly isPatient?: true;
}

const MOVE = { changes: ["b/d/file", "bad"] } as const;
const COPY = { ...MOVE, leaves: ["a/same"] };
const DELETION = { changes: ["a/d/file", undefined] } as const;
const REPAIR = { changes: ["a/d/file", "good"], leaves: ["a/same"] } as const;
const CHANGES: Record<string, Change> = {
  "a restore": { ...REPAIR, run: (by, { a, good }) => by.runRestore(a, { tree: true, asOf: { operation: good } }) },
  "a transaction with so many paths that it leases their directory": {
    ...REPAIR,
    run: (by, { a }) =>
      by.changeTree(
        ["d/file", ...Array(65).keys()].map((name) => ({ action: "write", path: `${a}/${name}`, data: "good" })),
      ),
  },
  "a copy": { ...COPY, run: (by, { a, b }) => by.changeTree([{ action: "copy", path: a, target: b }]) },
  "a move": { ...MOVE, run: (by, { a, b }) => by.move(a, b) },
  "a deletion": { ...DELETION, run: (by, { a }) => by.remove(a, { recursive: true }) },
  "a copy in batches": {
    ...COPY,
    isPatient: true,
    run: (by, { a, b }) => by.treeJobs.run({ action: "copy", path: a, target: b }),
  },
  "a deletion in batches": {
    ...DELETION,
    isPatient: true,
    run: (by, { a }) => by.treeJobs.run({ action: "remove", path: a }),
  },
};

for (const [name, { run, changes, leaves = [], isPatient }] of Object.entries(CHANGES)) {
  test(`${name} passes a leader, its standby, and locks on what it leaves as it is`, async () => {
    const made = await makeTree();
    const { top, a, b } = made;
    const others = [tree(`${a}/d/none`), shared(`${b}/none`), ...leaves.map((path) => exclusive(`${top}/${path}`))];
    const leader = await acquire(impatient, [exclusive(`${a}/leader`), ...others], LONG);
    const standby = acquire(impatient, [exclusive(`${a}/leader`)], LONG);
    await waitsAt(`${a}/leader`);
    await run(client, made);
    assert.equal(textOf(`${top}/${changes[0]}`), changes[1]);
    await waitsAt(`${a}/leader`);
    assert.ok(await release(client, leader));
    await release(client, await standby);
  });

  test(`${name} waits for a lock on a path that it changes, names it, and lets others write meanwhile`, async () => {
    const made = await makeTree();
    const path = `${made.top}/${changes[0]}`;
    const before = textOf(path);
    const lock = await acquire(client, [shared(path)], LONG);
    const says = new RegExp(`worker 1.*lock on ${path}.*safefile break-lock ${lock.lockId}`);
    if (!isPatient) await assert.rejects(run(impatient, made), says);
    const running = reasonOf(run(client, made));
    await waitsAt(path);
    await impatient.write(`${made.a}/beside`, "new");
    assert.equal(textOf(path), before);
    await release(client, lock);
    assert.deepEqual([await running, textOf(path)], ["OK", changes[1]]);
  });
}

// The timeout is below the minute for which a job repeats a step after a transient error.
test("commands wait once for a lock, and advise only what they offer", { timeout: 55_000 }, async () => {
  const { a, good } = await makeTree();
  const { operationId } = await client.write(`${a}/d/file`, "worse");
  const local = await tempDir(cluster.cleanup);
  writeFileSync(`${local}/file`, "new");
  await acquire(client, [exclusive(`${a}/d/file`)], LONG);
  for (const [line, expected] of Object.entries({
    [`undo ${a} --operation ${operationId}`]: 1,
    [`restore ${a} --as-of-operation ${good} --allow-writers`]: 1,
    [`restore ${a} --as-of-operation ${good}`]: 1,
    [`sync ${local} ${a}/d`]: 4,
  })) {
    const { code, stdout, stderr } = await runHere(line.split(" "), { SAFEFILE_ADDRESS: cluster.replicas[1]!.address });
    assert.equal(code, expected, line + stderr);
    assert.match(stdout + stderr, /break-lock/);
    assert.doesNotMatch(stdout + stderr, /lock_wait|stay restored/);
  }
});

test("an undo removes a directory in which a leader has its name", async () => {
  const { operationId } = await client.makeDirectory("undone");
  await acquire(client, [exclusive("undone/leader")], LONG);
  await client.runUndo("undone", { operationId });
  assert.ok(!existsSync(at("undone")));
});

test("a restore that has waited for a locked tree also takes back what the holder wrote meanwhile", async () => {
  const made = await makeTree();
  const lock = await acquire(client, [tree(made.top)], LONG);
  const running = CHANGES["a restore"]!.run(client, made);
  await waitsAt(`${made.a}/d/file`);
  await writeUnder(client, `${made.a}/same`, "late", lock.lockId, LONG.waitMs);
  await release(client, lock);
  await running;
  assert.deepEqual([textOf(`${made.a}/same`), textOf(`${made.a}/d/file`)], ["same", "good"]);
});

test("a precondition of a large transaction waits for a lock", async () => {
  const lock = await acquire(client, [exclusive("checked")], LONG);
  const steps = [
    { action: "check", path: "checked", ifRevision: 1 },
    { action: "write", path: "written", data: "x" },
  ] as const;
  const running = client.changeTree(steps);
  await waitsAt("checked");
  await writeUnder(client, "checked", "x", lock.lockId, LONG.waitMs);
  await release(client, lock);
  await running;
  assert.equal(textOf("written"), "x");
});

test("short locks that always overlap do not starve the deletion of their tree", async () => {
  const paths = [0, 1, 2, 3].map((name) => `busy/${name}`);
  mkdirSync(at("busy"));
  for (const path of paths) writeFileSync(at(path), "x");
  await acquire(client, [exclusive("busy/leader")], LONG);
  let isOver = false;
  let turns = 0;
  // Each path has two lockers, so one waits whenever the other releases.
  const lockers = [...paths, ...paths].map(async (path) => {
    for (; !isOver; turns++) {
      const lock = await acquire(impatient, [exclusive(path)], LONG);
      const seen = textOf(path);
      await impatient.locks.waitGraph();
      assert.equal(textOf(path), seen);
      await release(impatient, lock);
    }
  });
  await until(() => turns > 8);
  const reason = await reasonOf(client.remove("busy", { recursive: true }));
  isOver = true;
  await Promise.all(lockers);
  assert.equal(reason, "OK");
});
