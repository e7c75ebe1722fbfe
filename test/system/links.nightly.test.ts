import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  chmod,
  lchown,
  lstat,
  mkdir,
  open,
  readdir,
  readFile,
  readlink,
  rm,
  symlink,
  writeFile,
} from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { FileOpsService, FileType, RevisionKind } from "@safefile/client";
import { setXattr } from "../../services/volume/native.js";
import { assertTree, now, run, treeOf, undoOf, watch } from "../restore/jobs.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { hand, ownerToGive, rightsAt, setAcl } from "../support/rights.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client, volume } = await startWorld(cleanup);

const OWNER = ownerToGive(12, 34);
const LATIN = Buffer.from("caf\xe9/x", "latin1");
const at = (name: string): string => path.join(volume, name);
const targetAt = (name: string): Promise<string> => readlink(at(name));
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const write = (name: string, content = name) => client.write(name, Buffer.from(content));
const log = async (name: string): Promise<string[]> =>
  (await all(client.revisions(name))).map((each) => `${RevisionKind[each.kind]} ${text(each.linkTarget)}`);

async function plant(name: string, target: string | Buffer): Promise<void> {
  await mkdir(path.dirname(at(name)), { recursive: true });
  await rm(at(name), { force: true });
  await symlink(target, at(name));
  await lchown(at(name), OWNER.uid, OWNER.gid);
}

test("a link is made, described, listed, watched and replaced, with preconditions and once for each request id", async () => {
  await using stop = new AsyncDisposableStack();
  const events = client.watch("made", { signal: stop.adopt(new AbortController(), (each) => each.abort()).signal });
  await events.next();
  const first = await client.link("made/current", "v1", { requestId: "made-1", modifiedTime: new Date(1e12) });
  assert.deepEqual([await targetAt("made/current"), (await lstat(at("made/current"))).mtimeMs], ["v1", 1e12]);
  const file = await client.stat("made/current");
  assert.deepEqual([file.type, text(file.linkTarget), file.revision, file.sizeBytes], [FileType.SYMLINK, "v1", 1n, 0n]);
  assert.deepEqual([first.file, await all(client.list("made"))], [file, [file]]);
  for await (const { event } of events) {
    if (event.case !== "change") continue;
    assert.equal(text(event.value.revision?.linkTarget ?? new Uint8Array()), "v1");
    break;
  }
  await client.link("made/current", "v2", { etag: file.etag });
  await assert.rejects(client.link("made/current", "v3", { etag: file.etag }), { reason: "PRECONDITION_FAILED" });
  await assert.rejects(client.link("made/current", "v3", { ifRevision: 0 }), { reason: "ALREADY_EXISTS" });
  assert.ok((await client.link("made/current", "v1", { requestId: "made-1", modifiedTime: new Date(1e12) })).replayed);
  await assert.rejects(client.link("made/current", "v4", { requestId: "made-1" }), { reason: "REQUEST_ID_REUSED" });
  await client.link("made/current", "v5", { validateOnly: true });
  assert.deepEqual([await targetAt("made/current"), await log("made/current")], ["v2", ["WRITE v2", "WRITE v1"]]);
  for (const target of ["", "a\0b", "x".repeat(4096)])
    await assert.rejects(
      client.call(FileOpsService.method.makeLink, { path: "made/bad", target: Buffer.from(target) }),
      {
        reason: "ARGUMENT_INVALID",
      },
    );
  await client.link("made/long", "x/".repeat(2047));
  await assert.rejects(client.link("made", "x", { overwrite: true }), { reason: "PATH_INVALID" });
});

test("I2: a program that reads a link while it is replaced always finds one", async () => {
  await client.link("swap", "0");
  let isOver = false;
  const reading = (async () => {
    while (!isOver) await targetAt("swap");
  })();
  for (let round = 1; round <= 30; round++) await client.link("swap", String(round));
  isOver = true;
  await reading;
});

test("I12: the target is never taken for a file's bytes, and no change goes through a link", async () => {
  await write("plain/file", "v1");
  await write("plain/path", "file");
  await assert.rejects(client.link("plain/path", "file"), { reason: "ALREADY_EXISTS" });
  const { revision } = await client.link("plain/path", "file", { overwrite: true });
  assert.deepEqual([revision?.sizeBytes, revision?.sha256.length], [0n, 0]);
  const refused = { reason: "PATH_INVALID" };
  await assert.rejects(client.read("plain/path"), refused);
  await assert.rejects(client.readRevision("plain/path", 2), /was a symbolic link to "file" at revision 2/);
  await assert.rejects(write("plain/path"), refused);
  await assert.rejects(client.append("plain/path", Buffer.from("x")), refused);
  await assert.rejects(client.setAttributes("plain/path", { mode: 0o600 }), refused);
  const { identical, diff, note } = await client.diff("plain/path");
  assert.deepEqual(
    [identical, diff, note],
    [false, "", 'The older side is a file, the newer side is a link to "file".'],
  );
  await client.rollback("plain/path", 1);
  assert.deepEqual([await readFile(at("plain/file"), "utf8"), (await lstat(at("plain/path"))).mode], ["v1", 0o100644]);
  await client.rollback("plain/path", 2);
  assert.equal(await targetAt("plain/path"), "file");
});

