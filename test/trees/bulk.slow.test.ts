/**
 * A large transaction stages in bulk: on the filler's thread, or by single calls side by side. Both give the same tree.
 */

import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { type Block, BlockKind } from "../../services/history/packs/block.js";
import { Chunker } from "../../services/history/packs/chunker.js";
import { PackFile } from "../../services/history/packs/pack-file.js";
import { TreeReader } from "../../services/history/store/tree-reader.js";
import { Threads } from "../../services/model/async/threads.js";
import type { LargeChange, SubtreeIntent, TreeIntent } from "../../services/model/large-change.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { ANYTHING } from "../../services/trees/expansion.js";
import { TargetDirectories } from "../../services/trees/target-directories.js";
import { VolumeFiller } from "../../services/volume/fill/filler.js";
import { pool } from "../../services/volume/pool.js";
import { DurabilityError, type Name } from "../../services/volume/volume.js";
import { Pipeline } from "../../services/write/pipeline/pipeline.js";
import { flip, stored } from "../integrity/verify/store.js";
import { type Core, ioError, refusal, World } from "../support/core.js";
import { aclOf } from "../support/rights.js";
import { seeds } from "../support/seed.js";
import { beforeFillerCalls } from "./filler-calls.js";
import { checkRetry, checkWhole, deploy, prepare, submit } from "./scenario.js";

const MIB = 1024 * 1024;
const TIME_NS = 1_500_000_000_123_456_789n;
const FILES: Record<string, Buffer> = {
  empty: Buffer.alloc(0),
  tiny: randomBytes(100),
  "d/small": randomBytes(5_000),
  "d/middle": randomBytes(70_000),
  "d/holes": Buffer.concat([randomBytes(10), Buffer.alloc(500_000)]),
  "d/e/large": randomBytes(4 * MIB + 1),
  "d/e/marked": randomBytes(300),
};

async function start(t: TestContext, volumeKind: "local" | "network" = "local") {
  const world = await World.start(t);
  t.after(() => beforeFillerCalls(() => undefined));
  const core = await world.core({ isUnwrapped: true, config: { volumeKind } });
  const large = (change: Partial<LargeChange>) => submit(core, { intents: [], large: { intents: [], ...change } }, "");
  const whole = (action: "move" | "copy", path: string, target: string) =>
    large({
      wholes: [{ action, path, target, precondition: ANYTHING, targetPrecondition: ANYTHING } as SubtreeIntent],
    });
  return { core, large, whole, at: (path: string) => `${world.root}/${path}` };
}

/** Files named "marked" get an extended attribute, and all a mode that lets nobody write. */
function sending(top: string, files: Record<string, Buffer>) {
  const all = Buffer.concat(Object.values(files));
  let end = 0;
  const intents = Object.entries(files).map(([name, bytes]): TreeIntent => {
    const source = {
      from: "sent" as const,
      offset: end,
      sizeBytes: bytes.length,
      sha256: hash("sha256", bytes, "buffer"),
    };
    end += bytes.length;
    const xattrs = name.endsWith("marked") ? { set: { mark: Buffer.from("x") }, remove: [] } : undefined;
    const path = `${top}/${name}` as FilePath;
    return { path, kind: "WRITE", source, mode: 0o446, mtimeNs: TIME_NS, precondition: ANYTHING, xattrs };
  });
  const sent = { all, reads: 0 };
  const read: LargeChange["read"] = async function* ({ offset, sizeBytes }) {
    sent.reads += 1;
    yield all.subarray(offset, offset + sizeBytes);
  };
  return { intents, read, sent };
}

async function storedAt(core: Core, path: string, revision: number): Promise<Buffer> {
  const { content } = await core.revisions.find(path as FilePath, revision);
  return await buffer(core.store.read(content!));
}

