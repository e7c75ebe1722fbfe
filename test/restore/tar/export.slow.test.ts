import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { chown, link, mkdir, readdir, readFile, stat, utimes, writeFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { type ExportOptions, SafefileClient } from "@safefile/client";
import { allOf } from "../../conformance/typescript/facts.js";
import { flip, stored } from "../../integrity/verify/store.js";
import { Cleanup } from "../../support/cleanup.js";
import { safefile, tempDir } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { startReplica } from "../../support/replica.js";
import { startWorld } from "../../support/world.js";
import { factsOf, imported, tar } from "./archives.js";

const cleanup = Cleanup.of({ after });
const { client, volume, replica, redis } = await startWorld(cleanup);
const cwd = await tempDir(cleanup);
const run = (...args: string[]) => safefile(args, { address: replica.address, cwd });
const write = (path: string, content: string | Buffer = path) => client.write(path, Buffer.from(content));
const exported = async (path: string, options?: ExportOptions) => buffer(await client.exportTree(path, options));
const namesIn = (archive: Buffer): string[] => tar(cwd, ["t"], archive).toString().trimEnd().split("\n");

test("GNU tar unpacks a tree exactly, and its archive of that comes back with owners and attributes", async () => {
  const isRoot = process.geteuid?.() === 0;
  const setXattrs = { "a=b%3D": Buffer.from([0, 255, 10, 128]) };
  await write(`t/${"ü".repeat(120)}/${"n".repeat(255)}`);
  await write("t/a b/-日本語 🙂", randomBytes(700_000));
  await write("t/a b.txt", "");
  for (const path of ["t/a b.txt", "t/a b/-日本語 🙂"]) await client.setAttributes(path, { mode: 0o750, setXattrs });
  await client.makeDirectory("t/empty", { mode: 0o700 });
  await writeFile(`${volume}/t/outside`, "no revision");
  if (isRoot) for (const name of ["outside", "empty"]) await chown(`${volume}/t/${name}`, 3_000_000, 7);

  assert.equal((await run("export", "t", "-o", "t.tgz")).code, 0);
  tar(cwd, ["xzpf", "t.tgz", "--xattrs"]);
  assert.deepEqual(await factsOf(`${cwd}/t`, 1n), await factsOf(`${volume}/t`, 1n));

  await imported(client, "back", tar(`${cwd}/t`, ["c", "--xattrs", "."]), { keepOwners: isRoot });
  assert.deepEqual(await factsOf(`${volume}/back`), await factsOf(`${volume}/t`));
  for (const name of ["a b.txt", "a b/-日本語 🙂", "outside", "empty"]) {
    const { xattrs, uid, gid } = await client.stat(`t/${name}`);
    assert.partialDeepStrictEqual(await client.stat(`back/${name}`), { xattrs, uid, gid });
  }
});

test("an earlier state has what was deleted since, and nothing that came later", async () => {
  await mkdir(`${volume}/p`);
  await writeFile(`${volume}/p/outside`, "old");
  await utimes(`${volume}/p/outside`, 1e9, 1e9);
  await client.makeDirectory("p/gone/empty");
  await write("p/gone/b");
  const asOf = { operation: (await write("p/a", "then")).operationId };
  await write("p/a", "now");
  await client.remove("p/gone", { recursive: true });
  await write("p/new");
  await client.makeDirectory("p/later");
  const { stdout } = await run("export", "p", "--as-of-operation", asOf.operation);
  const archive = Buffer.from(stdout, "latin1");
  assert.deepEqual(namesIn(archive), ["p/", "p/a", "p/gone/", "p/gone/b", "p/gone/empty/", "p/outside"]);
  assert.equal(tar(cwd, ["xO", "p/a", "p/outside"], archive).toString(), "thenold");
  assert.deepEqual(namesIn(await exported("p", { asOf, include: ["gone"], exclude: ["**/empty"] })), [
    "p/",
    "p/gone/",
    "p/gone/b",
  ]);
  assert.deepEqual(namesIn(await exported("p/a")), ["p/a"]);
  await assert.rejects(exported("p/new", { asOf }), { reason: "PATH_NOT_FOUND" });
  await writeFile(`${volume}/p/outside`, "changed");
  await assert.rejects(exported("p", { asOf }), /p\/outside was written by another program later/);
});

test("nothing is left out unless the caller allows it, and then it is named", async () => {
  await write("s/a");
  execFileSync("mkfifo", [`${volume}/s/pipe`]);
  await assert.rejects(client.exportTree("s"), /s\/pipe is a special file/);
  await writeFile(`${volume}/s/.safefile`, "");
  const { code, stdout, stderr } = await run("export", "s", "--allow-incomplete");
  assert.deepEqual([code, namesIn(Buffer.from(stdout, "latin1"))], [7, ["s/", "s/a"]]);
  assert.match(stderr, /s\/\.safefile.*reserved[\s\S]*s\/pipe is a special file/);
});

test("GNU tar notices a stream that stops after any chunk", async () => {
  await mkdir(`${volume}/c`);
  // Entries without content fill whole blocks, so that chunks of a fixed size would end between them.
  for (let at = 0; at < 700; at++) await writeFile(`${volume}/c/${at}`, "");
  await write("c/z", randomBytes(600_000));
  const chunks = await allOf(await client.exportTree("c"));
  assert(chunks.length > 5);
  assert.equal(namesIn(Buffer.concat(chunks)).length, 702);
  for (let count = 1; count < chunks.length; count++)
    assert.throws(() => namesIn(Buffer.concat(chunks.slice(0, count))), /Unexpected EOF/);
});

test("a revision that retention has removed is not replaced by another", async () => {
  await write("r/a", "then");
  const asOf = { operation: (await write("r/b")).operationId };
  for (const text of "234") await write("r/a", text);
  await client.setRetention([{ path: "r", keepLast: 2 }]);
  await client.applyRetention();
  await assert.rejects(client.exportTree("r", { asOf }), { reason: "BACKUP_VERSION" });
  const download = await client.exportTree("r", { asOf, allowIncomplete: true });
  assert.deepEqual(download.warnings, ["r/a had a revision then that retention has removed"]);
  assert.deepEqual(namesIn(await buffer(download)), ["r/", "r/b"]);
});

test("I9: a damaged content is never complete in an archive, and leaves no local file", async () => {
  const { operationId } = await write("d/a", Buffer.alloc(600_000, "a"));
  const objects = `${volume}/.safefile/objects`;
  const object = `${objects}/${(await readdir(objects, { recursive: true })).find((name) => name.includes(`${operationId}.`))}`;
  await writeFile(object, (await readFile(object)).fill("b", 5, 6));
  const { code, stdout, stderr } = await run("export", "d");
  assert.deepEqual([code, /is damaged/.test(stderr)], [1, true]);
  assert.throws(() => namesIn(Buffer.from(stdout, "latin1")), /Unexpected EOF/);
  assert.equal((await run("export", "d", "-o", "d.tgz")).code, 1);
  await assert.rejects(stat(`${cwd}/d.tgz`), { code: "ENOENT" });
});

test("I18: an export that may be incomplete leaves out and names each damaged file, and has the others", async () => {
  const damaged = [randomBytes(600_000), randomBytes(20_000)];
  const sound = randomBytes(700_000);
  // It gets a pack of its own, and so shares no block with the others.
  await write("holes/c", sound);
  await client.applyRetention();
  await write("holes/a", damaged[0]);
  await link(`${volume}/holes/a`, `${volume}/holes/a-link`);
  await write("holes/b", damaged[1]);
  await client.snapshots.create("holes", "holes");
  for (const bytes of damaged) {
    const part = bytes.subarray(0, 24);
    for (const file of ["objects/*/*", "history/packs/*"].flatMap((each) => stored(volume, each))) {
      const at = (await readFile(file)).indexOf(part);
      if (at >= 0) flip(file, at);
    }
  }
  // A new replica has none of the contents in its caches.
  const { address } = await startReplica({ cleanup, volume, redis: [redis.url] });
  const exporting = (...args: string[]) =>
    safefile(["export", "holes", "--allow-incomplete", ...args], { address, cwd });
  for (const output of ["-", "holes.tar"]) {
    const { code, stdout, stderr } = await exporting("--snapshot", "holes", "-o", output);
    assert.equal(code, 7, stderr);
    assert.match(stderr, /incomplete:\n.*holes\/a has a damaged.*\n.*holes\/a-link has.*\n.*holes\/b has.*\n$/);
    const archive = output === "-" ? Buffer.from(stdout, "latin1") : await readFile(`${cwd}/${output}`);
    assert.deepEqual(namesIn(archive), ["holes/", "holes/c"]);
    assert(tar(cwd, ["xO"], archive).equals(sound));
  }
  const program = cleanup.closing(new SafefileClient({ address }));
  await until(async () => (await allOf(program.incidents())).some(({ path }) => path === "holes/b"));
  const download = await program.exportTree("holes", { asOf: { snapshot: "holes" }, allowIncomplete: true });
  await assert.rejects(buffer(download), { reason: "REVISION_CORRUPT" }, "it reads only the header's warnings");

  assert.equal((await exporting("-o", "live.tar")).code, 0, "the live files are sound");
  assert(tar(cwd, ["xOf", "live.tar", "holes/a", "holes/b"]).equals(Buffer.concat(damaged)));
});
