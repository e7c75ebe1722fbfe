import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { chmod, mkdir, readdir, readFile, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import test, { type TestContext } from "node:test";
import * as grpc from "@grpc/grpc-js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, jsonLines, safefile, tempDir } from "../support/cli.js";
import { freePort } from "../support/redis.js";
import { FakeServer, type Handler } from "./fake-server.js";
import { fault } from "./fault.js";

test("help --all lists commands and exit codes, and wrong usage exits with 2 and a reason", async (t) => {
  const { run } = await start(t);
  const help = await run("help", "--all");
  assert.equal(help.code, 0);
  for (const word of [
    "put",
    "get",
    "cat",
    "ls",
    "stat",
    "log",
    "rm",
    "rollback",
    "append",
    "patch",
    "mv",
    "cp",
    "ln",
    "mkdir",
    "chmod",
    "attr",
    "tx",
    "restore",
    "rebuild-index",
    "doctor",
  ]) {
    assert.match(help.stdout, new RegExp(`^ {2}${word}\\b`, "m"));
  }
  assert.match(help.stdout, /6 {2}the outcome is unknown/);
  for (const [args, says] of [
    [["frobnicate"], /unknown command/],
    [["put", "a"], /missing required argument 'path'/],
    [["rollback", "a", "x"], /whole number/],
    [["rollback", "a", "0"], /from 1/],
    [["put", "a", "b", "--mode", "999"], /octal/],
    [["put", "a", "b", "--label", "x"], /key=value/],
    [["get", "a", "b", "--parallel", "1000"], /At most 64/],
    [["restore", "a", "--as-of", "soon"], /RFC|how long ago/],
    [["restore", "a", "--overwrite", "perhaps"], /Allowed choices/],
    [["restore", "a", "--as-of", "1m", "--as-of-operation", "x"], /cannot be used with/],
    [["get", "a", "-", "-r"], /stdout/],
    [["cat", "/"], /names no file/],
  ] as const) {
    const { code, stderr } = await run(...args);
    assert.equal(code, 2, `${args.join(" ")}: ${stderr}`);
    assert.match(stderr, says);
  }
});

for (const [code, status, reason, outcome] of [
  [3, grpc.status.NOT_FOUND, "PATH_NOT_FOUND", undefined],
  [3, grpc.status.NOT_FOUND, "BACKUP_VERSION", "NOT_COMMITTED"],
  [4, grpc.status.ABORTED, "PRECONDITION_FAILED", "NOT_COMMITTED"],
  [4, grpc.status.ALREADY_EXISTS, "ALREADY_EXISTS", "NOT_COMMITTED"],
  [4, grpc.status.ABORTED, "LOCK_FENCED", "NOT_COMMITTED"],
  [4, grpc.status.DEADLINE_EXCEEDED, "LOCK_TIMEOUT", "NOT_COMMITTED"],
  [4, grpc.status.FAILED_PRECONDITION, "DIRECTORY_NOT_EMPTY", "NOT_COMMITTED"],
  [5, grpc.status.UNAVAILABLE, "LOCK_UNAVAILABLE", "NOT_COMMITTED"],
  [6, grpc.status.UNKNOWN, "OUTCOME_UNKNOWN", "UNKNOWN"],
  [6, grpc.status.INTERNAL, "INTERNAL", "UNKNOWN"],
  [2, grpc.status.INVALID_ARGUMENT, "PATH_INVALID", "NOT_COMMITTED"],
  [1, grpc.status.INVALID_ARGUMENT, "CONTENT_REJECTED", "NOT_COMMITTED"],
  [1, grpc.status.RESOURCE_EXHAUSTED, "VOLUME_FULL", "NOT_COMMITTED"],
  [1, grpc.status.UNIMPLEMENTED, "NOT_IMPLEMENTED", "NOT_COMMITTED"],
] as const) {
  test(`${reason} with ${outcome ?? "no outcome"} exits ${code}, for people and for programs`, async (t) => {
    const { fake, run } = await start(t);
    // For a path that is not there, the command has words of its own.
    fake.put("a", "1");
    const metadata = { path: "a", ...(outcome === undefined ? {} : { outcome }) };
    // This is longer than the client goes on repeating.
    const says = fault(status, reason, "It did not work.", { metadata, retryAfterMs: 60_000 });
    fake.plant(
      "DeleteFile",
      (_call, reply) => reply(says),
      (_call, reply) => reply(says),
    );
    const plain = await run("rm", "a", "--request-id", "mine");
    assert.equal(plain.code, code);
    assert.match(plain.stderr, new RegExp(`^safefile: It did not work\\. \\[${reason}\\]`));
    assert.equal(plain.stdout, "");
    if (outcome === "UNKNOWN") assert.match(plain.stderr, /--request-id mine/);
    const { stdout, stderr } = await run("--json", "rm", "a", "--request-id", "mine");
    assert.equal(stdout, "");
    const { error } = JSON.parse(stderr);
    assert.equal(error.exitCode, code);
    assert.equal(error.reason, reason);
    assert.equal(error.code, grpc.status[status]);
    assert.equal(error.path, "a");
    assert.equal(error.requestId, "mine");
  });
}

test("without a server the command exits with 5 and says how to start a replica", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const { stderr } = await exitsWith(5, ["ls", "--timeout", "2s"], { address });
  assert.match(stderr, /No Safefile replica answers/);
  assert.match(stderr, /safefile-server DIR/);
  assert.ok(stderr.includes(address));
});

