import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { monotonicFactory } from "ulid";
import { incarnationBytes } from "../../../services/model/operation.js";
import { Catalog } from "../../../services/monitoring/audit/catalog.js";
import { ChainWriter } from "../../../services/monitoring/audit/chain-writer.js";
import { type AuditEntry, type CallEntry, decodeEntry } from "../../../services/monitoring/audit/entry.js";
import { Follower } from "../../../services/monitoring/audit/follower.js";
import { callsBefore } from "../../../services/monitoring/audit/listing.js";
import {
  bookkeepingIn,
  incarnationOfChain,
  readSegment,
  segmentsOf,
} from "../../../services/monitoring/audit/segment.js";
import { Trail } from "../../../services/monitoring/audit/trail.js";
import { verifyTrail } from "../../../services/monitoring/audit/verifier.js";
import { encodeFrameHeader, type Frame } from "../../../services/storage/journal/frame.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempVolume } from "../../support/volume.js";

const DAY_MS = 24 * 3_600_000;
/** Segments have 4 KiB. */
const LIMITS = { auditKeepMs: 16 * DAY_MS, auditBytesMax: 65_536 };
const ulid = monotonicFactory();
const callOf = (path: string): CallEntry => ({ kind: "call", identity: "cn:alice", method: "M", paths: [path] });