test("I4: a link from outside is kept with its owner and bytes before it is replaced or deleted", async () => {
  await plant("kept/a", LATIN);
  const found = await client.stat("kept/a");
  assert.deepEqual([found.revision, Buffer.from(found.linkTarget)], [0n, LATIN]);
  await client.remove("kept/a", { etag: found.etag });
  await client.undelete("kept/a");
  const { uid, gid } = await lstat(at("kept/a"));
  assert.deepEqual([await readlink(at("kept/a"), "buffer"), { uid, gid }], [LATIN, OWNER]);
  await plant("kept/a", "other");
  assert.ok((await client.stat("kept/a")).externallyChanged);
  const findings = await all(client.verifyStore({ path: "kept" }));
  assert.match(
    JSON.stringify(findings, (_, each) => (typeof each === "bigint" ? "" : each)),
    /has replaced the link/,
  );
  await client.link("kept/a", "mine");
  assert.deepEqual((await log("kept/a")).slice(0, 2), ["WRITE mine", "EXTERNAL other"]);
});

test("links are moved, copied and deleted: alone, in transactions, in trees and under a bad name", async () => {
  await write("app/tool");
  await plant("app/bin/tool", "../tool");
  await client.copy("app/bin/tool", "app/bin/copy");
  await client.move("app/bin/copy", "app/bin/moved");
  await client.link("app/next", "/absolute");
  await write("app/current");
  await client.transaction((tx) =>
    tx
      .move("app/next", "app/current", { overwrite: true })
      .copy("app/bin/moved", "app/bin/again")
      .remove("app/bin/tool"),
  );
  await symlink("tool", at("app/lie\u0301n"));
  await client.adopt({ directory: "app", name: Buffer.from("lie\u0301n") });
  await client.move("app", "app2");
  const names = ["bin/moved", "bin/again", "current", "li\u00e9n"];
  const targets = await Promise.all(names.map((name) => targetAt(`app2/${name}`)));
  assert.deepEqual(targets, ["../tool", "../tool", "/absolute", "tool"]);
  assert.equal((await lstat(at("app2/bin/again"))).uid, OWNER.uid);
  const before = await treeOf(at("app2"));
  const { operationId } = await client.remove("app2", { recursive: true });
  await assert.rejects(lstat(at("app2")), { code: "ENOENT" });
  await run(client, { tree: true, keepTimes: true, point: { case: "undo", value: { operationId } } });
  const rests = (tree: typeof before) => [...tree].map(([name, { rest }]) => [name, rest]);
  assert.deepEqual(rests(await treeOf(at("app2"))), rests(before));
});

test("a restore and its undo make every change of type, and write through no link", async () => {
  const outside = await tempDir(cleanup);
  const make = {
    file: (name: string) => write(name, "same"),
    link: (name: string, target: string) => client.link(name, target),
    directory: (name: string) => client.makeDirectory(name, { mode: 0o750 }).then(() => write(`${name}/in`)),
    nothing: async () => undefined,
  };
  const types = Object.keys(make) as (keyof typeof make)[];
  const pairs = types.flatMap((then) => types.map((later) => ({ name: `types/${then}-${later}`, then, later })));
  for (const { name, then } of pairs) await make[then](name, "same");
  const wanted = await treeOf(at("types"));
  const point = await now();
  for (const { name, then, later } of pairs) {
    if (then !== "nothing") await client.remove(name, { recursive: true });
    if (later !== "directory" || then !== "nothing") await make[later](name, outside);
  }
  const ruined = await treeOf(at("types"));
  const done = await run(client, { path: "types", tree: true, point, deleteExtra: true, keepTimes: true });
  assert.equal(done.state, "SUCCEEDED", done.lines.join("\n"));
  const rests = (tree: typeof wanted) => [...tree].map(([name, { rest }]) => [name, rest]);
  assert.deepEqual([rests(await treeOf(at("types"))), await readdir(outside)], [rests(wanted), []]);
  assert.equal(done.items.find((item) => item.path === "types/link-file")?.type, FileType.SYMLINK);
  await run(client, { ...undoOf(done.id), keepTimes: true });
  await assertTree(at("types"), ruined);
});