test("a malformed address exits with 2 at once and shows the right form", async () => {
  const { stderr } = await exitsWith(2, ["ls"], { address: "http://127.0.0.1:7420" });
  assert.match(stderr, /does not belong there. Did you mean 127\.0\.0\.1:7420\?/);
});

test("a file survives put and get, also through pipes, and leaves no partial file behind", async (t) => {
  const { fake, run, dir } = await start(t);
  const bytes = randomBytes(3 * 1024 * 1024);
  await writeFile(path.join(dir, "large"), bytes, { mode: 0o640 });
  const put = await run("put", "large", "docs/");
  assert.equal(put.stdout, "docs/large is revision 1\n");
  assert.equal(fake.head("docs/large")!.mode, 0o640);
  assert.match((await run("put", "large", "docs/large", "--if-changed")).stdout, /unchanged/);
  // The first call asks how much the service holds from an earlier upload.
  assert.equal(fake.calls("UploadFile").length, 2);
  assert.equal((await run("get", "docs/large", "back/copy")).code, 0);
  assert.ok((await readFile(path.join(dir, "back/copy"))).equals(bytes));
  assert.equal((await stat(path.join(dir, "back/copy"))).mode & 0o777, 0o640);
  assert.ok(Buffer.from((await run("get", "docs/large", "-")).stdout, "latin1").equals(bytes));
  assert.equal((await safefile(["put", "-", "in"], { address: fake.address, stdin: "piped" })).code, 0);
  assert.equal((await run("cat", "in")).stdout, "piped");

  fake.plant("ReadFile", (call) => {
    call.write({ part: { case: "header", value: { offset: 0n, sizeBytes: 6n } } });
    call.write({ part: { case: "chunk", value: { data: Buffer.from("abc"), offset: 0n } } });
    call.end();
  });
  await writeFile(path.join(dir, "kept"), "before");
  const cut = await run("get", "docs/large", "kept");
  assert.equal(cut.code, 1);
  assert.match(cut.stderr, /cut short/);
  assert.equal(await readFile(path.join(dir, "kept"), "utf8"), "before");
  assert.deepEqual((await readdir(dir)).sort(), ["back", "kept", "large"]);
});

test("stat, put, log, ls, rm and rollback print JSON documents for programs", async (t) => {
  const { fake, run } = await start(t);
  fake.put("a", "one", 0o600);
  fake.put("a", "two");
  fake.put("b", "other");
  const json = async (...args: string[]) => JSON.parse((await run("--json", ...args)).stdout);
  const stat = await json("stat", "a");
  assert.equal(stat.type, "file");
  assert.equal(stat.sizeBytes, 3);
  assert.equal(stat.mode, "0644");
  assert.equal(stat.revision, 2);
  assert.equal(stat.updateTime, "1970-01-01T00:00:00.000Z");
  assert.match(stat.sha256, /^[0-9a-f]{64}$/);
  assert.deepEqual(
    jsonLines((await run("--json", "log", "a")).stdout).map(({ revision, kind }) => [revision, kind]),
    [
      [2, "write"],
      [1, "write"],
    ],
  );
  assert.deepEqual(
    jsonLines((await run("ls", "--json")).stdout).map((entry) => entry.path),
    ["a", "b"],
  );
  const rolled = await json("rollback", "a", "1", "--if-revision", "2");
  assert.equal(rolled.revision.kind, "rollback");
  assert.equal(rolled.backupRevision, 2);
  assert.equal((await json("rm", "b")).file, null);
  assert.equal((await run("cat", "a", "--revision", "2")).stdout, "two");
});

