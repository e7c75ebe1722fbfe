import assert from "node:assert/strict";
import { mkdir, readdir, readFile, rm, stat, symlink, truncate, utimes, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import path from "node:path";
import test, { type TestContext } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { FileType } from "@safefile/client";
import type { WriteFileRequest } from "#gen/file_ops_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile, tempDir } from "../support/cli.js";
import { FakeServer, fileInfo } from "./fake-server.js";
import { fault } from "./fault.js";

const LATIN1 = Buffer.from("caf\xe9.txt", "latin1");

test("put -r reports each entry that cannot be sent, sends everything else, and has its own exit code for that", async (t) => {
  const { fake, run, dir } = await start(t);
  const tree = path.join(dir, "tree");
  await mkdir(path.join(tree, "sub"), { recursive: true });
  for (const name of ["a", "b", "sub/c", "sub/goes", "é".normalize("NFC"), "é".normalize("NFD")])
    await writeFile(path.join(tree, name), name);
  await writeFile(Buffer.concat([Buffer.from(`${tree}/`), LATIN1]), "latin");
  await writeFile(path.join(tree, ".nfs0001"), "");
  await symlink(".", path.join(tree, "loop"));
  const socket = createServer().listen(path.join(tree, "socket"));
  t.after(() => socket.close());
  await new Promise((resolve) => socket.once("listening", resolve));
  // This file disappears after the tree was read and before it is sent.
  fake.plant("WriteFile", (call, reply) => {
    void rm(path.join(tree, "sub/goes")).then(() => fake.original("WriteFile")(call, reply));
  });

  const { code, stdout, stderr } = await run(
    "--json",
    "put",
    "-r",
    "--in-batches",
    "--no-links",
    "tree",
    "t",
    "--parallel",
    "1",
  );
  assert.equal(code, 7, stderr);
  const lines = jsonLines(stdout);
  const leftOut = lines.filter(({ state }) => state === "left_out");
  assert.deepEqual(
    leftOut.map(({ path: name, reason }) => `${name}: ${reason}`),
    [
      "tree/.nfs0001: a volume takes no path that has the reserved component .nfs0001",
      "tree/sub/goes: it went away meanwhile",
    ],
  );
  const end = lines.at(-1)!;
  assert.equal(end.written, 6);
  assert.equal(end.leftOut, 2);
  assert.deepEqual(end.skipped, [
    { path: "tree/loop", type: "symlink", reason: "a symbolic link" },
    { path: "tree/socket", type: "other", reason: "neither a file nor a directory" },
  ]);
  assert.deepEqual([...fake.files.keys()].sort(), ["t/a", "t/b", "t/caf�E9�.txt", "t/e�CC81�", "t/sub/c", "t/é"]);

  const people = await run("put", "-r", "--in-batches", "--no-links", "tree", "t");
  assert.equal(people.code, 7);
  assert.match(people.stderr, /tree\/\.nfs0001: left out: a volume takes no path/);
  assert.match(people.stderr, /tree\/loop: skipped: a symbolic link/);
  assert.match(people.stderr, /1 entry was left out/);
  assert.match((await run("help", "--all")).stdout, /7 {2}done in part/);
});

for (const isGone of [false, true])
  test(`put -r goes on in single calls when its stream breaks${isGone ? ", and keeps an open outcome" : ""}`, async (t) => {
    const { fake, run, dir } = await start(t);
    await mkdir(path.join(dir, "tree"));
    for (let at = 100; at < 170; at++) await writeFile(path.join(dir, `tree/${at}`), String(at));
    fake.plant("WriteFiles", (call) => {
      call.once("data", () => call.emit("error", { code: grpc.status.INTERNAL, details: "a proxy gave up" }));
    });
    const gone = fault(grpc.status.ABORTED, "LOCK_TIMEOUT", "locked", { metadata: { outcome: "NOT_COMMITTED" } });
    if (isGone) fake.plant("WriteFile", (_call, reply) => reply(gone));
    const lines = jsonLines((await run("--json", "put", "-r", "--in-batches", "tree", "t", "--parallel", "1")).stdout);
    assert.deepEqual(fake.unhit, []);
    assert.equal(lines.length, 71);
    assert.equal(fake.files.size, isGone ? 69 : 70);
    assert.match(JSON.stringify(lines[0]), isGone ? /"outcome":"UNKNOWN"/ : /"state":"written"/);
  });

test("get -r, ls and stat report entries whose names the service does not take, and read the rest", async (t) => {
  const { fake, run, dir } = await start(t);
  fake.put("t/plain", "1");
  const leftOut = [
    { directory: "t", name: LATIN1, type: FileType.FILE, reason: "is not UTF-8" },
    { directory: "t/sub", name: Buffer.from("\u001b[2J"), type: FileType.DIRECTORY, reason: "has a control character" },
  ];
  const files = () => [fileInfo(fake, "t/plain")];
  const lists = () => fake.plant("ListFiles", (_call, reply) => reply(null, { files: files(), leftOut }));

  const isDirectory = () =>
    fake.plant("StatFile", (_call, reply) => reply(null, { file: { path: "t", type: FileType.DIRECTORY } }));
  lists();
  const got = await run("get", "-r", "t", "back");
  assert.equal(got.code, 7, got.stderr);
  assert.deepEqual(await readdir(path.join(dir, "back")), ["plain"]);
  assert.match(got.stderr, /\$'t\/caf\\xe9\.txt': left out: is not UTF-8/);
  assert.match(got.stderr, /\$'t\/sub\/\\x1b\[2J': left out with all below it: has a control character/);
  assert.match(got.stdout, /^1 file read, 2 left out/);

  isDirectory();
  lists();
  const listed = await run("ls", "-r", "t");
  assert.equal(listed.code, 7);
  assert.equal(listed.stdout, "plain\n");
  assert.equal(
    listed.stderr,
    "safefile: $'caf\\xe9.txt': left out: is not UTF-8\n" +
      "safefile: $'sub/\\x1b[2J': left out with all below it: has a control character\n" +
      "safefile: 2 entries were left out, named above with the reason.\n",
  );
  isDirectory();
  lists();
  const documents = jsonLines((await run("--json", "ls", "-r", "t")).stdout);
  assert.deepEqual(documents[1], {
    event: "left_out",
    directory: "t",
    name: { base64: LATIN1.toString("base64") },
    type: "file",
    reason: "is not UTF-8",
  });
  isDirectory();
  lists();
  assert.match((await run("stat", "t")).stdout, /left out {2}\$'caf\\xe9\.txt'/);
  // The path is typed as people copy it from the listing.
  lists();
  const one = await run("stat", "t/$'caf\\xe9.txt'");
  assert.equal(one.code, 0, one.stderr);
  assert.match(one.stdout, /left out {2}is not UTF-8/);
  assert.deepEqual(fake.unhit, []);
});

test("get -r leaves out an entry that a local file blocks, and reads the rest", async (t) => {
  const { fake, run, dir } = await start(t);
  for (const name of ["t/a", "t/b", "t/c/d", "t/c/e"]) fake.put(name, name);
  await mkdir(path.join(dir, "back/a"), { recursive: true });
  await writeFile(path.join(dir, "back/c"), "a file");
  fake.plant("ListFiles", (_call, reply) => {
    const directory = { path: "t/c", type: FileType.DIRECTORY };
    reply(null, { files: [...["t/a", "t/b"].map((name) => fileInfo(fake, name)), directory, fileInfo(fake, "t/c/d")] });
  });
  const { code, stderr } = await run("get", "-r", "t", "back");
  assert.equal(code, 1, stderr);
  assert.match(stderr, /t\/a: .*a directory has this name/);
  assert.match(stderr, /t\/c: left out with all below it: something else has this name/);
  assert.equal(await readFile(path.join(dir, "back/b"), "utf8"), "t/b");
  assert.deepEqual((await readdir(path.join(dir, "back"))).sort(), ["a", "b", "c"]);
});

test("--keep-times sends the local time of a file with put, and gives it the time on the volume with get", async (t) => {
  const { fake, run, dir } = await start(t);
  await writeFile(path.join(dir, "a"), "1");
  await utimes(path.join(dir, "a"), 1_700_000_000.25, 1_700_000_000.25);
  const sent: (bigint | undefined)[] = [];
  for (let at = 0; at < 2; at++) {
    fake.plant("WriteFile", (call, reply) => {
      const { updateTime } = call.request as WriteFileRequest;
      sent.push(updateTime && updateTime.seconds * 1_000n + BigInt(updateTime.nanos / 1_000_000));
      fake.original("WriteFile")(call, reply);
    });
  }
  await run("put", "-t", "a", "a");
  await run("put", "a", "a");
  assert.deepEqual(sent, [1_700_000_000_250n, undefined]);

  // The files of the fake server have times of 1970.
  assert.equal((await run("get", "--keep-times", "a", "b")).code, 0);
  assert.equal((await stat(path.join(dir, "b"))).mtimeMs, 0);
  assert.equal((await run("get", "-r", "-t", ".", "back")).code, 0);
  assert.equal((await stat(path.join(dir, "back/a"))).mtimeMs, 0);
  await run("get", "a", "c");
  assert.ok((await stat(path.join(dir, "c"))).mtimeMs > 1_700_000_000_000);
});

test("get keeps a sparse file sparse and complete, and works with names of the maximum length", async (t) => {
  const { run, dir } = await start(t);
  const name = `${"ü".repeat(127)}a`;
  const file = path.join(dir, name);
  await writeFile(file, "begins");
  await truncate(file, 3_000_000);
  await writeFile(file, "in the middle", { flag: "r+" });
  await truncate(file, 6_000_001);
  assert.equal((await run("put", name, name)).code, 0);
  const got = await run("get", name, "out/");
  assert.equal(got.code, 0, got.stderr);
  const back = path.join(dir, "out", name);
  assert.ok((await readFile(back)).equals(await readFile(file)));
  const { blocks, size } = await stat(back);
  assert.equal(size, 6_000_001);
  assert.ok(blocks * 512 < 1_000_000, `${blocks} blocks`);
});

async function start(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const fake = await FakeServer.start(cleanup);
  const dir = await tempDir(cleanup);
  const run = (...args: string[]) => safefile(args, { address: fake.address, cwd: dir });
  return { fake, dir, run };
}
