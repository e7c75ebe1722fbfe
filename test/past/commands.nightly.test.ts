/** Reading the past as a person does it. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { chmod, cp, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { DiffKind } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile, tempDir } from "../support/cli.js";
import { snapshotTree } from "../support/volume.js";
import { startWorld } from "../support/world.js";
import { history, now } from "./calls.js";
import { asGitSees, collect, diffOf, gitApply, moment } from "./fixture.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const local = await tempDir(cleanup);
const run = (...args: string[]) => safefile(args, { address: replica.address });
const write = (path: string, content: string | Uint8Array, mode = 0o644) =>
  client.write(path, Buffer.from(content), { mode });

test("ls, stat, cat and get read a tree that another program has removed since", async () => {
  await write("site/index.html", "first");
  await write("site/css/deep/main.css", "body {}", 0o600);
  await client.setAttributes("site/index.html", { setXattrs: { note: Buffer.from("kept") } });
  const time = await moment();
  const asOf = ["--as-of", time.toISOString()];
  await write("site/index.html", "second");
  await write("site/later/new.html", "later");
  await rm(`${volume}/site`, { recursive: true });

  assert.deepEqual(await run("ls", "site", ...asOf), { code: 0, stdout: "css/\nindex.html\n", stderr: "" });
  assert.match(
    (await run("ls", "-rl", "site", ...asOf)).stdout,
    /- 0600 +7 B +r1 \S+ css\/deep\/main.css\n- 0644 +5 B +r2 /,
  );
  assert.match((await run("stat", "site/index.html", ...asOf)).stdout, /revision {2}2\n.*xattr +note=kept/s);
  assert.equal((await run("cat", "site/index.html", ...asOf)).stdout, "first");
  assert.equal((await run("get", "-r", "site", `${local}/site`, ...asOf)).code, 0);
  assert.deepEqual(
    [...(await snapshotTree(`${local}/site`)).keys()],
    ["css", "css/deep", "css/deep/main.css", "index.html"],
  );
  assert.equal(await readFile(`${local}/site/index.html`, "utf8"), "first");
  const range = await client.history.download("site/index.html", time, { offset: 1, limit: 2 });
  assert.equal(String(Buffer.from(await range.bytes(2))), "ir");
  await assert.rejects(client.history.download("site/css", time), { reason: "PATH_INVALID" });
  await assert.rejects(client.history.stat("site/later", time), { reason: "PATH_NOT_FOUND" });
  await assert.rejects(collect(client.history.list("site/later", time, { pageSize: 1 })), { reason: "PATH_NOT_FOUND" });

  const deleted = await run("ls", "--deleted", "-l", "site");
  assert.match(
    deleted.stdout,
    / css\/\n +6 B +r3 - +index.html {2}\(by another program, not captured yet\)\n.* later\/\n$/,
  );
  await assert.rejects(collect(client.history.deleted("never")), { reason: "PATH_NOT_FOUND" });
});

test("an answer says what history does not know: files of other programs, and removed revisions", async () => {
  await mkdir(`${volume}/mixed/sub`, { recursive: true });
  for (const name of ["same", "changed", "sub/changed"]) await writeFile(`${volume}/mixed/${name}`, "outside");
  await writeFile(Buffer.from(`${volume}/mixed/caf\xe9`, "latin1"), "");
  await write("mixed/pruned", "1");
  const time = await moment();
  for (const name of ["changed", "sub/changed", "sub/new"]) await writeFile(`${volume}/mixed/${name}`, "OUTSIDE");
  for (const content of ["2", "3", "4"]) await write("mixed/pruned", content);
  await client.setRetention([{ path: "mixed", keepLast: 2 }]);
  await client.applyRetention({ path: "mixed" });

  const listed = await run("ls", "mixed", "--as-of", time.toISOString());
  assert.deepEqual([listed.code, String(Buffer.from(listed.stdout, "latin1"))], [7, "caf�E9�\nsame\n"]);
  for (const line of [
    /changed: left out: It was written by another program later/,
    /pruned: left out: .* retention has removed/,
    /sub: left out: It may have been a directory/,
    /2 of these files have no revision/,
  ])
    assert.match(listed.stderr, line);
  const unknown: string[] = [];
  await collect(
    client.history.list("mixed", time, { recursive: true, pageSize: 1, onUnknown: ({ path }) => unknown.push(path) }),
  );
  assert.deepEqual(unknown, ["mixed/changed", "mixed/pruned", "mixed/sub/changed", "mixed/sub/new"]);
  await assert.rejects(collect(client.history.list("mixed", time)), /would be incomplete/);
  assert.equal(String(Buffer.from(await (await client.history.download("mixed/same", time)).bytes(9))), "outside");
  await assert.rejects(client.history.download("mixed/changed", time), {
    reason: "BACKUP_VERSION",
    message: /not known/,
  });
  await assert.rejects(client.history.stat("mixed/pruned", time), {
    reason: "BACKUP_VERSION",
    message: /oldest kept revision is 3/,
  });
  const refusal = await client.exportTree("mixed/pruned", { asOf: time }).then(() => "", String);
  const [, kept = ""] = /such as (\S+), or leave out .*--allow-incomplete/.exec(refusal) ?? assert.fail(refusal);
  await collect(await client.exportTree("mixed/pruned", { asOf: new Date(kept) }));
  const compared = await run("diff", "mixed", "--from", time.toISOString());
  assert.equal(compared.code, 7);
  assert.match(compared.stdout, /^\? changed\n\? pruned\n\? sub\/\n/);
  const logged = await collect(client.history.operations("mixed"));
  assert.deepEqual(
    logged.map(({ revisions }) => revisions[0]?.revision),
    [4n, 3n],
  );
});

test("git applies the patch of a tree, in both directions", async () => {
  const lines = (count: number, word: string) => Array.from({ length: count }, (_, at) => `${word} ${at}\n`).join("");
  const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, "utf16le");
  const large = randomBytes(1024).toString("hex").repeat(4200);
  /** The older and the newer content of each file. */
  const pairs: Record<string, [string | Uint8Array | undefined, string | Uint8Array | undefined]> = {
    edited: [lines(50, "line"), lines(50, "line").replace("line 7\n", "").replace("line 40", "-- other")],
    "new/file": [undefined, "new\n"],
    "gone/file": ["old\n", undefined],
    "new empty": [undefined, ""],
    "gone empty": ["", undefined],
    emptied: ["text\n", ""],
    filled: ["", "text"],
    "no newline": ["one\ntwo", "one\ntwo\nthree"],
    "newline added": ["one", "one\n"],
    crlf: ["one\r\ntwo\r\nthree\r\n", "one\r\n2\r\nthree\r\n"],
    "to crlf": ["one\ntwo\n", "one\r\ntwo\r\n"],
    "only cr": ["one\rtwo\r", "one\r2\r"],
    marked: ["\ufeffone\ntwo\n", "\ufeffone\n2\n"],
    'odd "name" \\ é😀 b/x ': ["one\n", "two\n"],
    "-rf/é": [undefined, "x\n"],
    latin1: [Buffer.from("caf\xe9\n", "latin1"), Buffer.from("th\xe9\n", "latin1")],
    utf16: [utf16("one\n"), utf16("two\n")],
    binary: [randomBytes(5000), randomBytes(70_001)],
    "new binary": [undefined, Buffer.from([0])],
    "gone binary": [Buffer.from([0, 1]), undefined],
    "long diff": [undefined, lines(120_000, "line")],
    large: [large, `${large}.`],
    "was file": ["file\n", undefined],
    "was file/inside": [undefined, "inside\n"],
    "was directory/inside": ["inside\n", undefined],
    "was directory": [undefined, "file\n"],
  };
  for (const [name, [older]] of Object.entries(pairs)) if (older !== undefined) await write(`patch/${name}`, older);
  for (const name of ["script", "script edited", "private", "outside", "same again"])
    await write(`patch/${name}`, "one\n");
  const older = `${local}/older`;
  const patched = `${local}/patched`;
  for (const copy of [older, patched]) await cp(`${volume}/patch`, copy, { recursive: true });
  const time = await moment();
  await client.remove("patch/was directory", { recursive: true });
  for (const [name, [, newer]] of Object.entries(pairs))
    if (newer !== undefined) await write(`patch/${name}`, newer);
    else if (!name.startsWith("was directory")) await client.remove(`patch/${name}`);
  await client.setAttributes("patch/script", { mode: 0o755 });
  await write("patch/script edited", "two\n", 0o755);
  await write("patch/same again", "one\n");
  await chmod(`${volume}/patch/private`, 0o600);
  await writeFile(`${volume}/patch/outside`, "two\n");

  const made = await run("diff", "patch", "--from", time.toISOString(), "-p");
  assert.equal(made.code, 0, made.stderr);
  assert.match(made.stderr, /no form for the other attributes of 1 path/);
  assert.match(made.stdout, /\n-two\r\n\+2\r\n/);
  const patch = Buffer.from(made.stdout, "latin1");
  gitApply(patched, patch);
  assert.deepEqual(await asGitSees(patched), await asGitSees(`${volume}/patch`));
  gitApply(patched, patch, "--reverse");
  assert.deepEqual(await asGitSees(patched), await asGitSees(older));

  const { stdout } = await run("diff", "patch", "--from", time.toISOString());
  for (const line of ["A new/", "D gone/file", "M outside", "P private  (mode 0644 to 0600)", "T was file/"])
    assert(stdout.split("\n").includes(line), line);
  assert.doesNotMatch(stdout, /same again/);
});

