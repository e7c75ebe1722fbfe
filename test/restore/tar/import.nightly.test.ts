import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { hash, randomBytes } from "node:crypto";
import { existsSync, readdirSync, statSync } from "node:fs";
import { link, mkdir, open, readdir, readFile, truncate, utimes, writeFile } from "node:fs/promises";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { RestoreState, SafefileClient } from "@safefile/client";
import { Header } from "tar";
import { paddingOf } from "../../../services/model/pax.js";
import { type WrittenEntry, writeTar } from "../../../services/restore/tar/tar-writer.js";
import { Cleanup } from "../../support/cleanup.js";
import { jsonLines, safefile, tempDir } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { ask } from "../../support/raw.js";
import { startReplica } from "../../support/replica.js";
import { connect, startWorld } from "../../support/world.js";
import { recovery } from "../../system/bad-case.js";
import { Guarded } from "../../system/guarded.js";
import { archiveOf, ended, factsOf, imported, paxRecord, tar } from "./archives.js";

const FILES = Number(process.env.SAFEFILE_TEST_IMPORT_FILES ?? 600);

const cleanup = Cleanup.of({ after });
const { client, raw, volume, replica } = await startWorld(cleanup, { SAFEFILE_UPLOAD_BYTES_MAX: "4000000" });
const spoolsIn = (root: string): string[] => readdirSync(`${root}/.safefile/imports`);

async function refused(archive: Uint8Array, message: RegExp): Promise<void> {
  await assert.rejects(client.importTree("refused/in", archive), { message, outcome: "NOT_COMMITTED" });
  assert(!existsSync(`${volume}/refused`));
  await until(() => spoolsIn(volume).length === 0);
}

test("each format of GNU tar, plain or compressed, gives the tree that it was made of", async () => {
  const tree = await tempDir(cleanup);
  await mkdir(`${tree}/empty`, 0o750);
  await writeFile(`${tree}/größe`, randomBytes(100_000), { mode: 0o600 });
  await link(`${tree}/größe`, `${tree}/linked`);
  const padded = (bytes: Buffer) => Buffer.concat([gzipSync(bytes), Buffer.alloc(600_000)]);
  const halves = (pack: (bytes: Buffer) => Buffer) => (bytes: Buffer) =>
    Buffer.concat([pack(bytes.subarray(0, 999)), pack(bytes.subarray(999))]);
  const formats = {
    v7: (bytes: Buffer) => bytes,
    ustar: halves(gzipSync),
    oldgnu: padded,
    gnu: gzipSync,
    pax: halves(zstdCompressSync),
  };
  for (const [format, pack] of Object.entries(formats)) {
    const { failures } = await imported(client, format, pack(tar(tree, ["c", `--format=${format}`, "."])));
    assert.deepEqual([failures, await factsOf(`${volume}/${format}`)], [[], await factsOf(tree)]);
    // For all formats but the first: a file whose name, cut to the 100 bytes of a header, ends in a slash.
    await mkdir(`${tree}/${"d".repeat(97)}`, { recursive: true });
    await writeFile(`${tree}/${"d".repeat(97)}/long`, format);
  }
});

test("the command imports from stdin as one job, which has a dry run, is made once, and can be undone", async () => {
  await client.write("site/a", Buffer.from("before"), { mode: 0o600 });
  const before = await factsOf(`${volume}/site`);
  const stdin = gzipSync(
    await archiveOf([
      ["p/a", "first"],
      ["/p/new/cafe\u0301", "b"],
      ["p/a", "appended"],
    ]),
  );
  const run = (...args: string[]) =>
    safefile(["import", "-", "site", "--strip-components", "1", ...args], { address: replica.address, stdin });
  assert.match((await run("--dry-run")).stdout, /site\/a\n/);
  assert.deepEqual(await factsOf(`${volume}/site`), before);
  const { code, stdout } = await run("--json", "--request-id", "once");
  const restoreId = jsonLines(stdout)[0]?.restoreId as string;
  assert.deepEqual(
    [code, await readFile(`${volume}/site/a`, "utf8"), await readdir(`${volume}/site/new`)],
    [0, "appended", ["cafe\u0301"]],
  );
  assert.equal(
    (await client.importTree("site", stdin, { requestId: "once", stripComponents: 1 })).restoreId,
    restoreId,
  );
  await assert.rejects(client.importTree("site", stdin, { requestId: "once" }), { reason: "REQUEST_ID_REUSED" });
  await ended(client, await client.undo("", { restoreId }));
  assert.deepEqual(await factsOf(`${volume}/site`), before);
  await imported(client, "site", stdin, { stripComponents: 1, overwrite: "never" });
  assert.equal(await readFile(`${volume}/site/a`, "utf8"), "before");
});