for (const kind of ["local", "network"] as const)
  test(`files of every size are written, copied and moved with their attributes on a ${kind} volume`, async (t) => {
    const { core, large, whole, at } = await start(t, kind);
    const created = t.mock.method(core.volume, "create");
    const check = async (top: string, mtimeNs?: bigint) => {
      for (const [name, bytes] of Object.entries(FILES)) {
        const path = `${top}/${name}` as FilePath;
        const stat = fs.statSync(at(path), { bigint: true });
        assert.deepEqual([stat.mode & 0o7777n, stat.nlink, stat.mtimeNs], [0o446n, 1n, mtimeNs ?? stat.mtimeNs], path);
        assert(bytes.equals(fs.readFileSync(at(path))) && bytes.equals(await storedAt(core, path, 1)), path);
        const { xattrs } = (await core.volume.examine(path, 0))!.extended;
        assert.deepEqual(Object.keys(xattrs), name.endsWith("marked") ? ["mark"] : [], path);
        assert.equal((await core.files.peek(path))?.revision, 1, path);
      }
      assert(fs.statSync(at(`${top}/d/holes`)).blocks < 100);
    };
    await large(sending("a", FILES));
    await check("a", TIME_NS);
    const { ino } = fs.statSync(at("a/tiny"));
    await whole("move", "a", "b");
    await check("b", TIME_NS);
    assert.deepEqual([fs.statSync(at("b/tiny")).ino, fs.existsSync(at("a"))], [ino, false]);
    await whole("copy", "b", "c");
    await check("c");
    const singly = created.mock.calls.flatMap(
      ({ arguments: [name] }) => /\/put\/.*?(\w+)$/.exec((name as Name).at)?.[1] ?? [],
    );
    if (kind === "local") assert.deepEqual(singly, ["large", "large"]);
  });

for (const kind of ["local", "network"] as const)
  test(`a restored file gets its special bits and its ACL on a ${kind} volume`, async (t) => {
    const { core, large, at } = await start(t, kind);
    const owner = { uid: process.getuid!(), gid: process.getgid!() };
    const acl = aclOf([
      ["owner", 7],
      ["user", 4, 1234],
      ["group", 0],
      ["mask", 5],
      ["others", 0],
    ]);
    const inline = FILES.tiny!;
    const bytes = { sha256: hash("sha256", inline, "buffer"), sizeBytes: inline.length, body: { inline } };
    const find = async () => ({ ...bytes, mode: 0o750, specialBits: 0o4000, owner, acl, xattrs: {}, systemXattrs: {} });
    const path = "a/program" as FilePath;
    const source = { from: "revision" as const, path, revision: 1, sizeBytes: inline.length, find };
    await large({ intents: [{ path, kind: "RESTORE", source, mode: 0o750, precondition: ANYTHING }] });
    assert.equal(fs.statSync(at(path)).mode & 0o7777, 0o4750, "the mode is wrong");
    assert(acl.equals((await core.volume.examine(path, 0))!.extended.acl), "the ACL is wrong");
  });

test("the single calls, like the thread, do without an owner that the user namespace does not map", async (t) => {
  const { large } = await start(t, "network");
  t.mock.method(pool, "fchown", () => Promise.reject(ioError("EINVAL")));
  const { intents, read } = sending("a", { tiny: FILES.tiny! });
  const { unowned } = await large({ intents: [{ ...intents[0]!, owner: { uid: 1234, gid: 1234 } }], read });
  assert(unowned?.has("a/tiny" as FilePath));
});

test("the deploy of the tests with kills and power cuts comes out the same on the thread", async (t) => {
  const { core } = await start(t);
  await prepare(core);
  await deploy(core);
  await checkRetry(core, await checkWhole(core, true));
});

test("I6: bytes that do not read back with their digest fail the transaction", async (t) => {
  const { large, at } = await start(t);
  const { sent, ...change } = sending("a", FILES);
  sent.all[150]! ^= 1;
  const { reason, message } = await refusal(large(change));
  assert.deepEqual([reason, message.includes("a/d/small"), fs.existsSync(at("a"))], ["CHECKSUM_MISMATCH", true, false]);
});

test("I6: so do bytes that the volume has spoiled", async (t) => {
  const { large, at } = await start(t);
  beforeFillerCalls((line) => {
    const [, staged] = /^filler read (.*\/small)$/.exec(line) ?? [];
    if (staged) fs.chmodSync(staged, 0o600);
    if (staged) fs.writeFileSync(staged, "spoiled", { flag: "r+" });
  });
  const { reason } = await refusal(large(sending("a", FILES)));
  assert.deepEqual([reason, fs.existsSync(at("a"))], ["CHECKSUM_MISMATCH", false]);
});