test("put -r sends many files at once, counts symlinks, and continues after a failure", async (t) => {
  const { fake, run, dir } = await start(t);
  await mkdir(path.join(dir, "tree/sub/empty"), { recursive: true });
  for (let at = 0; at < 40; at++) await writeFile(path.join(dir, `tree/sub/${at}`), String(at));
  await writeFile(path.join(dir, "tree/run"), "#!", { mode: 0o755 });
  await chmod(path.join(dir, "tree/run"), 0o755);
  await symlink("/etc/passwd", path.join(dir, "tree/link"));
  const fails = fault(grpc.status.ABORTED, "LOCK_TIMEOUT", "locked", { metadata: { outcome: "NOT_COMMITTED" } });
  fake.plant("WriteFile", (_call, reply) => reply(fails));

  assert.match((await run("put", "tree", "t")).stderr, /add -r/);
  const first = await run("--json", "put", "-r", "--in-batches", "--no-links", "tree", "t");
  assert.equal(first.code, 4);
  const lines = jsonLines(first.stdout);
  const end = lines.at(-1)!;
  assert.equal(lines.length, 42);
  assert.equal(end.written, 40);
  assert.equal(end.failed, 1);
  assert.equal(end.skippedSymlinks, 1);
  assert.equal(end.skippedEmptyDirectories, 0);
  assert.ok(fake.directories.has("t/sub/empty"));
  assert.match(JSON.parse(first.stderr).error.message, new RegExp(`--request-id ${end.requestId}`));

  const ids = new Map(fake.calls("WriteFile").map(({ requestId }, at) => [requestId, at]));
  const second = await run(
    "put",
    "-r",
    "--in-batches",
    "--no-links",
    "tree",
    "t",
    "--request-id",
    String(end.requestId),
  );
  assert.equal(second.code, 0);
  assert.match(second.stdout, /^41 files written, 1 symlink skipped; /);
  for (const { requestId } of fake.calls("WriteFile").slice(41)) assert.ok(ids.has(requestId), "another request_id");
  assert.equal(fake.head("t/run")!.mode, 0o755);
  assert.match(
    (await run("put", "-r", "--in-batches", "--no-links", "tree", "t", "--if-changed")).stdout,
    /^0 files written, 41 unchanged/,
  );

  assert.equal((await run("get", "-r", "t", "copy")).code, 0);
  assert.equal(await readFile(path.join(dir, "copy/sub/7"), "utf8"), "7");
  assert.equal((await stat(path.join(dir, "copy/run"))).mode & 0o777, 0o755);
});

test("put -r gives up when the service no longer answers, and says how to continue", async (t) => {
  const { fake, run, dir } = await start(t);
  await mkdir(path.join(dir, "tree"));
  for (let at = 10; at < 60; at++) await writeFile(path.join(dir, `tree/${at}`), String(at));
  const gone = fault(grpc.status.UNAVAILABLE, "VOLUME_UNAVAILABLE", "The volume does not answer.", {
    metadata: { outcome: "NOT_COMMITTED" },
    retryAfterMs: 60_000,
  });
  // The first two writes succeed.
  fake.plant("WriteFile", ...Array.from({ length: 2 }, () => fake.original("WriteFile")));
  fake.plant("WriteFile", ...Array.from({ length: 4 }, (): Handler => (_call, reply) => reply(gone)));
  const { code, stderr, stdout } = await run("put", "-r", "--in-batches", "tree", "t", "--parallel", "2");
  assert.equal(code, 5, stderr);
  assert.match(stdout, /^2 files written, [23] failed/);
  assert.match(
    stderr,
    /Gave up.* after [45] of 50 files; [23] files failed\. Run the same command again with --request-id/,
  );
});

test("a hostile server cannot make `get -r` write outside of its target", async (t) => {
  const { fake, run, dir } = await start(t);
  for (const evil of ["t/../../evil", "elsewhere", "t//x"]) {
    fake.plant("ListFiles", (_call, reply) => reply(null, { files: [{ path: evil, type: 1 }] }));
    const { code, stderr } = await run("get", "-r", "t", "copy");
    assert.equal(code, 1);
    assert.match(stderr, /not below/);
  }
  assert.deepEqual(await readdir(path.join(dir, "copy")), []);
});

