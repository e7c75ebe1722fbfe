import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { lstat, readdir } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { RevisionKind, TREE_PATHS_MAX, type TreeStep } from "@safefile/client";
import { assertTree, treeOf } from "../restore/jobs.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { startReplica } from "../support/replica.js";
import { connect, flush, startWorld } from "../support/world.js";
import { assertClean, manyIn, modeAt, plant, shown, undo, write } from "./fixture.js";

const cleanup = Cleanup.of({ after });
const { client, volume, redis, replica } = await startWorld(cleanup);
const other = connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url] })).client;

const log = async (name: string): Promise<string[]> =>
  (await all(other.revisions(name))).map(({ kind }) => RevisionKind[kind] as string).reverse();
const revision = async (name: string, number: number): Promise<string> =>
  Buffer.concat(await all(await other.downloadRevision(name, number))).toString("latin1");

test("every kind of change commits as one operation, and one undo takes all of them back", async () => {
  const large = randomBytes(300_000).toString("latin1");
  await plant(volume, {
    "all/outside": "0",
    "all/gone/a": "1",
    "all/gone/b/c": "2",
    "all/from/x": "3",
    "all/was-directory/y": "4",
  });
  await plant(volume, { "all/from/large": Buffer.from(large, "latin1"), "all/kept/k": "5" });
  for (const name of ["hot", "was-file", "chmod", "source"]) await client.write(`all/${name}`, Buffer.from(name));
  // An undo gives a file the time of its return.
  const state = async () => [...(await treeOf(path.join(volume, "all")))].map(([name, { rest }]) => [name, rest]);
  const before = await state();
  const { result, changedCount } = await client.changeTree([
    write("all/new/deep/file", "new", { mode: 0o750, modifiedTime: new Date(1e12), ifRevision: 0 }),
    write("all/new/empty", ""),
    write("all/outside", Buffer.from(large, "latin1")),
    write("all/hot", "second", { ifRevision: 1 }),
    write("all/was-directory", "file", { replaceType: true }),
    { action: "remove", path: "all/was-directory/y" },
    { action: "directory", path: "all/was-file", replaceType: true, mode: 0o500 },
    write("all/was-file/in"),
    { action: "directory", path: "all/kept", mode: 0o700 },
    { action: "remove", path: "all/gone", recursive: true },
    { action: "move", path: "all/from", target: "all/to" },
    { action: "copy", path: "all/source", target: "all/copy" },
    { action: "link", path: "all/link", target: "hot" },
    { action: "attributes", path: "all/chmod", mode: 0o600 },
    { action: "check", path: "all/absent", ifRevision: 0 },
  ]);
  assert.deepEqual(await shown(volume, "all"), {
    ...{ new: "/", "new/deep": "/", "new/deep/file": "new", "new/empty": "", outside: large, hot: "second" },
    ...{ "was-directory": "file", "was-file": "/", "was-file/in": "all/was-file/in", kept: "/", "kept/k": "5" },
    ...{ to: "/", "to/x": "3", "to/large": large, source: "source", copy: "source", link: "-> hot", chmod: "chmod" },
  });
  const modes = ["new/deep/file", "was-file", "kept", "chmod"].map((name) => modeAt(volume, `all/${name}`));
  assert.deepEqual(await Promise.all(modes), [0o750, 0o500, 0o700, 0o600]);
  assert.equal((await lstat(path.join(volume, "all/new/deep/file"))).mtimeMs, 1e12);
  assert.equal(changedCount, 22);
  assert.deepEqual(
    [await log("all/outside"), await log("all/hot")],
    [
      ["EXTERNAL", "WRITE"],
      ["WRITE", "WRITE"],
    ],
  );
  assert.deepEqual([await revision("all/outside", 1), await revision("all/to/large", 1)], ["0", large]);
  const [newest] = await all(other.revisions("all/link"));
  assert.deepEqual([newest?.operationId, (await other.stat("all/hot")).revision], [result.operationId, 2n]);
  await assertClean(other, volume);
  await undo(other, result.operationId);
  // Parents that were made without being named have no revision.
  await client.remove("all/new", { recursive: true });
  assert.deepEqual(await state(), before);
  await assertClean(other, volume);
});

test("one step that cannot be made leaves everything as it was", async () => {
  await plant(volume, { "none/file": "1", "none/directory/in": "2" });
  const before = await treeOf(path.join(volume, "none"));
  const cases: [reason: string, ...TreeStep[]][] = [
    ["PRECONDITION_FAILED", write("none/file", "x", { ifRevision: 7 })],
    ["ALREADY_EXISTS", { action: "check", path: "none/file", ifRevision: 0 }],
    ["ALREADY_EXISTS", { action: "directory", path: "none/directory", ifRevision: 0 }],
    ["ALREADY_EXISTS", { action: "directory", path: "none/file" }],
    ["ALREADY_EXISTS", { action: "move", path: "none/directory", target: "none/file" }],
    ["PATH_NOT_FOUND", { action: "remove", path: "none/absent" }],
    ["PATH_NOT_FOUND", { action: "copy", path: "none/absent", target: "none/copy" }],
    ["DIRECTORY_NOT_EMPTY", { action: "remove", path: "none/directory" }],
    ["DIRECTORY_NOT_EMPTY", write("none/directory", "x", { replaceType: true })],
    ["PATH_INVALID", write("none/directory")],
    ["PATH_INVALID", write("none/file/below")],
    ["PATH_INVALID", write(".safefile/x")],
    ["ARGUMENT_INVALID", write("none/twice"), { action: "directory", path: "none/twice" }],
    ["ARGUMENT_INVALID", write("none/above"), write("none/above/below")],
  ];
  for (const validateOnly of [true, false])
    for (const [reason, ...steps] of cases)
      await assert.rejects(
        client.changeTree([write("none/a/good"), ...steps], { validateOnly }),
        { reason, outcome: "NOT_COMMITTED" },
        JSON.stringify(steps),
      );
  await assert.rejects(client.changeTree([write("none/a", "x", { sha256: new Uint8Array(32) })]), {
    reason: "CHECKSUM_MISMATCH",
  });
  assert.ok((await client.changeTree([write("none/a/good")], { validateOnly: true })).result.validatedOnly);
  await assertTree(path.join(volume, "none"), before);
  await assertClean(client, volume);
});

