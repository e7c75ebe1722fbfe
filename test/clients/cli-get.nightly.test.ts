/** `get -r` takes one stream, and a listing only for what that cannot tell. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { buffer } from "node:stream/consumers";
import { after, type TestContext, test } from "node:test";
import { status } from "@grpc/grpc-js";
import { FileType } from "@safefile/client";
import { writeTar } from "../../services/restore/tar/tar-writer.js";
import { plant } from "../capture/engine/fixture.js";
import { flip, stored } from "../integrity/verify/store.js";
import { eventsOf } from "../monitoring/audit/events.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { FakeServer, send } from "./fake-server.js";
import { fault } from "./fault.js";
import { runHere } from "./in-process.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup, { SAFEFILE_AUDIT_READS: "true" });
const dir = await tempDir(cleanup);
const get = (...args: string[]) => runHere(["get", "-r", ...args], { SAFEFILE_ADDRESS: replica.address });
const namesIn = (local: string) => fs.readdirSync(local, { recursive: true }).sort();

/** The RPCs that have read contents or listed below `path`. */
async function readsOf(path: string): Promise<string[]> {
  const methods = async () => (await eventsOf(client, { path })).map(({ method }) => method.replace(/.*\//, ""));
  await client.write(`${path}/end`, Buffer.from(""));
  while (!(await methods()).includes("WriteFile"));
  return (await methods()).filter((method) => /^(Read|List(Files|Past)|Export)/.test(method)).sort();
}

test("a snapshot comes in one stream, with its links, names, holes and times, and replaces what is there", async () => {
  const long = `${"d".repeat(200)}/${"é".repeat(120)}`.normalize("NFC");
  const sparse = Buffer.concat([Buffer.from("x"), Buffer.alloc(600_000)]);
  plant(`${volume}/s`, { a: "a", empty: "", [long]: randomBytes(700_000), sparse, "e\u0301\n": "odd" });
  fs.writeFileSync(Buffer.from(`${volume}/s/caf\xe9`, "latin1"), "latin", { mode: 0o751 });
  fs.linkSync(`${volume}/s/a`, `${volume}/s/twin`);
  fs.symlinkSync("a", `${volume}/s/link`);
  fs.mkdirSync(`${volume}/s/none`, { mode: 0o710 });
  fs.utimesSync(`${volume}/s/a`, 1e9, 1e9);
  execFileSync("cp", ["-a", `${volume}/s`, `${dir}/then`]);
  await client.snapshots.create("s", "one");
  fs.rmSync(`${volume}/s`, { recursive: true });
  plant(`${dir}/s`, { a: "older", twin: "older" });

  const { code, stdout, stderr } = await get("s", `${dir}/s/`, "--snapshot", "one", "--links", "-t");
  assert.deepEqual([code, stderr], [0, ""]);
  assert.match(stdout, /^7 files read, 1 link made; /);
  const facts = (root: string) =>
    execFileSync("sh", ["-c", 'find . -mindepth 1 -printf "%p %y %m %n %Ts\\n" | sort'], { cwd: root });
  assert.deepEqual(facts(`${dir}/s`), facts(`${dir}/then`));
  execFileSync("diff", ["-r", "--no-dereference", `${dir}/then`, `${dir}/s`]);
  assert(fs.statSync(`${dir}/s/sparse`).blocks < 600, "the zeros are a hole");
  assert.deepEqual(await readsOf("s"), ["ExportTree"]);
});

test("read-only directories keep their modes, and are writable while a later run fills them", async (t) => {
  t.after(() => execFileSync("chmod", ["-R", "u+rwx", `${volume}/ro`, `${dir}/ro`]));
  plant(`${volume}/ro`, { a: "a", "sub/b": "b" });
  fs.chmodSync(`${volume}/ro/sub`, 0o555);
  fs.chmodSync(`${volume}/ro`, 0o500);
  const modes = () => ["ro", "ro/sub"].map((name) => fs.statSync(`${dir}/${name}`).mode & 0o777);
  for (const content of ["first", "second"]) {
    fs.writeFileSync(`${volume}/ro/sub/b`, content);
    const { code, stderr } = await get("ro", `${dir}/ro`);
    assert.deepEqual([code, stderr, modes()], [0, "", [0o500, 0o555]]);
    assert.equal(fs.readFileSync(`${dir}/ro/sub/b`, "utf8"), content);
  }
  assert.notEqual((await get("missing", `${dir}/ro`)).code, 0);
  assert.deepEqual(modes(), [0o500, 0o555]);
});

test("on FUSE, which syncfs does not reach, each file is flushed before it gets its name", async (t) => {
  for (const name of ["a", "sub/b"]) await client.write(`fuse/${name}`, Buffer.from(name));
  const flushed: string[] = [];
  const { fsyncSync } = fs;
  let type = 0;
  t.mock.method(fs.promises, "statfs", async () => ({ type }));
  t.mock.method(fs, "fsyncSync", (fd: number) => {
    const name = fs.readlinkSync(`/proc/self/fd/${fd}`);
    if (!/\/[ab]$/.test(name)) flushed.push(fs.readFileSync(name, "utf8"));
    fsyncSync(fd);
  });
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  const EXT4 = 0xef53;
  const FUSE = 0x65735546;
  for (type of [EXT4, FUSE]) {
    assert.equal((await get("fuse", `${dir}/${type}`)).code, 0);
    assert.deepEqual(flushed.sort(), type === FUSE ? ["a", "sub/b"] : []);
  }
});

test("I18: a damaged content fails only its file, and leaves the local one", async () => {
  await client.write("d/a", Buffer.from("a"));
  const damaged = await client.write("d/b", randomBytes(600_000));
  const { operationId } = await client.write("d/c", Buffer.from("c"));
  flip(stored(volume, `objects/*/${damaged.operationId}.*`)[0]!, 5);
  plant(`${dir}/d`, { b: "older" });
  const { code, stdout } = await get("d", `${dir}/d`, "--as-of-operation", operationId, "--json");
  const reported = jsonLines(stdout).map(({ path, state, files }) => (path ? `${path} ${state}` : files));
  assert.deepEqual([code, reported.sort()], [1, [3, "d/a read", "d/b failed", "d/c read"]]);
  assert.deepEqual([namesIn(`${dir}/d`), fs.readFileSync(`${dir}/d/b`, "utf8")], [["a", "b", "c"], "older"]);
});

test("the listing adds what an export leaves out, and reads no file again", async () => {
  plant(`${volume}/l`, { a: "a", "b.log": "b" });
  fs.mkdirSync(`${volume}/l/empty`);
  execFileSync("mkfifo", [`${volume}/l/pipe`]);
  const all = await get("l", `${dir}/l`);
  assert.deepEqual([all.code, all.stdout], [0, "2 files read, 1 other than files skipped; 2 B\n"]);
  fs.rmSync(`${volume}/l/pipe`);
  assert.equal((await get("l", `${dir}/some`, ...["*", "!*/", "!a"].map((each) => `--exclude=${each}`))).code, 0);
  assert.deepEqual(namesIn(`${dir}/some`), ["a", "empty"]);
  assert.deepEqual(await readsOf("l"), ["ExportTree", "ExportTree", "ListFiles", "ListFiles"]);
});

test("without a program that flushes all at once each file is flushed, and a failed flush replaces nothing", async (t) => {
  plant(`${volume}/f`, { a: "new" });
  const bin = await tempDir(cleanup);
  const { PATH } = process.env;
  t.after(() => Object.assign(process.env, { PATH }));
  process.env.PATH = bin;
  assert.equal((await get("f", `${dir}/f`)).code, 0);
  plant(`${volume}/f`, { a: "newer" });
  const failing = '#!/bin/sh\n[ "$2" -ef /proc ] && exit\necho "sync: error syncing: Input/output error" >&2; exit 1';
  fs.writeFileSync(`${bin}/sync`, failing, { mode: 0o755 });
  const { code, stderr } = await get("f", `${dir}/f`);
  assert.deepEqual([code, /could not be flushed: Input\/output error/.test(stderr)], [1, true], stderr);
  assert.deepEqual([namesIn(`${dir}/f`), fs.readFileSync(`${dir}/f/a`, "utf8")], [["a"], "new"]);
});

test("a flush that fails beside the transfer fails the command, though the last one succeeds", async (t) => {
  plant(`${volume}/early`, { large: "" });
  fs.truncateSync(`${volume}/early/large`, 64 * 1024 * 1024);
  const bin = await tempDir(cleanup);
  const { PATH } = process.env;
  t.after(() => Object.assign(process.env, { PATH }));
  process.env.PATH = `${bin}:${PATH}`;
  const failingOnce = `#!/bin/sh\n[ "$2" -ef /proc ] && exit\necho >>${bin}/calls\n! mkdir ${bin}/failed`;
  fs.writeFileSync(`${bin}/sync`, failingOnce, { mode: 0o755 });
  const { code, stderr } = await get("early", `${dir}/early`);
  assert.deepEqual([code, /could not be flushed/.test(stderr), fs.statSync(`${bin}/calls`).size], [1, true, 2], stderr);
});

/** Gets the tree `t` from a server whose export has one file with the bytes "wrong" and the digest of "right". */
async function fromFake(t: TestContext, path: string) {
  const fake = await FakeServer.start(Cleanup.of(t));
  const local = await tempDir(cleanup);
  fake.put("t/a", "right");
  const sha256 = createHash("sha256").update("right").digest();
  const attributes = { mode: 0o644, owner: { uid: 0, gid: 0 }, mtimeNs: 0n, xattrs: {}, sizeBytes: 5, sha256 };
  const entries = async function* () {
    yield [{ path, type: "file" as const, ...attributes, read: () => [Buffer.from("wrong")] }];
  };
  const archive = await buffer(writeTar(entries()));
  fake.plant("StatFile", (_call, reply) => reply(null, { resolution: {} }));
  fake.plant("StatFile", (_call, reply) => reply(null, { file: { path: "t", type: FileType.DIRECTORY } }));
  fake.plant("ExportTree", (call) => send(call, { file: { sizeBytes: BigInt(archive.length) } }, archive, 0, 0));
  const run = await runHere(["get", "-r", "t", `${local}/copy`], { SAFEFILE_ADDRESS: fake.address });
  assert.deepEqual(fake.unhit, []);
  return { ...run, local };
}

test("I9: a file that does not match its digest in the stream is read by itself", async (t) => {
  const { code, local } = await fromFake(t, "t/a");
  assert.deepEqual([code, namesIn(`${local}/copy`), fs.readFileSync(`${local}/copy/a`, "utf8")], [0, ["a"], "right"]);
});

test("a directory whose ACL stays unknown gets a narrower mode, and is counted", async (t) => {
  const fake = await FakeServer.start(Cleanup.of(t));
  const local = await tempDir(cleanup);
  const directory = { path: "t/d", type: FileType.DIRECTORY, mode: 0o750 };
  fake.plant("StatFile", (_call, reply) => reply(null, { resolution: {} }));
  for (const _ of ["t", "t/d"])
    fake.plant("StatFile", (_call, reply) => reply(fault(status.NOT_FOUND, "PATH_NOT_FOUND", "It has gone.")));
  fake.plant("ListFiles", (_call, reply) => reply(null, { files: [directory] }));
  const { code, stderr } = await runHere(["get", "-r", "t", local], { SAFEFILE_ADDRESS: fake.address });
  assert.match(stderr, /of 1 entry are not copied/);
  assert.deepEqual([code, fs.statSync(`${local}/d`).mode & 0o777], [0, 0o700]);
});

test("no name in the stream leads out of the local directory", async (t) => {
  for (const path of ["t/../out", "other", "t//a"]) {
    const { code, stderr, local } = await fromFake(t, path);
    assert.deepEqual([code, /not below/.test(stderr), namesIn(local)], [1, true, ["copy"]]);
  }
});
