/** Each call that destroys a file meets a flipped bit in that file's stored head, and must keep the old bytes (I4). */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { IncidentKind } from "@safefile/client";
import { runHere } from "../clients/in-process.js";
import { flip, stored } from "../integrity/verify/store.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startReplica } from "../support/replica.js";
import { connect, startWorld } from "../support/world.js";

const BLAME = /external|another program/;

test("I4: no change destroys the last sound copy of a file", async (t) => {
  const { client, volume, replica, cleanup } = await startWorld(Cleanup.of(t));
  const command = async (...args: string[]): Promise<void> => {
    const { code, stderr } = await runHere(args, { SAFEFILE_ADDRESS: replica.address });
    assert.equal(code, 0, stderr);
  };
  const local = await tempDir(cleanup);
  writeFileSync(`${local}/file`, "new");
  const archive = `${await tempDir(cleanup)}/early.tar`;
  const other = (path: string) => client.write(`${path}.other`, "new").then(() => `${path}.other`);
  const operations = new Map<string, string>();
  const overwrite = true;
  /** Each gets the path `TREE/file`, and its tree. */
  const changes: Record<string, (path: string, tree: string) => Promise<unknown>> = {
    write: (path) => client.write(path, "new"),
    "queued writes": (path) => Promise.all(Array.from({ length: 8 }, () => client.write(path, "new"))),
    upload: (path) => client.upload(path, randomBytes(100_000)),
    patch: (path) => client.patch(path, [{ offset: 0, length: 8, data: "new" }]),
    delete: (path) => client.remove(path),
    "move onto": async (path) => client.move(await other(path), path, { overwrite }),
    "copy onto": async (path) => client.copy(await other(path), path, { overwrite }),
    rollback: (path) => client.rollback(path, 1),
    transaction: (path) => client.transaction((steps) => steps.write(path, "new").write(`${path}.other`, "new")),
    "delete of a directory": (_, tree) => client.remove(tree, { recursive: true }),
    "delete in a large transaction": (path) => client.changeTree([{ action: "remove", path }]),
    "move in a large transaction": async (target) =>
      client.changeTree([{ action: "move", path: await other(target), target, overwrite }]),
    "tree job": (_, tree) => command("rm", "-r", tree, "--in-batches"),
    sync: (_, tree) => command("sync", local, tree),
    restore: (_, tree) => command("restore", tree, "--snapshot", "early"),
    undo: (path) => command("undo", "--operation", operations.get(path)!),
    import: (_, tree) => command("import", archive, tree, "--strip-components", "1"),
  };
  const cases = Object.entries(changes).map(([title, change], at) => ({
    title,
    change,
    tree: `t${at}`,
    path: `t${at}/file`,
    bytes: randomBytes(70_000),
  }));
  for (const { path } of cases) await client.write(path, "early");
  await client.snapshots.create("", "early");
  await command("export", "t0", "-o", archive);
  for (const { path, bytes } of cases) operations.set(path, (await client.write(path, bytes)).operationId);
  await client.snapshots.create("", "late");
  for (const { bytes } of cases) {
    const part = bytes.subarray(0, 24);
    const pack = stored(volume, "history/packs/*").find((each) => readFileSync(each).includes(part))!;
    flip(pack, readFileSync(pack).indexOf(part));
  }

  for (const { title, change, tree, path, bytes } of cases)
    await t.test(title, async () => {
      await change(path, tree);
      assert(!existsSync(`${volume}/${path}`) || !bytes.equals(readFileSync(`${volume}/${path}`)), "it has changed");
      // The replica's own repair may have come first.
      const kept = await client.readRevision(path, 2).catch(() => client.readRevision(path, 3));
      assert(bytes.equals(kept.bytes));
      assert.doesNotMatch((await runHere(["log", path], { SAFEFILE_ADDRESS: replica.address })).stdout, BLAME);
    });
  const incidents = () => Array.fromAsync(client.incidents());
  await until(async () => (await incidents()).some(({ message }) => /revision 2 of t0\/file is damaged/.test(message)));
  assert.deepEqual(
    (await incidents()).filter(({ kind }) => kind === IncidentKind.EXTERNAL_CHANGE),
    [],
  );
  await command("verify");
  for (const { path, bytes } of cases) assert(bytes.equals((await client.readRevision(path, 2)).bytes), path);
});

test("I18: a pack that is lost under a running replica misleads no restore, and blocks no sync", async (t) => {
  const { client, volume, replica, cleanup } = await startWorld(Cleanup.of(t));
  const command = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: replica.address });
  const [local, bytes] = [await tempDir(cleanup), randomBytes(200_000)];
  await client.write("d/restored", "early");
  await client.snapshots.create("", "early");
  for (const name of ["restored", "synced"]) writeFileSync(`${local}/${name}`, bytes);
  await command("put", "-r", local, "d");
  await client.snapshots.create("d", "late");
  await client.readRevision("d/restored", 2);
  truncateSync(stored(volume, "history/packs/*").find((each) => readFileSync(each).includes(bytes.subarray(0, 24)))!);

  assert.equal((await command("verify")).code, 1);
  const open = () => Array.fromAsync(client.incidents({ unresolvedOnly: true }));
  await until(async () => (await open()).some(({ message }) => /lists all findings/.test(message)), 30_000);

  // Caches may still know that the lost revision came after the snapshot.
  const { code, stderr } = await command("restore", "d/restored", "--snapshot", "early");
  if (code === 0) assert.equal(readFileSync(`${volume}/d/restored`).length, "early".length);
  else assert.match(stderr, /Revision 2 of d\/restored is lost/);

  writeFileSync(`${local}/synced`, "new");
  const synced = await command("sync", local, "d");
  assert.equal(synced.code, 0, synced.stderr);
  assert(bytes.equals((await client.readRevision("d/synced", 2)).bytes));
});

test("I18: after the loss of a pack, the log blames another program only for a file that one has changed", async (t) => {
  const { client, volume, redis, replica, cleanup } = await startWorld(Cleanup.of(t));
  for (const path of ["written", "d/captured"]) await client.write(path, randomBytes(70_000));
  await client.snapshots.create("", "packed");
  await replica.stop();
  for (const pack of stored(volume, "history/packs/*[0-9]")) rmSync(pack);
  const next = await startReplica({ cleanup, volume, redis: [redis.url] });
  const { client: again } = connect(cleanup, next);
  const log = async (path: string) => (await runHere(["log", path], { SAFEFILE_ADDRESS: next.address })).stdout;
  await again.write("written", "new");
  await again.captures.run("d/captured");
  for (const path of ["written", "d/captured", "d"]) {
    assert.doesNotMatch(await log(path), BLAME, path);
    assert.match(await log(path), /stored.again/, path);
  }
  writeFileSync(`${volume}/d/captured`, "from outside");
  await again.captures.run("d/captured");
  for (const path of ["d/captured", "d"]) assert.match(await log(path), /external.* by another program/);
});