test("a restore gives an existing directory its rights back, and an undo takes that back", async () => {
  for (const name of ["rights/ruined", "rights/by-hand"]) await client.makeDirectory(name, { mode: 0o750 });
  await write("rights/ruined/file");
  await chmod(at("rights/by-hand"), 0o700);
  const then = await rightsAt(at("rights/ruined"));
  const point = await now();
  await write("rights/by-hand/file");
  await hand(at("rights/ruined"), OWNER.gid, 0o2777);
  await setAcl(at("rights/ruined"), "default", [
    ["owner", 7],
    ["group", 5],
    ["others", 0],
  ]);
  const ruined = await rightsAt(at("rights/ruined"));
  const { ino } = await lstat(at("rights/ruined"));
  const done = await run(client, { path: "rights", tree: true, point });
  assert.deepEqual(
    done.lines.filter((line) => !line.startsWith("UNCHANGED")),
    ["RESTORED rights/ruined"],
  );
  assert.deepEqual([await rightsAt(at("rights/ruined")), (await lstat(at("rights/ruined"))).ino], [then, ino]);
  assert.equal((await rightsAt(at("rights/by-hand"))).mode, "700", "what was set before the point stays");
  await run(client, undoOf(done.id));
  assert.deepEqual([await rightsAt(at("rights/ruined")), await readdir(at("rights/ruined"))], [ruined, ["file"]]);
});

test("a snapshot brings back a tree that other programs have ruined, with the rights of its directories", async () => {
  const sh = (script: string) => execFileSync("sh", ["-ec", script], { cwd: volume });
  sh("mkdir -p ruin/sticky ruin/gone/in ruin/door; cd ruin; echo x >file; echo y >door/f; ln -s file link");
  sh("cd ruin; chmod 1777 sticky gone");
  const mark = async (name: string) => {
    await using directory = await open(at("ruin/sticky"));
    await setXattr(directory.fd, name, Buffer.from("1"));
  };
  await mark("user.then");
  const rests = async () => [...(await treeOf(at("ruin")))].map(([name, { rest }]) => [name, rest]);
  const before = await rests();
  await client.snapshots.create("ruin", "sound");
  sh("cd ruin; rm -r gone door link; cp -p file link; ln -sf link file; ln -s sticky door; chmod 700 sticky");
  sh("cd ruin; mkdir -p new/deep; ln -s x new/link");
  await mark("user.later");
  const point = { case: "asOfSnapshot" as const, value: "sound" };
  const done = await run(client, { path: "ruin", tree: true, point, deleteExtra: true });
  assert.deepEqual([done.state, await rests()], ["SUCCEEDED", before]);
});

test("archives carry links as GNU tar does, in both directions", async () => {
  const targets = { latin: LATIN, long: Buffer.from("é/".repeat(200)), short: Buffer.from("file") };
  await write("packed/file");
  for (const [name, target] of Object.entries(targets)) await plant(`packed/${name}`, target);
  await client.link("packed/long", targets.long);
  const targetsIn = async (directory: string) =>
    Promise.all(Object.keys(targets).map((name) => readlink(path.join(directory, name), "buffer")));
  const archive = Buffer.concat(await all(await client.exportTree("packed")));
  const local = await tempDir(cleanup);
  execFileSync("tar", ["xf", "-", "-C", local], { input: archive, env: { ...process.env, LC_ALL: "C.UTF-8" } });
  assert.deepEqual(await targetsIn(`${local}/packed`), Object.values(targets));
  await mkdir(at("unpacked/packed"), { recursive: true });
  await writeFile(at("unpacked/packed/short"), "a file");
  await symlink(`${local}/victim`, at("unpacked/packed/file"));
  const imported = async (bytes: Uint8Array) => watch(client, (await client.importTree("unpacked", bytes)).restoreId);
  assert.equal((await imported(execFileSync("tar", ["cf", "-", "-C", local, "packed"]))).state, "SUCCEEDED");
  assert.deepEqual(await targetsIn(at("unpacked/packed")), Object.values(targets));
  assert.deepEqual([(await lstat(at("unpacked/packed/file"))).mode, await readdir(local)], [0o100644, ["packed"]]);
  assert.ok((await imported(archive)).lines.includes("RESTORED unpacked/packed/latin"), "it has a finer time");
  assert.ok((await imported(archive)).lines.includes("UNCHANGED unpacked/packed/latin"));
  const through = execFileSync("tar", ["cf", "-", "-C", local, "--transform=s,file$,short/in,H", "packed"]);
  await assert.rejects(imported(through), /"unpacked\/packed\/short" as a link/);
});