test("progress is shown as lines for programs, as a bar when asked for, and not at all in a pipe", async (t) => {
  const { run, dir } = await start(t);
  await writeFile(path.join(dir, "large"), randomBytes(2 * 1024 * 1024));
  assert.equal((await run("put", "large", "a")).stderr, "");
  assert.match((await run("--progress", "put", "large", "a")).stderr, /100%/);
  assert.equal((await run("--no-progress", "put", "large", "a")).stderr, "");
  const lines = (await run("--json", "--progress", "put", "large", "a")).stdout;
  assert.match(lines, /^\{"event":"progress","filesTotal":1/);
});

test("a restore is watched to its end, and its state determines the exit code", async (t) => {
  const { fake, run } = await start(t);
  const progress = (state: number, files: object) => ({
    cursor: "1",
    event: { case: "progress", value: { state, filesTotal: 2n, bytesTotal: 10n, ...files } },
  });
  const item = (value: object) => ({ cursor: "2", event: { case: "item", value } });
  const asked: { dryRun: boolean; include: string[]; point: { case: string } }[] = [];
  const starts = (call: { request: (typeof asked)[number] }, reply: (error: null, answer: object) => void) => {
    asked.push(call.request);
    reply(null, { restoreId: "R1" });
  };
  fake.plant("StartRestore", starts, starts, starts);
  fake.plant("WatchRestore", (call) => {
    call.write(progress(2, {}));
    call.write(item({ path: "t/a", action: 1, revision: 3n, sourceRevision: 1n, sizeBytes: 10n }));
    call.write(progress(3, { filesDone: 2n, filesRestored: 1n, filesSkipped: 1n, bytesDone: 10n, complete: true }));
    call.end();
  });
  const args = ["restore", "t", "--tree", "--as-of", "10m", "--include", "*.a", "--include", "*.b", "--dry-run"];
  const done = await run(...args);
  assert.equal(done.code, 0);
  assert.match(done.stdout, /would restore t\/a to revision 1\n1 path would be restored, 1 needed nothing; 10 B/);
  assert.deepEqual(asked[0]!.include, ["gitignore://*.a\n*.b"]);
  assert.equal(asked[0]!.dryRun, true);
  assert.equal(asked[0]!.point.case, "asOfTime");

  fake.plant("WatchRestore", (call) => {
    call.write(item({ path: "t/b", action: 5, error: { code: 10, message: "locked by another" } }));
    const incompleteError = { code: 9, message: "1 path has failed." };
    call.write(progress(4, { filesDone: 2n, filesRestored: 1n, filesFailed: 1n, incompleteError }));
    call.end();
  });
  const partly = await run("--json", "restore", "t", "--tree", "--as-of-operation", "X.1");
  assert.equal(partly.code, 1);
  const events = jsonLines(partly.stdout);
  assert.deepEqual(
    events.map(({ event }) => event),
    ["started", "item", "end"],
  );
  assert.equal(events[2]!.state, "partially_failed");
  assert.match(JSON.parse(partly.stderr).error.message, /^1 path has failed/);

  const started = await run("restore", "t", "--as-of", "1h", "--no-watch");
  assert.equal(started.code, 0);
  assert.match(started.stdout, /safefile jobs watch R1/);

  // A watch that ends without a final state does not count as success.
  assert.equal((await run("jobs", "watch", "R1")).code, 1);
  fake.plant("WatchRestore", (call) => void call.write(progress(2, {})));
  const left = await exitsWith(1, ["--json", "--progress", "jobs", "watch", "R1"], {
    address: fake.address,
    interruptAt: /progress/,
  });
  assert.match(left.stderr, /goes on without you/);
  assert.deepEqual(fake.unhit, []);
});

test("a removed command is refused, and names its replacement", async (t) => {
  const { run } = await start(t);
  for (const [command, says] of [
    ["undelete", /`safefile restore PATH`/],
    ["restores", /`safefile jobs`/],
    ["watch-capture", /`safefile jobs watch ID`/],
    ["cancel-tree-job", /`safefile jobs cancel ID`/],
  ] as const) {
    const { code, stderr } = await run(command, "a");
    assert.equal(code, 2, stderr);
    assert.match(stderr, says);
  }
});

async function start(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const fake = await FakeServer.start(cleanup);
  const dir = await tempDir(cleanup);
  const run = (...args: string[]) => safefile(args, { address: fake.address, cwd: dir });
  return { fake, dir, run };
}