for (const [when, expected] of [
  ["before", /CHECKSUM_MISMATCH/],
  ["after", /PRECONDITION_FAILED/],
] as const)
  test(`I6: so does a large staged file that is spoiled ${when} its read-back`, async (t) => {
    const { large, at } = await start(t);
    const { readBack } = VolumeFiller.prototype;
    async function spoiling(this: VolumeFiller, ...given: Parameters<typeof readBack>) {
      const made = when === "after" ? await readBack.apply(this, given) : undefined;
      await given[0].write(Buffer.from("spoiled"), 500_000);
      return made ?? (await readBack.apply(this, given));
    }
    t.mock.method(VolumeFiller.prototype, "readBack", spoiling);
    assert.match((await refusal(large(sending("a", FILES)))).reason, expected);
    assert(!fs.existsSync(at("a")));
  });

for (const [name, bytes] of Object.entries({
  "a small file": FILES["d/middle"]!,
  "a larger file": randomBytes(MIB + 1),
}))
  for (const isPlanned of [true, false])
    test(`I9: a restore of ${name} ${isPlanned ? "by its record" : "by a search"} reports a damaged block, and wrong bytes from a sound block`, async (t) => {
      const { core, large, at } = await start(t);
      await large(sending("a", { file: bytes }));
      const path = "a/file" as FilePath;
      const { record, content: found } = await core.revisions.find(path, 1);
      const [content, operation] = [found!, isPlanned ? record.operation : undefined];
      const { sizeBytes } = content;
      const source = { from: "revision" as const, path, revision: 1, sizeBytes, operation, find: async () => content };
      const intent: TreeIntent = {
        path: "b" as FilePath,
        kind: "RESTORE",
        source,
        mode: 0o600,
        precondition: ANYTHING,
      };
      const assertRefused = async () => {
        core.archive.packs.emptyCaches();
        const { reason } = await refusal(large({ intents: [intent] }));
        assert.deepEqual([reason, fs.existsSync(at("b"))], ["REVISION_CORRUPT", false]);
      };
      const { read } = PackFile.prototype;
      const { mock } = t.mock.method(PackFile.prototype, "read", async function (this: PackFile, block: Block) {
        const raw = await read.call(this, block);
        return block.kind === BlockKind.contents ? raw.reverse() : raw;
      });
      await assertRefused();
      mock.restore();
      flip(stored(at(""), "history/packs/*").find((file) => fs.statSync(file).size > sizeBytes)!, 1_000);
      await assertRefused();
      await assert.rejects(buffer(core.store.readUndigested(content)), { name: "ContentCorruptError" });
    });

test("the read-back lists the chunks that the writer of a pack would cut, and can be cancelled", async (t) => {
  const { core } = await start(t);
  const bytes = randomBytes(3 * MIB);
  await using file = await core.volume.create(core.volume.control("uploads/file"));
  await file.write(bytes, 0);
  const readBack = (signal: AbortSignal) => VolumeFiller.of(core.volume)!.readBack(file, bytes.length, true, signal);
  const { sha256, chunkList } = (await readBack(t.signal))!;
  using chunker = new Chunker(bytes.length);
  const digests = [chunker.add(bytes), chunker.end()].flatMap((chunks) =>
    Array.from(chunks, (chunk) => hash("sha256", chunk, "buffer")),
  );
  assert(Buffer.concat(digests).equals(chunkList!.digests) && hash("sha256", bytes, "buffer").equals(sha256!));
  await assert.rejects(readBack(AbortSignal.abort(new Error("cancelled"))), /cancelled/);
});

test("the single calls repeat the steps that fail, and the log tells once when that goes on", async (t) => {
  const { core, large, at } = await start(t);
  beforeFillerCalls((line) => line.startsWith("filler write") && "fail");
  await large(sending("few", { one: FILES.tiny! }));
  assert.deepEqual(core.logged, []);
  await large(sending("a", Object.fromEntries(Array.from({ length: 140 }, (_, name) => [name, FILES.tiny!]))));
  assert.deepEqual([core.logged, core.left], [["stage: Error: EIO: i/o error, write"], []]);
  for (const name of ["few/one", "a/0", "a/139"]) assert(FILES.tiny!.equals(fs.readFileSync(at(name))), name);
});

test("a thread that cannot start costs only time, and one line in the log", async (t) => {
  const { core, large, whole, at } = await start(t);
  t.mock.method(Threads.prototype, "run", () => Promise.reject(ioError("EMFILE")));
  await large(sending("a", { tiny: FILES.tiny! }));
  await whole("move", "a", "b");
  assert.deepEqual([fs.readFileSync(at("b/tiny")), fs.existsSync(at("a"))], [FILES.tiny, false]);
  assert.match(core.logged.join("\n"), /^\w+: Error: EMFILE$/);
});