test("a patch names the files that git would refuse, and has the others", async () => {
  await write("repository/kept", "one\n");
  const base = await moment();
  await write("repository/.git/config", "[core]\n");
  await write("repository/kept", "two\n");
  const { entries, patch } = await diffOf(client, "repository", { base, patch: true });
  const lacking = entries.filter(({ problem }) => problem).map(({ path, kind }) => [path, kind]);
  assert.deepEqual(lacking, [["repository/.git/config", DiffKind.ADDED]]);
  assert.deepEqual(String(patch).match(/^diff .*/gm), ["diff --git a/kept b/kept"]);
});

test("the log of a directory has one entry for a transaction, whose id works for the past and for undo", async () => {
  await write("logged/first", "1");
  const steps = Array.from({ length: 8 }, (_, at) => ({
    action: "write" as const,
    path: at < 7 ? `logged/t/${at}` : "elsewhere",
    data: Buffer.from("x"),
  }));
  const { result } = await client.transaction(steps, { labels: { job: "deploy" } });
  await client.remove("logged/first");
  for (const isPacked of [false, true]) {
    if (isPacked) await client.applyRetention();
    const { stdout } = await run("log", "logged");
    assert.match(
      stdout,
      /^\S+ {2}\S+ {2}delete logged\/first r2\n\S+ {2}\S+ {2}7 paths: 7 write job=deploy\n( {4}write logged\/t\/\d r1\n){5} {4}and 2 more\n.* write logged\/first r1\n$/,
    );
    assert(stdout.includes(result.operationId));
  }
  assert.equal((await run("ls", "logged", "--as-of-operation", result.operationId)).stdout, "first\nt/\n");
  assert.match((await run("log", "logged/first")).stdout, /^r2 .*\nr1 .*\n$/);
  assert.equal((await run("log", "logged/never")).code, 3);
  const undone = await run("undo", "logged", "--operation", result.operationId, "--dry-run");
  assert.equal(undone.stdout.match(/^would delete logged\/t\/\d$/gm)?.length, 7);
  const planned = await run("restore", "logged", "--tree", "--as-of-operation", result.operationId, "--dry-run");
  assert.match(
    planned.stdout,
    /^would restore logged\/first to revision 1\n1 path would be restored, 7 needed nothing/,
  );
});

