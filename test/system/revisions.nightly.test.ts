import assert from "node:assert/strict";
import { readFile, rm, stat, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { RevisionKind } from "@safefile/client";
import { allOf } from "../conformance/typescript/facts.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile } from "../support/cli.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client, volume, replica } = await startWorld(cleanup);
const run = (...args: string[]) => safefile(args, { address: replica.address });
const numbersOf = async (path: string) => (await allOf(client.revisions(path))).map(({ revision }) => Number(revision));

async function write(path: string, ...contents: (string | Buffer)[]): Promise<void> {
  for (const content of contents) await client.write(path, Buffer.from(content), { mode: 0o640 });
}

test("a diff shows the last change, two revisions, a change from outside, a creation and a delete", async () => {
  await write("d", "one\n", "two\n", "three\n");
  assert.equal((await run("diff", "d")).stdout, "--- a/d\n+++ b/d\n@@ -1,1 +1,1 @@\n-two\n+three\n");
  assert.match((await run("diff", "d", "r1", "2")).stdout, /-one\n\+two\n$/);
  assert.match((await client.diff("d", { target: 1 })).diff, /^--- \/dev\/null\n.*\n@@ -0,0 \+1,1 @@\n\+one\n$/);
  assert((await client.diff("d", { base: 3 })).identical);
  await writeFile(`${volume}/d`, "THREE\n");
  const outside = await client.diff("d", { base: 3 });
  assert.deepEqual([outside.target, outside.diff.endsWith("-three\n+THREE\n")], [undefined, true]);
  await client.remove("d");
  assert.match((await client.diff("d")).diff, /\+\+\+ \/dev\/null\n.*\n-THREE\n$/);
  assert.equal((await client.getRevision("d", 0)).kind, RevisionKind.DELETE);
  await assert.rejects(client.diff("d", { base: 9 }), { reason: "BACKUP_VERSION" });
  await assert.rejects(client.diff("d", { contextLines: -1 }), { reason: "ARGUMENT_INVALID" });
});

test("binary and very large contents are said to differ", async () => {
  await write("b", "a\0", "b\0", Buffer.alloc(9 << 20, "a\n"));
  assert.equal((await run("diff", "b", "1", "2")).stdout, "Binary files a/b and b/b differ\n");
  assert.match((await client.diff("b")).note, /over 8 MiB/);
});

test("a diff of a reversed text ends, and other calls are answered meanwhile", async () => {
  // Few enough lines to be compared all at once.
  const lines = Array.from({ length: 50_000 }, (_, at) => `line number ${at}\n`);
  await write("hard", lines.join(""), lines.reverse().join(""));
  let isDone = false;
  const diff = client.diff("hard").finally(() => {
    isDone = true;
  });
  // The search takes three seconds, so one of these would wait that long if it held up the replica.
  while (!isDone) await client.stat("hard", { deadlineMs: 2_900 });
  assert.match((await diff).note, /differ too much/);
  assert((await diff).truncated);
});

test("undelete brings back the last content once, whoever deleted it, and replaces nothing", async () => {
  await write("u/file", "old", "new");
  await client.remove("u", { recursive: true });
  assert.match((await run("restore", "u/file", "--request-id", "u")).stdout, /revision 4, with the content of 2/);
  assert.equal((await stat(`${volume}/u/file`)).mode & 0o777, 0o640);
  assert((await client.undelete("u/file", { requestId: "u" })).replayed);
  await assert.rejects(client.undelete("u/file", { revision: 1 }), { reason: "ALREADY_EXISTS" });
  await rm(`${volume}/u/file`);
  await client.undelete("u/file");
  assert.equal(await readFile(`${volume}/u/file`, "utf8"), "new");
  await assert.rejects(client.undelete("never"), { reason: "BACKUP_VERSION", message: /no revision with content/ });
});

test("prune removes what its dry run listed, and keeps pins and other trees", async () => {
  for (const path of ["logs/a", "logs2/a"]) await write(path, ..."1234567");
  await run("pin", "logs/a", "2");
  assert((await client.getRevision("logs/a", 2)).pinned);
  const ranges = async (...args: string[]) => jsonLines((await run("--json", "prune", ...args)).stdout).slice(0, -1);
  const planned = await ranges("logs", "--keep-last", "3", "--dry-run");
  assert.deepEqual(
    planned.map((each) => `${each.firstRevision}-${each.lastRevision}`),
    ["1-1", "3-4"],
  );
  assert.equal((await numbersOf("logs/a")).length, 7);
  assert.equal((await run("retention", "logs", "--keep-last", "3")).stdout, "logs  --keep-last 3\n");
  assert.deepEqual(await ranges(), planned);
  assert.deepEqual(await numbersOf("logs/a"), [7, 6, 5, 2]);
  assert.equal((await numbersOf("logs2/a")).length, 7);
  await assert.rejects(client.pin("logs/a", 1), { reason: "BACKUP_VERSION" });
  await run("unpin", "logs/a", "2");
  assert.equal((await client.applyRetention()).revisionsRemoved, 1n);
  assert.match((await run("retention", "logs", "--remove")).stdout, /^\. {2}--keep-within 1d .*\n$/);
});

test("a policy that could remove a history by mistake is refused", async () => {
  const before = await client.getRetention();
  for (const policies of [
    [],
    [{}],
    [{ keepLast: -1 }],
    [{ keepAll: true, keepLast: 1 }],
    [{ keepLast: 1 }, { keepLast: 9 }],
  ])
    await assert.rejects(client.setRetention(policies), { reason: "ARGUMENT_INVALID" });
  await assert.rejects(client.applyRetention({ policies: [{ keepLast: 1 }] }), { reason: "ARGUMENT_INVALID" });
  assert.match((await run("retention", ".", "--keep-within", "6m")).stderr, /minutes or months/);
  assert.match((await run("retention", "--keep-last", "1")).stderr, /name the path/);
  assert.deepEqual(await client.getRetention(), before);
  const { stdout } = await run("retention", "x", "--keep-within", "1d12h", "--keep-size", "1.5G");
  assert.equal(stdout, "x  --keep-within 36h --keep-size 1536MiB\n");
});