test("I10: a close that fails on the thread stops the replica, and the single calls do not repeat it", async (t) => {
  const { core, large, at } = await start(t);
  beforeFillerCalls((line) => /^filler close .*\/small$/.test(line) && "fail");
  const { reason } = await refusal(large(sending("a", FILES)));
  assert.deepEqual([reason, fs.existsSync(at("a"))], ["VOLUME_UNAVAILABLE", false]);
  assert.match(String((core.left[0] as Error).cause), /EIO: i\/o error, close/);
});

test("I1: the staged files are flushed before the commit", async (t) => {
  const { core, large } = await start(t);
  const { volume, archive } = core;
  const syncAll = volume.syncAll.bind(volume);
  const seen: string[] = [];
  beforeFillerCalls(() => seen.push("staged"));
  t.mock.method(volume, "syncAll", () => {
    seen.push(`flushed while ${archive.manifests.known.manifest.claims?.[0]?.state}`);
    return syncAll();
  });
  await large(sending("a", { tiny: FILES.tiny! }));
  assert(seen.includes("staged"));
  assert(seen.lastIndexOf("flushed while staging") > seen.lastIndexOf("staged"), "no flush precedes the commit");
});

test("I4: a moved file that has got other bytes or rights, with its size and time, is kept before it is replaced", async (t) => {
  const { core, large, whole, at } = await start(t);
  const names = ["same", "bytes", "mode"];
  const filesOf = (text: string) => Object.fromEntries(names.map((name) => [name, Buffer.from(text)]));
  await large(sending("a", filesOf("old")));
  await whole("move", "a", "b");
  const { atime, mtime } = fs.statSync(at("b/bytes"));
  fs.chmodSync(at("b/bytes"), 0o600);
  fs.writeFileSync(at("b/bytes"), "out");
  fs.chmodSync(at("b/bytes"), 0o446);
  fs.utimesSync(at("b/bytes"), atime, mtime);
  fs.chmodSync(at("b/mode"), 0o600);
  await large(sending("b", filesOf("new")));
  const second = await Promise.all(names.map(async (name) => String(await storedAt(core, `b/${name}`, 2))));
  assert.deepEqual(second, ["new", "out", "old"]);
});

for (const kind of [BlockKind.contents, BlockKind.revisions])
  test(`I4: a copied file is stored again before its deletion if a cached block of ${BlockKind[kind]} of its source is damaged`, async (t) => {
    const { core, large, whole, at } = await start(t);
    const bytes = FILES["d/small"]!;
    await large(sending("a", { file: bytes }));
    const pack = core.archive.manifests.known.manifest.packs[0]!;
    await whole("copy", "a", "b");
    await storedAt(core, "b/file", 1);
    const [block] = (await core.archive.packs.file(pack)).blocksOf(kind);
    flip(at(`.safefile/history/packs/${pack.name}`), block!.offset + 20);
    await large({ wholes: [{ action: "delete", path: "b" as FilePath, precondition: ANYTHING }] });
    assert.equal((await core.archive.headOf("b/file" as FilePath))?.revision, 3, "the live file was not stored again");
    assert(bytes.equals(await storedAt(core, "b/file", 2)));
  });