test("with --json, a directory shows its operations, unless its own revisions are asked for", async () => {
  await client.makeDirectory("made");
  await write("made/parent/file", "x");
  const logged = async (...args: string[]) =>
    jsonLines((await run("--json", "log", ...args)).stdout).map((line) => line.kind ?? line.kinds);
  assert.deepEqual(await logged("made", "--revisions"), ["make_directory"]);
  assert.deepEqual(await logged("made"), [{ write: 1 }, { make_directory: 1 }]);
  assert.deepEqual(await logged("made/parent"), [{ write: 1 }]);
  assert.equal((await run("log", "made/never", "--operations")).code, 3);
});

test("GetUsage divides the store among paths, and its total is that of the files", async (t) => {
  // A replica of its own: the files of the other tests would share blocks with these.
  const { client, replica, volume } = await startWorld(Cleanup.of(t));
  const run = (...args: string[]) => safefile(args, { address: replica.address });
  const write = (path: string, content: Uint8Array) => client.write(path, content);
  const noise = randomBytes(200_000);
  for (const path of ["du/twins/a", "du/twins/b"]) await write(path, noise);
  await write("du/zeros/file", Buffer.alloc(200_000));
  await write("du/deleted/file", randomBytes(100_000));
  await client.remove("du/deleted", { recursive: true });
  const figuresOf = async () =>
    new Map((await client.history.usage("du", { depth: 2, all: true })).usages.map((row) => [row.path, row]));
  assert.equal((await figuresOf()).get("du")?.storedBytes, 700_000n);
  await client.applyRetention();
  const rows = await figuresOf();
  const { liveBytes, liveFiles, revisions, revisionBytes } = rows.get("du") ?? {};
  assert.deepEqual([liveBytes, liveFiles, revisions, revisionBytes], [600_000n, 3n, 6n, 700_000n]);
  const storedOf = (path: string) => Number(rows.get(path)?.storedBytes);
  assert.equal(storedOf("du/twins/a"), storedOf("du/twins/b"));
  assert(storedOf("du") > 300_000 && storedOf("du") < 330_000, String(storedOf("du")));

  const [root, store] = jsonLines((await run("--json", "du", "-d", "0")).stdout);
  const files = [...(await snapshotTree(`${volume}/.safefile`))];
  const bytesIn = (pattern: RegExp) =>
    files.reduce((sum, [path, { size }]) => sum + (pattern.test(path) ? size : 0), 0);
  assert.equal(root?.storedBytes, bytesIn(/^history\/packs\/[\w.]+\d$/));
  assert.equal(store?.storeBytes, bytesIn(/^(history|journal|objects)\//));
  assert.match(
    (await run("du", "du")).stdout,
    /0 B +0 +\S+ KiB +3 +97.7 KiB {2}du\/deleted\/\n.*\n.*\n.* du\/\nThe history is/,
  );
});

test("requests without a point, and tokens of other lists, are refused", async () => {
  const { nextPageToken: pageToken } = await client.call(history.listPast, {
    path: "patch",
    point: now(),
    pageSize: 1,
  });
  const refused = [
    () => client.call(history.statPast, { path: "patch" }),
    () => client.call(history.listPast, { path: "logged", point: now(), pageToken }),
    () => client.call(history.listPast, { path: "patch", point: now(), pageToken: "AAAA" }),
    () => client.call(history.listDeleted, { path: "patch", pageToken }),
    () => client.call(history.listOperations, { pageToken }),
    () => diffOf(client, "patch", {}),
    () => client.history.usage("", { depth: -1 }),
  ];
  for (const call of refused) await assert.rejects(call, { reason: "ARGUMENT_INVALID" }, String(call));
});