test("I5: a repeated request gets its first result without sending contents, also after Redis has lost everything", async () => {
  let reads = 0;
  const data = function* () {
    reads += 1;
    yield Buffer.from("1");
  };
  const steps = [write("again/a", "", { data, sizeBytes: 1, sha256: createHash("sha256").update("1").digest() })];
  const first = await client.changeTree(steps, { requestId: "again" });
  await client.write("again/a", Buffer.from("later"));
  for (const isLost of [false, true]) {
    if (isLost) await flush(redis).then(() => other.rebuildIndex());
    const { result, changedCount } = await other.changeTree(steps, { requestId: "again" });
    assert.deepEqual(
      [result.operationId, result.replayed, changedCount, reads],
      [first.result.operationId, true, 1, 1],
    );
    await assert.rejects(other.changeTree([write("again/b")], { requestId: "again" }), { reason: "REQUEST_ID_REUSED" });
    await assert.rejects(other.write("again/c", Buffer.from(""), { requestId: "again" }), {
      reason: "REQUEST_ID_REUSED",
    });
  }
  assert.deepEqual([await shown(volume, "again"), await log("again/a")], [{ a: "later" }, ["WRITE", "WRITE"]]);
});

test("an interrupted transfer changes nothing, and goes on through another replica", async () => {
  const content = randomBytes(12 << 20);
  const steps = [write("resumed/a", content), write("resumed/b")];
  const stop = new AbortController();
  const kept = async () =>
    (await readdir(path.join(volume, ".safefile/uploads"))).filter((name) => name.startsWith("r-"));
  const data = async function* () {
    yield content.subarray(0, 8 << 20);
    while ((await kept()).length === 0);
    stop.abort();
  };
  const sha256 = createHash("sha256").update(content).digest();
  const broken = [write("resumed/a", "", { data, sizeBytes: content.length, sha256 }), write("resumed/b")];
  await assert.rejects(client.changeTree(broken, { requestId: "resumed", signal: stop.signal }), {
    outcome: "NOT_COMMITTED",
  });
  assert.deepEqual(await shown(volume, "resumed"), {});
  const sent: number[] = [];
  await other.changeTree(steps, {
    requestId: "resumed",
    onProgress: (each) => each.phase === "send" && sent.push(each.doneBytes),
  });
  assert.ok((sent[0] ?? 0) > (sent[1] ?? 0) - (sent[0] ?? 0), "the first chunk began at byte 0");
  assert.deepEqual(
    [await shown(volume, "resumed"), await kept()],
    [{ a: content.toString("latin1"), b: "resumed/b" }, []],
  );
});

test("past the limit the refusal comes before any content is read, and names the way in batches", async () => {
  const step = write("many/a", "", { data: () => assert.fail("read") });
  await assert.rejects(client.changeTree(Array(TREE_PATHS_MAX + 1).fill(step)), {
    reason: "LIMIT_EXCEEDED",
    message: /250,000 paths.*batches/,
  });
});

test("a directory of more than 1,000 entries is moved and deleted by the ordinary calls, once for each request id", async () => {
  await plant(volume, manyIn("big/a", 1_100));
  const before = await shown(volume, "big/a");
  const { ino } = await lstat(path.join(volume, "big/a/0/0"));
  const deadlineMs = 300_000;
  const { result: moved } = await client.move("big/a", "big/b", { requestId: "big-move", deadlineMs });
  assert.deepEqual([await shown(volume, "big/b"), await readdir(path.join(volume, "big"))], [before, ["b"]]);
  assert.deepEqual([(await lstat(path.join(volume, "big/b/0/0"))).ino, moved.file?.path], [ino, "big/b"]);
  const { result: again } = await other.move("big/a", "big/b", { requestId: "big-move" });
  assert.deepEqual([again.replayed, again.operationId, again.file], [true, moved.operationId, moved.file]);
  const removed = await client.remove("big/b", { recursive: true, requestId: "big-remove", deadlineMs });
  assert.deepEqual(await shown(volume, "big"), {});
  assert.equal(
    (await other.remove("big/b", { recursive: true, requestId: "big-remove" })).operationId,
    removed.operationId,
  );
  await undo(other, removed.operationId);
  assert.deepEqual(await shown(volume, "big/b"), before);
  await assertClean(other, volume);
});

test("`cp -r` copies a directory with its links and modes, and refuses a target that is there", async () => {
  await plant(volume, { "cli/a/b/file": "1" });
  await client.changeTree([
    { action: "link", path: "cli/a/link", target: "b/file" },
    { action: "directory", path: "cli/a/b", mode: 0o700 },
  ]);
  const copy = () => safefile(["cp", "-r", "cli/a", "cli/c"], { address: replica.address });
  assert.match((await copy()).stdout, /cli\/a is copied to cli\/c: 4 paths/);
  assert.deepEqual(
    [await shown(volume, "cli/c"), await modeAt(volume, "cli/c/b")],
    [await shown(volume, "cli/a"), 0o700],
  );
  assert.match((await copy()).stderr, /cli\/c.*exists/);
});