test("a repeated import makes a revision only of a file that differs from its entry", async () => {
  const names = ["same", "more", "bytes", "mode", "time", "xattr"];
  async function* entries(): AsyncGenerator<WrittenEntry[]> {
    const attributes = { mode: 0o644, owner: { uid: 0, gid: 0 }, mtimeNs: 10n ** 18n, xattrs: { a: Buffer.from("1") } };
    for (const path of names)
      yield [{ path, type: "file", sizeBytes: 1, ...attributes, read: () => Readable.from([Buffer.from("x")]) }];
  }
  const archive = await buffer(writeTar(entries()));
  await imported(client, "twice", archive);
  await client.setAttributes("twice/more", { setXattrs: { b: Buffer.from("2") } });
  await client.write("twice/bytes", Buffer.from("y"), { modifiedTime: new Date(1e12) });
  await client.setAttributes("twice/mode", { mode: 0o600 });
  await client.setAttributes("twice/time", { modifiedTime: new Date(0) });
  await client.setAttributes("twice/xattr", { setXattrs: { a: Buffer.from("2") } });
  await imported(client, "twice", archive);
  const revisions = await Promise.all(names.map(async (name) => (await client.stat(`twice/${name}`)).revision));
  assert.deepEqual(revisions, [1n, 3n, 3n, 3n, 3n, 3n]);
});

test("an archive that is cut off, damaged, too large or no tar changes nothing", async () => {
  for (const name of "ab") await client.write(`source/${name}`, Buffer.from("sound content"));
  const archive = await buffer(await client.exportTree("source"));
  for (let end = 512; end <= archive.length - 1024; end += 256) await refused(archive.subarray(0, end), /cut off/);
  await refused(gzipSync(archive).subarray(0, -3), /cut off/);
  await refused(zstdCompressSync(archive).subarray(0, -20), /cut off/);
  const spoiled = (at: number) => Buffer.from(archive).fill("X", at, at + 1);
  await refused(spoiled(archive.lastIndexOf("sound")), /source\/b do not match the digest/);
  await refused(spoiled(1030), /a header is not valid/);
  await refused(spoiled(512), /extended header is not valid/);
  await refused(Buffer.concat([archive, archive]), /behind its end mark/);
  await refused(gzipSync(await archiveOf([["a", "a".repeat(5e6)]])), /4000000 unpacked bytes/);
  await refused(Buffer.from("PK\x03\x04"), /zip format/);
  await refused(Buffer.alloc(3e6, "<html>"), /not in the tar format/);
  await refused(Buffer.alloc(0), /is empty/);
  await refused(Buffer.alloc(1024), /no file or directory/);
});

test("sparse files, labels, incremental archives and leftovers give what GNU tar unpacks", async () => {
  const tree = await tempDir(cleanup);
  await mkdir(`${tree}/d`);
  await writeFile(`${tree}/d/after`, "after");
  // More regions than a header and its first extension hold, and a hole at each end.
  for (const [name, regions] of Object.entries({ "d/many": 60, "d/one": 1, "d/none": 0 })) {
    await using file = await open(`${tree}/${name}`, "w");
    for (let at = 1; at <= regions; at++) await file.write(randomBytes(100), 0, 100, at * 16_384);
    await file.truncate(regions * 16_384 + 50_001);
  }
  const plain = tar(tree, ["c", "-b40", "d"]);
  const archives = {
    gnu: tar(tree, ["cS", "--format=gnu", "--label=backup", "d"]),
    incremental: tar(tree, ["cS", "--incremental", "d"]),
    ...Object.fromEntries(
      ["0.0", "0.1", "1.0"].map((each) => [each, tar(tree, ["cS", "--format=pax", `--sparse-version=${each}`, "d"])]),
    ),
    leftovers: Buffer.concat([plain, Buffer.from("what was in the buffer")]),
  };
  for (const [name, archive] of Object.entries(archives)) {
    const { failures } = await imported(client, `like-tar/${name}`, archive);
    assert.deepEqual([failures, await factsOf(`${volume}/like-tar/${name}`)], [[], await factsOf(tree)], name);
  }
  await truncate(`${tree}/d/none`, 1e12);
  await refused(tar(tree, ["cS", "d/none"]), /4000000 unpacked bytes/);
});

