/** A call that waits for a lock does not hold up the writers of what it only reads. */

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, test } from "node:test";
import { FileOpsService, LockService, TreeJobAction, TreeService } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { ask } from "../support/raw.js";
import { startWorld } from "../support/world.js";
import { acquire, exclusive, reasonOf, release } from "./locking.js";

const cleanup = Cleanup.of({ after });
const { client, raw, volume } = await startWorld(cleanup, { SAFEFILE_LOCK_WAIT_MS: "60000" });
const options = { lockWait: { seconds: 60n } };
const waits = () => until(async () => (await client.call(LockService.method.getWaitGraph, {})).edges.length > 0);

/** Each reads `source/file` and `source/other`, and writes `target/file`. */
const CALLS: Record<string, (source: string, target: string) => Promise<unknown>> = {
  "a large transaction": async (path, targetPath) => {
    const operations = [{ path, action: { case: "copy" as const, value: { targetPath } } }];
    const { code, message } = await raw.send(
      ask(
        TreeService.method.changeTree,
        { part: { case: "header", value: { operationCount: 1n, options } } },
        { part: { case: "operations", value: { operations } } },
        { part: { case: "commit", value: {} } },
      ),
    );
    assert.equal(code, "OK", message);
  },
  "a tree job": async (path, targetPath) => {
    await client.call(TreeService.method.startTreeJob, { action: TreeJobAction.COPY, path, targetPath });
    await until(() => readFile(`${volume}/${targetPath}/file`).then(Boolean, () => false));
  },
  "a transaction": (source, target) =>
    client.call(FileOpsService.method.executeTransaction, {
      options,
      operations: [
        { path: `${source}/other`, precondition: { ifRevision: 1n } },
        { path: `${source}/file`, precondition: { ifRevision: 2n } },
        { path: `${target}/file`, action: { case: "write", value: { data: Buffer.from("new") } } },
      ],
    }),
};

let count = 0;
// A lock on the source holds up a precondition, but no copy.
for (const [name, call] of Object.entries(CALLS))
  for (const locked of name === "a transaction" ? ["target/file", "source/other"] : ["target/file"])
    test(`${name} that waits for a lock on ${locked} lets others write the source, and then reads what they wrote`, async () => {
      const top = `top${count++}`;
      for (const file of ["file", "other"]) await client.write(`${top}/source/${file}`, Buffer.from("old"));
      const lock = await acquire(client, [exclusive(`${top}/${locked}`)]);
      const calling = call(`${top}/source`, `${top}/target`);
      calling.catch(() => undefined);
      await waits();
      await client.write(`${top}/source/file`, Buffer.from("new"), { lockWaitMs: 10_000 });
      await release(client, lock);
      await calling;
      assert.equal(await readFile(`${volume}/${top}/target/file`, "utf8"), "new");
    });

test("a deadlock through a path that is only checked is found", async () => {
  const a = await acquire(client, [exclusive("cycle/a")], { session: "checking", priority: 1 });
  const b = await acquire(client, [exclusive("cycle/b")], { session: "locking" });
  const change = client.call(FileOpsService.method.executeTransaction, {
    options: { ...options, lockId: a.lockId },
    operations: [
      { path: "cycle/a", action: { case: "write", value: {} } },
      { path: "cycle/b", precondition: { ifRevision: 0n } },
    ],
  });
  const wait = acquire(client, [exclusive("cycle/a")], { session: "locking", waitMs: 60_000 });
  assert.equal(await reasonOf(wait), "LOCK_DEADLOCK");
  await release(client, b);
  await change;
  await release(client, a);
});