/** Writes, copies, moves, overwrites, deletes and restores a tree that `seed` chooses, beside another program. */
async function liveThrough({ core, large, whole, at }: Awaited<ReturnType<typeof start>>, seed: number) {
  const pick = <T>(what: string, among: readonly T[]): T =>
    among[hash("sha256", `${seed} ${what}`, "buffer").readUInt32LE() % among.length]!;
  const bytesOf = (what: string) =>
    Buffer.alloc(pick(`size ${what}`, [0, 9, 255, 256, 256, 900, 5_000, 70_000]), pick(what, [what, what, "alike"]));
  const names = Array.from(
    { length: 40 },
    (_, n) => `${pick(`in ${n}`, ["", "d/", "d/e/", "f/"])}${n}${n % 9 ? "" : "marked"}`,
  );
  const some = (what: string) => names.filter((name) => pick(`${what} ${name}`, [true, false, false, false]));
  const send = (top: string, round: string, which = names) => {
    const { intents, read } = sending(
      top,
      Object.fromEntries(which.map((name) => [name, bytesOf(`${round} ${name}`)])),
    );
    const varied = intents.map((intent) => ({
      ...intent,
      mode: pick(`mode ${round} ${intent.path}`, [undefined, 0o600, 0o644, 0o775]),
      keepRights: pick(`keeps ${round} ${intent.path}`, [true, false]),
    }));
    return large({ intents: varied, read });
  };
  const meddle = (top: string) => {
    for (const name of some(`meddled ${top}`)) {
      fs.writeFileSync(at(`${top}/${name}`), bytesOf(`outside ${name}`));
      fs.appendFileSync(at(`${top}/${name}`), "+");
      fs.utimesSync(at(`${top}/${name}`), 1e9, 1e9);
    }
  };
  const remove = (path: string) =>
    large({ wholes: [{ action: "delete", path: path as FilePath, precondition: ANYTHING }] });
  const restore = async (from: string, to: string, revision: number) => {
    const intents = names.map(async (name): Promise<TreeIntent> => {
      const path = `${from}/${name}` as FilePath;
      const { record, content } = await core.revisions.find(path, revision);
      const { sizeBytes, mode } = content!;
      const { operation } = record;
      const source = { from: "revision" as const, path, revision, sizeBytes, operation, find: async () => content! };
      return {
        path: `${to}/${name}` as FilePath,
        kind: "RESTORE",
        source,
        mode,
        mtimeNs: TIME_NS,
        precondition: ANYTHING,
      };
    });
    await large({ intents: await Promise.all(intents) });
  };

  fs.mkdirSync(at("a/f"), { recursive: true });
  fs.chmodSync(at("a/f"), 0o2750);
  await send("a", "first");
  await whole("copy", "a", "b");
  meddle("b");
  await whole("copy", "b", "c");
  await whole("move", "b", "m");
  meddle("a");
  await send("a", "second", some("overwritten"));
  await restore("c", "to", 1);
  fs.rmSync(at("to"), { recursive: true });
  await restore("to", "to", 1);
  await restore("a", "a", 1);
  await remove("c");
  await send("c", "third", some("made again"));
  meddle("m");
  await remove("m");
  await restore("m", "m", 1);
}

/** The records in all packs and the live files, without what differs from run to run: ids, present times and inodes. */
async function outcomeOf({ core, at }: Awaited<ReturnType<typeof start>>, startMs: number) {
  const { packs } = core.archive.manifests.known.manifest;
  const operations = new Map<unknown, number>();
  const lines: string[] = [];
  const steady = (name: string, value: unknown): unknown => {
    if (/operation$/i.test(name)) return operations.get(value) ?? operations.set(value, operations.size).get(value);
    if (/^(requestId|requestSha256|traceId|timeMs|firstTimeMs|dueMs|pack)$/.test(name)) return undefined;
    if (/^(inode|ctimeNs)$/.test(name)) return value !== 0n;
    if (name === "object") return undefined;
    if (typeof value === "bigint") return value > BigInt(startMs - 1_000) * 1_000_000n ? "now" : String(value);
    return value;
  };
  const add = (value: unknown) => lines.push(JSON.stringify(value, steady));
  for (const pack of packs) for await (const packed of core.archive.packs.paths(pack)) add(packed);
  for await (const entry of core.archive.headsIn("")) {
    const stat = fs.statSync(at(entry.path), { bigint: true, throwIfNoEntry: false });
    const live = stat?.isFile() && [hash("sha256", fs.readFileSync(at(entry.path))), stat.ino === entry.inode];
    add([entry, stat?.mode, live]);
  }
  return lines;
}

for (const seed of seeds(1))
  test(`the batches and the single calls store the same records, with the seed ${seed}`, async (t) => {
    const startMs = Date.now();
    // Beside other writers the batches are small, so each transaction has several.
    t.mock.method(Pipeline.prototype, "wasUsedWithin", () => true);
    const jobs = t.mock.method(VolumeFiller.prototype, "stage");
    const [inBatches, singly] = [await start(t), await start(t)];
    await liveThrough(inBatches, seed);
    assert(
      jobs.mock.calls.flatMap(({ arguments: [steps] }) => steps).length >= 8 * 40,
      "few files were staged by jobs",
    );

    t.mock.method(VolumeFiller, "of", () => undefined);
    t.mock.method(TreeReader.prototype, "map", async (items: unknown[]) => items.map(() => undefined));
    // Each file then gets its rights from a call of its own.
    const { of } = TargetDirectories.prototype;
    t.mock.method(TargetDirectories.prototype, "of", async function (this: TargetDirectories, path: string) {
      const directory = await of.call(this, path);
      return { ...directory, rights: { ...directory.rights } };
    });
    await liveThrough(singly, seed);
    const [found, expected] = [await outcomeOf(inBatches, startMs), await outcomeOf(singly, startMs)];
    assert.equal(found.length, expected.length);
    for (const [index, line] of found.entries()) assert.deepEqual(JSON.parse(line), JSON.parse(expected[index]!));
  });