test("sizes of entries without content hide no file, and rights that are dropped are named", async () => {
  const header = (path: string, flag: string, size: number, linkpath = ""): Buffer => {
    const block = Buffer.alloc(512);
    new Header({ path, size, mode: 0o755, linkpath, mtime: new Date(0), type: "File" }).encode(block);
    block.fill(" ", 148, 156).write(flag, 156);
    block.write(
      `${block
        .reduce((sum, byte) => sum + byte, 0)
        .toString(8)
        .padStart(6, "0")}\0`,
      148,
    );
    return block;
  };
  const entry = (path: string, flag: string, content: Buffer) =>
    Buffer.concat([header(path, flag, content.length), content, Buffer.alloc(paddingOf(content.length))]);
  const file = (path: string) => entry(path, "0", Buffer.from(path));
  const withRecord = (key: string, path: string) => [entry("x", "x", paxRecord(key, "any")), file(path)];
  const entries = [header("d/", "\0", 1024), file("d/a"), header("d/link", "1", 1024, "d/a"), file("d/b")];
  entries.push(...withRecord("SCHILY.acl.ace", "d/c"), ...withRecord("SCHILY.xattr.security.capability", "d/e"));
  const unended = Buffer.concat(entries);
  await refused(unended, /no end mark.*--allow-incomplete/);
  const job = await client.importTree("sizes", unended, { allowIncomplete: true });
  await ended(client, job);
  assert.deepEqual((await readdir(`${volume}/sizes/d`)).sort(), ["a", "b", "c", "e", "link"]);
  assert.match(job.warnings.join("\n"), /"d\/c".*\n.*"d\/e".*\n.*no end mark/);
});

test("a zstd window that is too large is no damage", () =>
  // The header of a frame with a window of 2 GiB, and an empty last block.
  refused(Buffer.from("28b52ffd00a8010000", "hex"), /zstd -d --long=31/));

test("the command unpacks xz by its program, and sends nothing of a damaged archive", {
  skip: spawnSync("xz", ["--version"]).status !== 0 && "xz is not installed",
}, async () => {
  const stdin = execFileSync("xz", { input: await archiveOf([["a", "packed"]]) });
  const { address } = replica;
  const cut = await safefile(["import", "-", "xz"], { address, stdin: stdin.subarray(0, -4) });
  assert.deepEqual([cut.code, existsSync(`${volume}/xz`)], [1, false], cut.stderr);
  assert.equal((await safefile(["import", "-", "xz"], { address, stdin })).code, 0);
  assert.equal(await readFile(`${volume}/xz/a`, "utf8"), "packed");
});

test("a file keeps a time before 1970 or after 2262 through a move, its history, an export and an import", async () => {
  for (const seconds of [-1_000_000_000, -1.5, 10_413_792_000]) {
    const at = `times/${seconds}`;
    await mkdir(`${volume}/${at}/a`, { recursive: true });
    for (const name of "fg") {
      await writeFile(`${volume}/${at}/a/${name}`, "old");
      await utimes(`${volume}/${at}/a/${name}`, `${seconds}`, `${seconds}`);
    }
    // A file system may hold only the nearest time.
    const timeOf = (path: string) => statSync(`${volume}/${at}/${path}`, { bigint: true }).mtimeNs;
    const heldNs = timeOf("a/f");
    await client.write(`${at}/a/g`, Buffer.from("new"));
    await client.move(`${at}/a`, `${at}/b`);
    await imported(client, `${at}/c`, await buffer(await client.exportTree(`${at}/b`)), { stripComponents: 3 });
    const { updateTime } = await client.getRevision(`${at}/a/g`, 1);
    const recordedNs = updateTime && updateTime.seconds * 1_000_000_000n + BigInt(updateTime.nanos);
    assert.deepEqual([timeOf("b/f"), timeOf("c/f"), recordedNs], [heldNs, heldNs, heldNs]);
  }
});

