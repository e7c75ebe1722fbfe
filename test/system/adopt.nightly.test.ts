import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { lstat, mkdir, readdir, readFile, utimes, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { type AdoptFileRequestSchema, type AdoptFileResponse, FileOpsService, RevisionKind } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { longDirectory } from "../support/long-directory.js";
import { type Answer, ask } from "../support/raw.js";
import { startWorld, stateOf } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

/** The path of a name in a directory of the volume, in bytes, because the name need not be valid text. */
const at = (directory: string, name: Uint8Array): Buffer =>
  Buffer.concat([Buffer.from(`${path.join(world.volume, directory)}/`), name]);
const namesIn = async (directory: string): Promise<string[]> =>
  (await readdir(path.join(world.volume, directory), { encoding: "buffer" })).map((name) => name.toString("latin1"));
const latin = (text: string): string => Buffer.from(text).toString("latin1");

const send = (request: MessageInitShape<typeof AdoptFileRequestSchema>): Promise<Answer> =>
  world.raw.send(ask(FileOpsService.method.adoptFile, request));

async function adopted(request: MessageInitShape<typeof AdoptFileRequestSchema>) {
  const { code, message, messages } = await send(request);
  assert.equal(code, "OK", message);
  const { result } = messages[0] as AdoptFileResponse;
  assert.ok(result);
  return result;
}

/** Creates a file as an outside program does. */
async function put(directory: string, name: Uint8Array, content: string): Promise<void> {
  await mkdir(path.join(world.volume, directory), { recursive: true });
  await writeFile(at(directory, name), content, { mode: 0o640 });
}

const NFD = Buffer.from("cafe\u0301.txt");
const NFC = "caf\u00e9.txt";
/** A directory in which NFD makes too long a path. Elsewhere an adoption is an ordinary move. */
const long = (top: string): string => longDirectory(top, NFC);

test("adopting a file with an NFD name gives it the NFC name, keeps its bytes, mode and time, and makes its first revision", async () => {
  const directory = long("mac");
  await put(directory, NFD, "from a Mac");
  await utimes(at(directory, NFD), 1_000_000, 1_234_567.25);
  const result = await adopted({ directory, name: NFD, options: { labels: { why: "names" } } });
  assert.equal(result.file?.path, `${directory}/${NFC}`);
  assert.deepEqual([result.revision?.revision, result.revision?.kind], [1n, RevisionKind.COPY]);
  assert.deepEqual(result.revision?.labels, { why: "names" });
  assert.deepEqual(await namesIn(directory), [latin(NFC)]);
  const stats = await lstat(path.join(world.volume, directory, NFC));
  assert.deepEqual([stats.mode & 0o777, stats.mtimeMs], [0o640, 1_234_567_250]);
  const { bytes, file } = await world.client.read(`${directory}/${NFC}`);
  assert.deepEqual([Buffer.from(bytes).toString(), file.revision], ["from a Mac", 1n]);
});

test("a large file is adopted completely", async () => {
  const content = "0123456789abcdef".repeat(100_000);
  const directory = long("large");
  await put(directory, NFD, content);
  await adopted({ directory, name: NFD });
  assert.deepEqual(await namesIn(directory), [latin(NFC)]);
  assert.equal(await readFile(path.join(world.volume, directory, NFC), "utf8"), content);
});

test("a name that is not UTF-8 needs a new name, and names that differ in one byte are different files", async () => {
  const one = Buffer.from("caf\xe9.txt", "latin1");
  const other = Buffer.from("caf\xe8.txt", "latin1");
  await put("latin", one, "one");
  await put("latin", other, "other");
  const { code, fields, message } = await send({ directory: "latin", name: one });
  assert.deepEqual([code, fields], ["INVALID_ARGUMENT", ["target_name"]]);
  assert.ok(message.includes("is not UTF-8"), message);
  await adopted({ directory: "latin", name: one, targetName: NFC });
  assert.deepEqual((await namesIn("latin")).sort(), [latin(NFC), "caf\xe8.txt"].sort());
  assert.equal(await readFile(path.join(world.volume, "latin", NFC), "utf8"), "one");
  await adopted({ directory: "latin", name: other, targetName: "other.txt" });
});

test("a name with an invisible character needs a new name", async () => {
  const hidden = Buffer.from("invoice\u202etxt.exe");
  await put("hidden", hidden, "x");
  const { fields, message } = await send({ directory: "hidden", name: hidden });
  assert.deepEqual(fields, ["target_name"]);
  assert.ok(message.includes("U+202E"), message);
  await adopted({ directory: "hidden", name: hidden, targetName: "invoice-exe.txt" });
  assert.deepEqual(await namesIn("hidden"), ["invoice-exe.txt"]);
});

test("a name that is longer than 255 bytes in NFC needs a shorter one", async () => {
  // NFC turns this letter into two letters of 3 bytes each.
  const name = Buffer.from("\u0958".repeat(85));
  assert.equal(name.length, 255);
  await put("long", name, "x");
  const { code, fields, message } = await send({ directory: "long", name });
  assert.deepEqual([code, fields], ["INVALID_ARGUMENT", ["target_name"]]);
  assert.ok(message.includes("in NFC has a component over 255 bytes"), message);
  await adopted({ directory: "long", name, targetName: "short" });
  assert.deepEqual(await namesIn("long"), ["short"]);
});

for (const directory of ["tree", longDirectory("long-tree", "\u00f6l")])
  test(`a directory is adopted with everything in it, at a path of ${directory.length} bytes`, async () => {
    const name = Buffer.from("o\u0308l");
    await mkdir(Buffer.concat([at(directory, name), Buffer.from("/deep")]), { recursive: true });
    await writeFile(Buffer.concat([at(directory, name), Buffer.from("/deep/file")]), "below");
    const result = await adopted({ directory, name });
    assert.equal(result.file?.path, `${directory}/\u00f6l`);
    assert.deepEqual(await namesIn(directory), [latin("\u00f6l")]);
    assert.equal(await readFile(`${world.volume}/${directory}/\u00f6l/deep/file`, "utf8"), "below");
  });

test("adopting a file never overwrites another one", async () => {
  const directory = long("taken");
  await put(directory, NFD, "adopt me");
  await put(directory, Buffer.from(NFC), "mine");
  const { code, info } = await send({ directory, name: NFD });
  assert.deepEqual([code, info?.metadata.outcome], ["ALREADY_EXISTS", "NOT_COMMITTED"]);
  assert.equal(await readFile(path.join(world.volume, directory, NFC), "utf8"), "mine");
  assert.equal(await readFile(at(directory, NFD), "utf8"), "adopt me");
  await adopted({ directory, name: NFD, targetName: "other.txt" });
  assert.equal(await readFile(path.join(world.volume, directory, "other.txt"), "utf8"), "adopt me");
});

test("I5: a repeated request id gives the first outcome, and leaves a newer file alone", async () => {
  const directory = long("again");
  await put(directory, NFD, "first");
  const request = { directory, name: NFD, options: { requestId: "adopt-again" } };
  const first = await adopted(request);
  const second = await adopted(request);
  assert.deepEqual([second.operationId, second.replayed], [first.operationId, true]);
  await put(directory, NFD, "later");
  const { code, info } = await send(request);
  assert.deepEqual([code, info?.metadata.outcome], ["ABORTED", "COMMITTED"]);
  assert.equal(await readFile(at(directory, NFD), "utf8"), "later");
  const other = await send({ ...request, targetName: "elsewhere" });
  assert.equal(other.info?.reason, "REQUEST_ID_REUSED");
  assert.equal((await send({ ...request, options: {} })).code, "ALREADY_EXISTS");
});

for (const requestId of ["adopt-begun", ""])
  test(`a file that a dead replica left under both names is cleaned up by ${requestId ? "a repeated call" : "another call"}`, async () => {
    const directory = long(requestId ? "begun" : "begun-otherwise");
    const write = async () => {
      await put(directory, NFD, "whole");
      await utimes(at(directory, NFD), 1_000_000, 1_234_567.25);
    };
    await write();
    const first = await adopted({ directory, name: NFD, options: { requestId: requestId || "adopt-first" } });
    // Stands for a replica that died before it removed the old name.
    await write();
    const second = await adopted({ directory, name: NFD, options: { requestId } });
    assert.deepEqual([second.operationId, second.replayed], [first.operationId, true]);
    assert.deepEqual(await namesIn(directory), [latin(NFC)]);
  });

test("a file that cannot be adopted is refused, and nothing changes", async () => {
  await put("refused", NFD, "x");
  await put("refused", Buffer.from("plain"), "x");
  execFileSync("mkfifo", [`${world.volume}/refused/lie\u0301n`]);
  const before = await stateOf(world.volume);
  const refusals: [MessageInitShape<typeof AdoptFileRequestSchema>, string][] = [
    [{ directory: "refused", name: Buffer.from("plain") }, "ARGUMENT_INVALID"],
    [{ directory: "refused", name: Buffer.alloc(0) }, "ARGUMENT_INVALID"],
    [{ directory: "refused", name: Buffer.from("..") }, "ARGUMENT_INVALID"],
    [{ directory: "refused", name: Buffer.from("../refused/cafe\u0301.txt") }, "ARGUMENT_INVALID"],
    [{ directory: "refused", name: Buffer.from("a\0b") }, "ARGUMENT_INVALID"],
    [{ directory: "refused", name: Buffer.alloc(256, "\u0301") }, "ARGUMENT_INVALID"],
    [{ directory: "", name: Buffer.from(".safefile") }, "ARGUMENT_INVALID"],
    [{ directory: "refused", name: NFD, targetName: "a/b" }, "ARGUMENT_INVALID"],
    [{ directory: "refused", name: NFD, targetName: ".." }, "PATH_INVALID"],
    [{ directory: "refused", name: NFD, targetName: "cafe\u0301" }, "PATH_INVALID"],
    [{ directory: "refused", name: NFD, targetName: ".safefile" }, "PATH_INVALID"],
    [{ directory: "refused", name: NFD, options: { precondition: { ifRevision: 0n } } }, "ARGUMENT_INVALID"],
    [{ directory: "refused", name: Buffer.from("lie\u0301n") }, "PATH_INVALID"],
    [{ directory: "refused", name: Buffer.from("nie\u0301") }, "PATH_NOT_FOUND"],
    [{ directory: "refused/nowhere", name: NFD }, "PATH_NOT_FOUND"],
    [{ directory: "refused/plain", name: NFD }, "PATH_INVALID"],
  ];
  for (const [request, reason] of refusals) {
    const { info, message } = await send(request);
    assert.equal(info?.reason, reason, message);
    assert.equal(info?.metadata.outcome, "NOT_COMMITTED", message);
  }
  const { validatedOnly } = await adopted({ directory: "refused", name: NFD, options: { validateOnly: true } });
  assert.equal(validatedOnly, true);
  assert.deepEqual(await stateOf(world.volume), before);
});

test("`safefile adopt` accepts the name in a form that can be typed", async () => {
  const run = (...args: string[]) => safefile(args, { address: world.replica.address });
  const latin1 = Buffer.from("caf\xe9.txt", "latin1");
  await put("typed", NFD, "decomposed");
  await put("typed", latin1, "latin");
  const first = await run("adopt", `typed/${NFD}`);
  assert.deepEqual([first.code, first.stderr], [0, ""]);
  assert.ok(first.stdout.endsWith(`is now ${latin(`typed/${NFC}`)}, revision 1\n`), first.stdout);
  assert.equal((await run("adopt", "typed/caf\\xe9.txt")).code, 2, "it needs another name");
  assert.equal((await run("adopt", "typed/caf\\xe9.txt", "latin.txt")).code, 0);
  assert.deepEqual((await namesIn("typed")).sort(), [latin(NFC), "latin.txt"].sort());
  const none = await run("adopt", "typed/latin.txt");
  assert.equal(none.code, 3, none.stderr);
});