async function open(t: TestContext, kind: "local" | "network" = "local") {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = await PosixVolume.open(root, kind, assert.ifError);
  cleanup.defer(() => volume.close());
  const directory = path.join(root, ".safefile/audit");
  const filesOf = (chain: string) =>
    readdirSync(path.join(directory, chain))
      .sort()
      .map((leaf) => path.join(directory, chain, leaf));
  const begin = async (calls: number) => {
    const chain = ulid();
    const journal = { end: { sequence: 0 } };
    const report = { anchored: () => undefined, written: () => undefined, failed: assert.ifError };
    const trail = new Trail(new Catalog(volume), chain, journal, LIMITS, report);
    const record = (count: number): Promise<string> => {
      for (let at = 0; at < count; at++) trail.record(callOf(`file-${at}`));
      return trail.seal();
    };
    return { chain, journal, trail, record, anchor: await record(calls) };
  };
  const problems = async (...anchors: string[]) => (await verifyTrail(volume, anchors, t.signal)).problems.join("\n");
  const list = (damaged = new Set<string>()) =>
    collect(callsBefore(new Catalog(volume), { timeMs: 1e15, chain: "", sequence: 0 }, 0, damaged));
  return { root, volume, directory, filesOf, begin, problems, list };
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

test("each manipulation is found, or is one that the manual says needs an anchor", async (t) => {
  const { root, volume, directory, filesOf, begin, problems } = await open(t);
  const old = await begin(50);
  await old.trail.close();
  const newest = await begin(50);
  await newest.trail.close();
  assert.equal(await problems(old.anchor, newest.anchor), "");
  const copy = path.join(root, "copy");
  cpSync(directory, copy, { recursive: true });
  const after = async (change: () => unknown, ...anchors: string[]): Promise<string> => {
    await change();
    const found = await problems(...anchors);
    rmSync(directory, { recursive: true, force: true });
    cpSync(copy, directory, { recursive: true });
    return found;
  };

  // Each single call, with checksums that are right again.
  for (const { chain } of [old, newest])
    for (const segment of await segmentsOf(volume, chain)) {
      const { frames = [] } = (await readSegment(volume, segment)) ?? {};
      const id = incarnationBytes(incarnationOfChain(chain));
      const problemsWith = (some: readonly Frame[]): Promise<string> => {
        const bytes = Buffer.concat(some.flatMap((each) => [encodeFrameHeader(each, id), each.payload]));
        writeFileSync(path.join(root, ".safefile", segment.name), bytes);
        return problems();
      };
      for (const [at, frame] of frames.entries()) {
        if (decodeEntry(frame.payload)?.kind !== "call") continue;
        const payload = Buffer.from(Buffer.from(frame.payload).toString().replace("alice", "other"));
        assert.match(await problemsWith(frames.with(at, { ...frame, payload })), /does not have the hash/);
        assert.match(await problemsWith(frames.toSpliced(at, 1)), /are missing/);
        assert.match(await problemsWith(frames.toSpliced(at, 0, frame)), /follows entry/);
      }
      assert.equal(await problemsWith(frames), "");
    }

  const files = filesOf(old.chain);
  assert(files.length >= 3);
  for (const file of files) {
    assert.match(await after(() => rmSync(file)), /are missing/);
    assert.match(await after(() => truncateSync(file, 300)), /are missing/);
    assert.match(await after(() => writeFileSync(file, readFileSync(file).fill(1, 60, 61))), /no valid entry/);
    assert.match(await after(() => writeFileSync(file, "more", { flag: "a" })), /no valid entry/);
    assert.match(await after(() => renameSync(file, file.replace(/\.1(\d+\.log)$/, ".9$1"))), /the file's name/);
  }

  const remove = (chain: string) => () => rmSync(path.join(directory, chain), { recursive: true });
  const rewrite = (chain: string) => async () => {
    const entries: AuditEntry[] = [];
    for (const segment of await segmentsOf(volume, chain))
      for (const { payload } of (await readSegment(volume, segment))?.frames ?? [])
        entries.push(decodeEntry(payload) as AuditEntry);
    remove(chain)();
    await using writer = new ChainWriter(volume, chain, LIMITS);
    for (const [at, entry] of entries.entries()) writer.append(at === 7 ? callOf("harmless") : entry, entry.timeMs);
    await writer.flush();
  };
  assert.match(await after(remove(old.chain)), /Entries 1 to \d+ of chain \w+ are missing/);
  assert.match(await after(rewrite(old.chain)), /does not match a seal/);
  // No other chain has sealed the newest one.
  const cutOff = () => rmSync(filesOf(newest.chain).at(-1) as string);
  for (const change of [remove(newest.chain), rewrite(newest.chain), cutOff, remove("")]) {
    assert.equal(await after(change), "");
    assert.match(await after(change, newest.anchor), /are missing|does not match its anchor/);
  }
});

test("a write that a power cut tore is no damage, even when another replica has seen it whole", async (t) => {
  const { filesOf, begin, problems, list } = await open(t);
  const { chain, trail } = await begin(1);
  const [file = ""] = filesOf(chain);
  const durableBytes = statSync(file).size;
  for (const name of "abc") trail.record(callOf(name));
  await trail.flush();
  await (await begin(0)).trail.close();
  const bytes = readFileSync(file);
  for (let at = durableBytes; at < bytes.length; at += 37)
    for (const torn of [bytes.subarray(0, at), Buffer.from(bytes).fill(0, durableBytes, at)]) {
      writeFileSync(file, torn);
      const damaged = new Set<string>();
      await list(damaged);
      assert.deepEqual([await problems(), [...damaged]], ["", []]);
    }
});

test("a seal does not cover changes that are open or in doubt, and their chain gets no end", async (t) => {
  const { volume, begin } = await open(t);
  const { chain, trail, journal, record } = await begin(0);
  journal.end.sequence = 3;
  const change = trail.beginChange();
  journal.end.sequence = 9;
  await record(5);
  trail.endChange(change, "an operation");
  await trail.close();
  const [segment] = await segmentsOf(volume, chain);
  const entries = await bookkeepingIn(volume, segment!);
  assert.deepEqual(entries.flatMap((each) => (each.kind === "seal" ? each.coverage : [])).slice(1), [
    { record: 3, entry: 2, doubts: [] },
    { record: 9, entry: 9, doubts: ["an operation"] },
  ]);
  assert.notEqual(entries.at(-1)?.kind, "end");
});

test("while too many entries wait, changes are refused and other calls are counted", async (t) => {
  const { begin, list } = await open(t);
  const { trail } = await begin(0);
  for (let at = 0; at < 20; at++) trail.record(callOf("x".repeat(2 ** 20)));
  trail.record({ ...callOf("under way"), outcome: "COMMITTED" });
  assert.equal(trail.refusal?.reason, "VOLUME_UNAVAILABLE");
  await trail.close();
  const [counted, change] = await list();
  assert.deepEqual([trail.refusal, counted?.call.count, change?.call.paths], [undefined, 4, ["under way"]]);
});

test("retention keeps the limits through restarts, and is told from a manipulation", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const { volume, directory, filesOf, begin, problems, list } = await open(t);
  const steady = await begin(1);
  let other = await begin(1);
  const { position } = await Follower.fromNow(new Catalog(volume));
  for (let round = 1; round <= 30; round++) {
    // The size decides at first, then the age.
    t.mock.timers.tick(round <= 15 ? 3_600_000 : 3 * DAY_MS);
    if (round % 4 === 0) other = await other.trail.close().then(() => begin(0));
    for (const { record } of [steady, other]) await record(round <= 15 ? 40 : 1);
    const [during] = await Promise.all([problems(), steady.trail.retain(Date.now()), other.trail.retain(Date.now())]);
    assert.equal(during + (await problems()), "", `round ${round}`);
    const sizeBytes = readdirSync(directory)
      .flatMap(filesOf)
      .reduce((sum, file) => sum + statSync(file).size, 0);
    assert(sizeBytes < LIMITS.auditBytesMax + 8_192, `${sizeBytes} bytes in round ${round}`);
  }
  assert.equal((await list()).at(-1)?.timeMs, Date.now() - 15 * DAY_MS);
  assert.match(await problems(steady.anchor), /cannot be compared/);
  const late = Follower.from(new Catalog(volume), position)?.follow(10, t.signal);
  assert.equal((await late?.next())?.value.followed, "gap");
  assert.equal(
    (await Follower.fromNow(new Catalog(volume))).position.split(" ").length,
    3,
    "ended chains are left out",
  );
  rmSync(filesOf(steady.chain)[0] as string);
  await steady.record(1).then(() => steady.trail.retain(Date.now()));
  assert.match(await problems(), /are missing/);
});

test("the record of a removal outlasts its own chain while a seal names what was removed", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const { directory, begin, problems } = await open(t);
  await (await begin(1)).trail.close();
  const witness = await begin(0);
  for (let round = 0; round < 3; round++) {
    t.mock.timers.tick(LIMITS.auditKeepMs + 1);
    const { chain, trail } = await begin(1);
    await trail.retain(Date.now());
    await trail.close();
    assert.deepEqual([readdirSync(directory).sort(), await problems()], [[witness.chain, chain], ""]);
  }
});

test("a listing is in order and complete when clocks were set back, from any entry on", async (t) => {
  const { volume, list } = await open(t, "network");
  for (const step of [7, 11, 0]) {
    await using writer = new ChainWriter(volume, ulid(), LIMITS);
    for (let at = 0; at < 30; at++) writer.append(callOf(`${step} ${at}`), 1_000 + ((at * step) % 70));
    await writer.flush();
  }
  const all = await list();
  assert.equal(new Set(all.map(({ call }) => call.paths[0])).size, 90);
  assert.deepEqual(
    all,
    all.toSorted((left, right) => right.timeMs - left.timeMs),
  );
  const catalog = new Catalog(volume);
  for (const [at, key] of all.entries())
    assert.deepEqual(await collect(callsBefore(catalog, key, 0, new Set())), all.slice(at + 1));
});
