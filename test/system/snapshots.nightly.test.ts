/** `snapshot` and `--snapshot` as users meet them. test/history/snapshots has the races and retention. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { RestoreState, SnapshotService } from "@safefile/client";
import { runHere } from "../clients/in-process.js";
import { ended } from "../restore/tar/archives.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { Guarded } from "./guarded.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup, { SAFEFILE_AUDIT: "on" });
const run = (...args: string[]) => runHere(args, { SAFEFILE_ADDRESS: replica.address });
const shell = (script: string): string => execFileSync("sh", ["-ec", script], { cwd: volume, encoding: "utf8" });
/** Types, modes, targets and contents. */
const stateOf = (tree: string): string =>
  shell(`cd ${tree}; find . -printf '%p %y %m %l\\n' | sort; find . -type f | sort | xargs -r sha256sum`);

async function plant(files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(path.dirname(path.join(volume, name)), { recursive: true });
    await writeFile(path.join(volume, name), text);
  }
}

async function succeeds(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  assert.equal(code, 0, `${stdout}${stderr}`);
  return stdout;
}

test("a tree of other programs comes back exactly from a snapshot, in place and as a copy", async () => {
  await plant({ "site/a": "a", "site/d/b": "b", "site/d/e/c": "c" });
  shell("mkdir site/empty; chmod 750 site/d; ln -s d/b site/link");
  await client.write("site/own", Buffer.from("own"));
  const before = stateOf("site");
  const made = await succeeds("snapshot", "create", "site", "good", "--expires", "30d");
  assert.match(made, /^made the snapshot good of site, until 2\S+: 9 seen, 8 captured/);
  shell("rm -r site/d/e site/empty; echo x > site/a; chmod 700 site/d; ln -sf a site/link; mkdir -p site/new/deep");
  await plant({ "site/new/deep/x": "x", "site/d/extra": "x" });
  await client.write("site/own", Buffer.from("later"));
  await client.write("site/own-extra", Buffer.from("later"));
  await succeeds("restore", "site", "--tree", "--snapshot", "good", "--to", "copy");
  assert.equal(stateOf("copy"), before);
  await succeeds("restore", "site", "--tree", "--snapshot", "good", "--delete-extra");
  assert.equal(stateOf("site"), before);
  assert.match(await succeeds("snapshot", "list", "site/d"), /^good {2}\S+ {2}site {2}\(expires /);
  assert.equal(await succeeds("snapshot", "list", "copy"), "");
  assert.match(await succeeds("--json", "audit"), /CreateSnapshot.*"snapshot good"/);
});

test("a restore deletes nothing that the snapshot excludes, or may not have seen", async () => {
  await plant({ "part/kept": "1", "part/cache/old": "1" });
  await succeeds("snapshot", "create", "part", "excluding", "--exclude", "**/cache");
  await plant({ "part/unseen": "1" });
  await succeeds("snapshot", "create", "part", "blind", "--no-capture");
  await client.write("part/later", Buffer.from("1"));
  const blind = await run("restore", "part", "--tree", "--snapshot", "blind", "--delete-extra");
  assert.match(blind.stdout + blind.stderr, /part\/unseen/);
  assert.equal(shell("find part -type f | sort"), "part/cache/old\npart/kept\npart/unseen\n");
  shell("mkdir -p part/new/cache");
  await run("restore", "part", "--tree", "--snapshot", "excluding", "--delete-extra");
  assert.equal(shell("find part | sort | xargs"), "part part/cache part/cache/old part/kept part/new part/new/cache\n");
  await assert.rejects(client.exportTree("part/cache", { asOf: { snapshot: "excluding" } }), /excludes part\/cache/);
});

test("a file of another program does not block the export of a snapshot without a capture", async () => {
  await client.write("bare/own", Buffer.from("own"));
  await succeeds("snapshot", "create", "bare", "bare", "--no-capture");
  await plant({ "bare/added": "1" });
  const { code, stderr } = await run("export", "bare", "--snapshot", "bare", "-o", path.join(volume, "bare.tar"));
  assert.deepEqual([code, shell("tar xOf bare.tar; rm bare.tar")], [7, "own"]);
  assert.match(stderr, /bare\/added was written by another program/);
});

test("under a client's lock a snapshot is whole; one that lacks files says so, and so do its uses", async () => {
  for (const name of ["locked/changed", "locked/gone"]) await client.write(name, Buffer.from("own"));
  await client.remove("locked/gone");
  await client.captures.run("locked");
  await using lock = await client.locks.hold([{ path: "locked", subtree: true }]);
  await plant({ "locked/changed": "outside", "locked/gone": "outside" });
  shell("chmod 0 locked/changed locked/gone");
  const partly = await run("--json", "snapshot", "create", "locked", "partly");
  const [made] = jsonLines(partly.stdout);
  assert.deepEqual([partly.code, made?.uncapturedPaths, made?.leftOutCount], [7, ["locked/changed", "locked/gone"], 2]);
  shell("chmod 644 locked/changed locked/gone");
  await succeeds("snapshot", "create", "locked", "whole");
  await lock.release();
  const asOf = { snapshot: "partly" };
  await assert.rejects(client.exportTree("locked", { asOf }), /locked\/changed could not be captured/);
  await client.write("locked/gone", Buffer.from("own"));
  const restored = await run("restore", "locked", "--tree", "--snapshot", "partly", "--delete-extra");
  assert.equal(restored.code, 7);
  assert.match(restored.stdout + restored.stderr, /locked\/changed.*could not be captured/);
  assert.equal(shell("cat locked/changed locked/gone"), "ownown");
  await rm(path.join(volume, "locked"), { recursive: true });
  const whole = await ended(client, await client.startRestore("locked", { tree: true, asOf: { snapshot: "whole" } }));
  assert.equal(whole.progress?.state, RestoreState.SUCCEEDED);
  assert.equal(await readFile(path.join(volume, "locked/changed"), "utf8"), "outside");
});

test("names, repeats and paths outside the tree", async () => {
  await plant({ "named/a": "a" });
  const first = await client.snapshots.create("named", "v1.0", { requestId: "r" });
  const again = await client.snapshots.create("named", "v1.0", { requestId: "r" });
  assert.deepEqual([first.replayed, again.replayed, again.snapshot], [false, true, first.snapshot]);
  for (const options of [{}, { requestId: "r", skipCapture: true }])
    await assert.rejects(client.snapshots.create("named", "v1.0", options), { reason: "ALREADY_EXISTS" });
  for (const name of ["", "-x", "a b", "a/b", "é", "x".repeat(129)])
    await assert.rejects(client.snapshots.create("named", name), { reason: "ARGUMENT_INVALID" });
  await assert.rejects(client.snapshots.create("named", "x", { lifetimeMs: 0 }), /lifetime must be/);
  for (const skipCapture of [false, true])
    await assert.rejects(client.snapshots.create("nowhere", "x", { skipCapture }), { reason: "PATH_NOT_FOUND" });
  for (const tree of ["", "named2"])
    await assert.rejects(
      client.startRestore(tree, { tree: true, asOf: { snapshot: "v1.0" } }),
      /snapshot of named, and/,
    );
  assert.notEqual((await run("snapshot", "delete", "v1.0", "mistyped")).code, 0);
  assert.equal(await succeeds("snapshot", "delete", "v1.0"), "deleted the snapshot v1.0 of named\n");
  await assert.rejects(client.exportTree("named", { asOf: { snapshot: "v1.0" } }), { reason: "BACKUP_VERSION" });
  const { snapshot } = await client.snapshots.create("named/a", "v1.0");
  const late = { name: "v1.0", snapshotId: first.snapshot.snapshotId };
  assert.equal((await client.call(SnapshotService.method.deleteSnapshot, late)).snapshot, undefined);
  assert.deepEqual(await client.snapshots.get("v1.0"), snapshot);
  assert.equal(await succeeds("__complete", "safefile restore named --snapshot v1"), "words\nv1.0\n");
  assert.equal(await succeeds("__complete", "safefile snapshot cr"), "words\ncreate\n");
});

test("a caller sees the snapshots in which it may read, and deletes only with the right for the whole tree", async (t) => {
  const rules = `permit (principal in Safefile::Group::"all", action, resource);
    permit (principal in Safefile::Group::"some", action, resource in Safefile::Path::"top/open");`;
  const guarded = await Guarded.prepare(Cleanup.of(t), rules, { all: ["all"], some: ["some"] });
  const served = await guarded.start();
  const all = guarded.as(served, "all");
  const some = guarded.as(served, "some");
  const { createSnapshot, listSnapshots, getSnapshot, deleteSnapshot } = SnapshotService.method;
  for (const tree of ["open", "closed"]) await mkdir(path.join(guarded.volume, "top", tree), { recursive: true });
  await all.call(createSnapshot, { path: "top", name: "top", exclude: ["closed/secret"] });
  await all.call(createSnapshot, { path: "top/closed", name: "closed" });
  await some.call(createSnapshot, { path: "top/open", name: "open" });
  assert.equal(await some.refusal(createSnapshot, { path: "top", name: "x" }), "PERMISSION_DENIED");
  const { snapshots } = await some.call(listSnapshots, {});
  assert.deepEqual(
    snapshots.map(({ name, path, exclude }) => [name, path, exclude]),
    [
      ["top", "", []],
      ["open", "top/open", []],
    ],
  );
  assert.equal(await some.refusal(getSnapshot, { name: "closed" }), "BACKUP_VERSION");
  assert.equal((await some.call(deleteSnapshot, { name: "closed" })).snapshot, undefined);
  assert.equal(await some.refusal(deleteSnapshot, { name: "top" }), "PERMISSION_DENIED");
  assert.equal((await some.call(deleteSnapshot, { name: "open" })).snapshot?.name, "open");
  assert.equal((await all.call(listSnapshots, {})).snapshots.length, 2);
});