test("small contents that were sent are read together", async (t) => {
  const { large } = await start(t, "network");
  const { sent, ...change } = sending("a", Object.fromEntries([..."abcdef"].map((name) => [name, randomBytes(10)])));
  await large(change);
  assert.equal(sent.reads, 1);
});

test("I1: the volume is flushed while many files are staged, and not only at the end", async (t) => {
  const { core, large } = await start(t);
  const flushes = t.mock.method(core.volume, "syncAll");
  await large(sending("a", { one: Buffer.from("1") }));
  const usual = flushes.mock.callCount();
  const bytes = randomBytes(MIB);
  await large(sending("b", Object.fromEntries(Array.from({ length: 17 }, (_, at) => [at, bytes]))));
  assert.equal(flushes.mock.callCount(), 2 * usual + 2, "the staged files pile up unflushed");
});

test("I10: a flush that fails during the staging fails the transaction, though the next one would succeed", async (t) => {
  const { core, large, at } = await start(t);
  await large(sending("a", { one: Buffer.from("1") }));
  const { mock } = t.mock.method(core.volume, "syncAll");
  mock.mockImplementationOnce(() => Promise.reject(new DurabilityError(ioError("EIO"))));
  const bytes = randomBytes(MIB);
  const files = Object.fromEntries(Array.from({ length: 9 }, (_, name) => [name, bytes]));
  const { reason } = await refusal(large(sending("b", files)));
  assert.deepEqual([reason, fs.existsSync(at("b"))], ["VOLUME_UNAVAILABLE", false]);
});

test("I12: the thread leaves what has changed since the look, and follows no link", async (t) => {
  const { core, at } = await start(t);
  fs.mkdirSync(at("d/full"), { recursive: true });
  for (const name of ["d/same", "d/changed", "d/full/new"]) fs.writeFileSync(at(name), "1");
  fs.symlinkSync("d", at("link"));
  const seen = async (path: string) => {
    const { sizeBytes, mtimeNs } = (await core.volume.peek(path as FilePath))!;
    return { sizeBytes, mtimeNs };
  };
  const steps = [
    { path: "link/same", was: await seen("d/same") },
    { path: "d/changed", was: await seen("d/changed") },
    { path: "d/full", was: "directory" as const },
    { path: "d/same", was: await seen("d/same") },
  ].map(({ path, was }) => ({ path: path as FilePath, through: "taken", was }));
  fs.appendFileSync(at("d/changed"), "2");
  const filler = VolumeFiller.of(core.volume)!;
  // Without the directory of its phase, a publisher that wakes late removes nothing (I3).
  assert.deepEqual(await filler.remove([{ ...steps[3]!, through: "missing/1" }]), [undefined]);
  assert.deepEqual(await filler.remove(steps), [undefined, undefined, undefined, "gone"]);
  assert.deepEqual(fs.readdirSync(at("d")).sort(), ["changed", "full"]);
  const link = ["linked", "link/changed" as FilePath, -1, 2, undefined, 0n, false] as const;
  const { made } = await filler.stage([link], new Uint8Array());
  assert.deepEqual([made, fs.existsSync(at(".safefile/linked"))], [[undefined], false]);
});

test("where hosts keep old names, a file that moves alone becomes a copy, and one in a directory stays the same", async (t) => {
  const { core, large, whole, at } = await start(t, "network");
  Object.defineProperty(core.volume, "keepsOldNames", { value: true });
  await large(sending("a", { file: FILES["d/small"]! }));
  const { ino } = fs.statSync(at("a/file"));
  assert.deepEqual((await whole("move", "a", "b")).warnings?.sentences, []);
  assert.equal(fs.statSync(at("b/file")).ino, ino);
  const { warnings } = await whole("move", "b/file", "b/other");
  assert.match(String(warnings?.sentences), /^b\/other is a copy .* at its old path/);
  assert.deepEqual([fs.statSync(at("b/other")).ino === ino, fs.readdirSync(at("b"))], [false, ["other"]]);
  assert(FILES["d/small"]!.equals(await storedAt(core, "b/other", 1)));
});