test("only a trailer with the right digest starts the job", async () => {
  const plain = await archiveOf([["a", "a"]]);
  for (const data of [plain, gzipSync(plain), zstdCompressSync(plain)]) {
    const parts = [
      { case: "header", value: { path: "refused" } },
      { case: "chunk", value: { data } },
    ] as const;
    const trailer = {
      case: "trailer",
      value: { sha256: hash("sha256", "other", "buffer"), sizeBytes: BigInt(data.length) },
    } as const;
    for (const [sent, message] of [
      [parts, /trailer must follow/],
      [[...parts, trailer], /trailer.sha256/],
    ] as const)
      assert.match((await raw.send(ask(recovery.importTree, ...sent.map((part) => ({ part }))))).message, message);
  }
});

test("I12: entries that are no plain files below the directory are refused, or left out and named", async () => {
  const names = {
    "../up": /component "\.\."/,
    ".safefile/format": /reserved/,
    "a\x1b[2J/..": /"a�1B�\[2J\/\.\."/,
    "é/in": /as a file/,
    ".": /has no name/,
  };
  for (const [name, message] of Object.entries(names))
    await refused(
      await archiveOf([
        ["é", ""],
        [name, ""],
      ]),
      message,
    );
  const tree = await tempDir(cleanup);
  await writeFile(`${tree}/holes`, "");
  await truncate(`${tree}/holes`, 1e6);
  execFileSync("mkfifo", [`${tree}/pipe`]);
  await refused(tar(tree, ["c", "."]), /"\.\/pipe" is a special file/);
  await writeFile(`${tree}/.safefile`, "");
  const stdin = tar(tree, ["c", "--sort=name", "."]);
  const { code, stderr } = await safefile(["import", "-", "some", "--allow-incomplete"], {
    address: replica.address,
    stdin,
  });
  assert.deepEqual([code, await readdir(`${volume}/some`)], [7, ["holes"]]);
  assert.match(stderr, /component \.safefile\n.*pipe" is a special file/);
});

test("another replica finishes the import of a killed one, and removes an archive that was half received", async (t) => {
  const cleanup = Cleanup.of(t);
  const { client, volume, redis, replica } = await startWorld(cleanup);
  const files = Array.from({ length: FILES }, (_, at) => [`f${at}`, `content ${at}`] as const);
  const archive = await archiveOf(files);
  async function* half() {
    yield archive.subarray(0, 300_000);
    await new Promise(() => undefined);
  }
  const broken = assert.rejects(client.importTree("half", half()), { outcome: "NOT_COMMITTED" });
  const job = await client.importTree("t", archive);
  await until(
    () => spoolsIn(volume).length === 2 && existsSync(`${volume}/t`) && readdirSync(`${volume}/t`).length > 0,
  );
  await replica.kill();
  await broken;
  const next = await startReplica({ cleanup, volume, redis: [redis.url] });
  const { progress, takeovers } = await ended(connect(cleanup, next).client, job);
  assert.deepEqual([progress?.state, takeovers], [RestoreState.SUCCEEDED, 1]);
  for (const [name, text] of files) assert.equal(await readFile(`${volume}/t/${name}`, "utf8"), text);
  await until(() => spoolsIn(volume).length === 0);
  assert(!existsSync(`${volume}/half`));
});

test("policies and content rules hold for archives", async (t) => {
  const cleanup = Cleanup.of(t);
  const rules = `permit (principal, action, resource in Safefile::Path::"team");
    forbid (principal, action, resource in Safefile::Path::"team/secret");`;
  const guarded = await Guarded.prepare(cleanup, rules, { member: [] });
  const contentRulesFile = `${await tempDir(cleanup)}/rules.yaml`;
  await writeFile(contentRulesFile, 'rules: [{ name: json, paths: ["**/*.json"], format: json }]');
  using member = new SafefileClient({ address: (await guarded.start({ contentRulesFile })).address, token: "member" });
  const archive = await archiveOf([
    ["good.json", "{}"],
    ["bad.json", "{"],
    ["large.json", "{".padEnd(100_000)],
  ]);
  const denied = { reason: "PERMISSION_DENIED" };
  await assert.rejects(member.exportTree("team"), denied);
  await assert.rejects(member.importTree("team", archive), denied);
  await assert.rejects(member.importTree("team/own", archive, { keepOwners: true }), denied);
  const { failures } = await imported(member, "team/own", archive);
  assert.deepEqual(failures.map(({ path }) => path).sort(), ["team/own/bad.json", "team/own/large.json"]);
  assert.deepEqual(await readdir(`${guarded.volume}/team/own`), ["good.json"]);
});
