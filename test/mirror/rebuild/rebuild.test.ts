/** Rebuilds of one encrypted volume that has every kind of entry and change. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { open } from "node:fs/promises";
import path from "node:path";
import { after, before, test } from "node:test";
import { AdminService, type SafefileClient } from "@safefile/client";
import { SnapshotCatalog } from "../../../services/history/catalog/catalog.js";
import { setXattr } from "../../../services/volume/native.js";
import { onDisk } from "../../../services/volume/on-disk.js";
import { startProgram } from "../../demo/program.js";
import { listOf } from "../../history/packs/fixture.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { type AclEntry, ownerToGive, setAcl } from "../../support/rights.js";
import { differing, findingsOf, mirrored, Origin } from "./origin.js";
import { liveTreeOf, onlyWhere } from "./trees.js";

const MIB = 1024 * 1024;
const ACL: AclEntry[] = [
  ["owner", 7],
  ["user", 6, 4242],
  ["group", 4],
  ["mask", 7],
  ["others", 0],
];
const text = (words: string): Buffer => Buffer.from(words);

const cleanup = Cleanup.of({ after });

let origin: Origin;
type Tree = Awaited<ReturnType<typeof liveTreeOf>>;
const seen = {} as { atSnapshot: Tree; early: Tree; earlyMs: number; last: Tree; lastMs: number; token: bigint };
let history: string[];

async function writeFromOutside(root: string): Promise<void> {
  const at = (name: string): string => path.join(root, "old", name);
  for (const name of ["shared/deep", "empty", "closed"]) fs.mkdirSync(at(name), { recursive: true });
  for (const name of ["shared/deep/a", "closed/secret", "größe 1.txt", "../top"]) fs.writeFileSync(at(name), name);
  fs.mkdirSync(onDisk(at("d�FC�/.snapshots")), { recursive: true });
  for (const name of ["d�FC�/.snapshots/e�CC81�", "d�FC�/�0AFF�"]) fs.writeFileSync(onDisk(at(name)), name);
  fs.symlinkSync("nothing", onDisk(at("li�E9�")));
  fs.writeFileSync(at("nothing"), "");
  fs.writeFileSync(at("ancient"), "old");
  fs.utimesSync(at("ancient"), "-86400.5", "-86400.5");
  fs.writeFileSync(at("sparse"), randomBytes(100_000));
  fs.truncateSync(at("sparse"), 5 * MIB);
  fs.symlinkSync("/etc", at("out"));
  fs.symlinkSync(Buffer.from([0xff, 0x2f, 0x78]), at("bytes"));
  const { uid, gid } = ownerToGive(1234, 5678);
  for (const name of ["shared", "shared/deep/a", "out", "sparse"]) fs.lchownSync(at(name), uid, gid);
  await setAcl(at("shared/deep/a"), "access", ACL);
  for (const kind of ["access", "default"] as const) await setAcl(at("shared"), kind, ACL);
  for (const name of ["shared", "closed/secret", "sparse"]) {
    await using file = await open(at(name));
    await setXattr(file.fd, "user.origin", text(name));
  }
  for (const [name, mode] of Object.entries({
    shared: 0o3770,
    "closed/secret": 0o400,
    closed: 0o700,
    nothing: 0o666,
    sparse: 0o6755,
  }))
    fs.chmodSync(at(name), mode);
}

async function historyOf(client: SafefileClient): Promise<string[]> {
  const revisions = await listOf(client.revisions("", { recursive: true }));
  const lines = revisions.map(
    ({ path, revision, operationId, pinned }) => `${path} ${revision} ${operationId} ${pinned}`,
  );
  const snapshots = (await client.snapshots.list()).map(({ name }) => name);
  const policies = (await client.getRetention()).map(({ path, keepLast }) => `${path} ${keepLast}`);
  const schedules = (await client.captures.schedules()).map(({ path }) => path);
  return [...lines.sort(), ...snapshots, ...policies, ...schedules];
}

async function tokenOf(client: SafefileClient): Promise<bigint> {
  const { lockId, targets } = await client.locks.acquire("site/page");
  await client.locks.release(lockId);
  return targets[0]!.fencingToken;
}

before(async () => {
  origin = await Origin.make(cleanup, { isEncrypted: true });
  const { root } = origin;
  await writeFromOutside(root);
  await using served = await origin.serve();
  const { client } = served;
  await client.captures.run("");
  for (const words of ["one", "two", "three"]) await client.write("site/page", text(words));
  await client.write("site/log", randomBytes(80_000));
  await client.write("site/was-a-file", text("file"));
  await client.link("site/current", "page");
  await client.pin("site/page", 1);
  await client.snapshots.create("site", "v1", { exclude: ["cache"] });
  seen.atSnapshot = await liveTreeOf(root);

  await client.append("site/log", text("borrows the rest"));
  await client.move("site/log", "site/moved");
  await client.remove("site/was-a-file");
  await client.write("site/was-a-file/inner", text("inner"));
  await client.write("site/cache/entry", text("in no snapshot"));
  await client.write("site/page", text("four"));
  // Its parent has no revision, and inherits from a directory that has one.
  await client.write("old/shared/made/b", text("b"));
  await client.changeTree(["x", "y/z"].map((name) => ({ action: "write", path: `bulk/${name}`, data: text(name) })));
  await client.snapshots.create("bulk", "deleted-later", { skipCapture: true });
  await mirrored(client);
  [seen.early, seen.earlyMs] = [await liveTreeOf(root), Date.now()];
  await until(() => Date.now() > seen.earlyMs);

  await client.snapshots.delete("deleted-later");
  await client.setRetention([{ path: "site", keepLast: 2 }]);
  await client.write("site/page", text("five"));
  await client.applyRetention();
  await client.remove("bulk/x");
  seen.lastMs = Date.now();
  await client.captures.schedule("old/empty", 86_400_000);
  await mirrored(client);
  [seen.last, history] = [await liveTreeOf(root), await historyOf(client)];
  // The mirror does not learn of this token.
  seen.token = await tokenOf(client);
});

function command(directory: string, ...more: string[]) {
  const args = ["rebuild", directory, "--from", origin.url, ...more];
  return startProgram({ cleanup, main: "services/server/main.js", args, cwd: origin.root });
}

test("I22: a rebuilt volume has the live files with their attributes, and the history", async () => {
  const root = origin.newName();
  // What the new directory hands on must reach no entry that has a revision.
  fs.mkdirSync(root);
  await setAcl(root, "default", ACL);
  const rebuild = command(root, "--key-file", origin.packKeyFile!);
  assert.equal(await rebuild.exited, 0, rebuild.output());
  const [, upTo] = /is rebuilt\. It has all that was acknowledged before (\S+)\.\n$/.exec(rebuild.output()) ?? [];
  assert.ok(Date.parse(upTo!) >= seen.lastMs, rebuild.output());
  assert.doesNotMatch(rebuild.output(), /closed/);
  assert.deepEqual(await liveTreeOf(root), seen.last);
  const [old, rebuilt] = [origin.root, root].map((each) => fs.statSync(`${each}/old/closed`, { bigint: true }));
  assert.equal(rebuilt?.mtimeNs, old?.mtimeNs);
  assert.ok(fs.statSync(`${root}/old/sparse`).blocks * 512 < MIB, "zeros are holes");

  await using served = await origin.serve(root);
  const { client } = served;
  assert.deepEqual(await historyOf(client), history);
  assert.deepEqual(await findingsOf(client), []);
  assert.equal(String(Buffer.from((await client.readRevision("site/page", 1)).bytes)), "one");
  const { events } = await client.call(AdminService.method.listAuditEvents, { path: "site/page" });
  assert.ok(events.length >= 4, "the audit trail has the writes");
  assert.deepEqual((await client.call(AdminService.method.verifyAudit, {})).problems, []);
  assert.ok((await tokenOf(client)) > seen.token);
  const { etag } = await client.stat("site/page");
  assert.equal((await client.write("site/page", text("six"), { etag })).file?.revision, 6n);
  await client.captures.run("");
  await client.applyRetention();
  assert.deepEqual([await findingsOf(client), await differing(client), served.logged], [[], [], []]);
});

test("--as-of brings back a state from before a prune, with its policies and snapshots", async () => {
  const { root, manifest, timeMs } = await origin.rebuild({ asOf: new Date(seen.earlyMs).toISOString() });
  assert.deepEqual(await liveTreeOf(root), seen.early);
  assert.ok(timeMs <= seen.earlyMs);
  const catalog = new SnapshotCatalog(manifest.catalog, { read: () => assert.fail("so few records need no table") });
  assert.deepEqual(await Array.fromAsync(catalog.capturesAround(""), ({ path }) => path), ["", "site"]);
  assert.deepEqual(
    [manifest.policies.map(({ path }) => path), await Array.fromAsync(catalog.snapshotsAfter(0), ({ name }) => name)],
    [[""], ["v1", "deleted-later"]],
  );
  await using served = await origin.serve(root);
  assert.ok(!history.some((line) => line.startsWith("site/page 2 ")), "the prune has removed it");
  assert.equal(String(Buffer.from((await served.client.readRevision("site/page", 2)).bytes)), "two");
});

test("--snapshot gives its tree the snapshot's revisions, and all other paths their newest", async () => {
  const { root } = await origin.rebuild({ snapshot: "v1" });
  const tree = await liveTreeOf(root);
  const ofSnapshot = /^site(?!\/cache)/;
  assert.deepEqual(onlyWhere(tree, ofSnapshot), onlyWhere(seen.atSnapshot, ofSnapshot));
  const others = /^(?!site)|^site\/cache/;
  assert.deepEqual(onlyWhere(tree, others), onlyWhere(seen.last, others));
});

test("a snapshot that was deleted takes an older state only with the --as-of that the refusal prints", async () => {
  const wanted = { snapshot: "deleted-later", path: "bulk" };
  const refusal = await origin.rebuild(wanted).then(() => "", String);
  const [, asOf] =
    /was deleted or has expired .* --as-of (\S+) takes the last state/.exec(refusal) ?? assert.fail(refusal);
  const deleted = await origin.rebuild({ ...wanted, asOf });
  assert.deepEqual(await liveTreeOf(deleted.root), onlyWhere(seen.early, /^bulk/));
});

test("--path writes one tree with the directories above it, and a restore brings the others", async () => {
  const directory = origin.newName();
  await assert.rejects(origin.rebuild({ path: "old/shard" }, { directory }), /has nothing at "old\/shard"/);
  await origin.rebuild({ path: "./old/shared/deep/" }, { directory });
  assert.deepEqual(await liveTreeOf(directory), onlyWhere(seen.last, /^old(\/shared(\/deep.*)?)?$/));
  await using served = await origin.serve(directory);
  assert.deepEqual(await served.client.captures.schedules(), []);
  const { restore } = await served.client.startRestore("site", { asOf: new Date(), tree: true });
  await listOf(served.client.watchRestore(restore!.restoreId));
  assert.equal(fs.readFileSync(`${directory}/site/page`, "utf8"), "five");
  assert.deepEqual(
    Object.keys(onlyWhere(await liveTreeOf(directory), /^site/)),
    Object.keys(onlyWhere(seen.last, /^site/)),
  );
});

test("a rebuild that is refused names the cause, and leaves the directory as it was", async () => {
  const directory = origin.newName();
  for (const [request, cause] of [
    [{ from: "ftp://host/x" }, /--from /],
    [{ from: `${origin.url}/audit` }, /holds no state/],
    [{ asOf: "2026-02-30T00:00:00Z" }, /There is no 30 February/],
    [{ asOf: "30d" }, /no state from before .*; its oldest is of /],
    [{ snapshot: "v2" }, /a snapshot "v2"\. The newest has v1\./],
    [{ snapshot: "v1", path: "old" }, /is of "site", and has nothing of "old"/],
    [{ path: "a/../b" }, /--path "a\/..\/b" has a component "\.\."/],
  ] as const)
    await assert.rejects(origin.rebuild(request, { directory }), cause);
  await assert.rejects(origin.rebuild({}, { directory, keys: [] }), /encrypted/);
  await assert.rejects(origin.rebuild({}, { directory: `${directory}/below` }), /directory above it does not exist/);
  assert.equal(fs.existsSync(directory), false);

  fs.mkdirSync(directory);
  fs.writeFileSync(`${directory}/mine`, "");
  await assert.rejects(origin.rebuild({}, { directory }), /not empty: it holds "mine"/);
  await assert.rejects(origin.rebuild({}, { directory: `${directory}/mine` }), /not a directory/);
  assert.deepEqual(fs.readdirSync(directory), ["mine"]);
  await assert.rejects(origin.rebuild({}, { directory: origin.root }), /holds a volume/);
  assert.deepEqual(await liveTreeOf(origin.root), seen.last);
});
