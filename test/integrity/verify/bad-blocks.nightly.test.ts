import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { after, afterEach, type TestContext, test } from "node:test";
import { Verification } from "../../../services/integrity/verify/verification.js";
import { Verifier } from "../../../services/integrity/verify/verifier.js";
import { prune } from "../../history/kept.js";
import { listOf, noise } from "../../history/packs/fixture.js";
import { Cleanup } from "../../support/cleanup.js";
import { type Core, ioError, type Tamper, World } from "../../support/core.js";
import { startRedis } from "../../support/redis.js";
import { tempVolume } from "../../support/volume.js";
import { failReads, failReadsWhere, forgetBadSectors, makeUnreadable, unreadableIn } from "../bad-sectors.js";
import { findingsOf, flip, NO_INCIDENTS, revisionOf, SMALL, stored } from "./store.js";

const shared = Cleanup.of({ after });
const redis = await startRedis({ cleanup: shared });
afterEach(forgetBadSectors);

const bytesOf = (name: string): Buffer => noise(name, name === "object" ? 100_000 : 20_000);
const destroy = (file: string, name: string): void =>
  makeUnreadable(file, readFileSync(file).indexOf(bytesOf(name).subarray(10_000, 10_032)));
const leftBy = async (core: Core): Promise<string> =>
  (await findingsOf(core)).flatMap(({ repaired, message }) => (repaired ? [] : message)).join("\n");

async function start(t: TestContext, tamper: Tamper = {}) {
  const cleanup = Cleanup.of(t);
  const world = new World(cleanup, await tempVolume(cleanup), redis);
  const core = await world.core({ tamper });
  for (const name of ["object", "a", "b", "c"]) await core.write(name, bytesOf(name));
  const all = (pattern: string): string[] => stored(world.root, pattern);
  const badDirectories = () => unreadableIn(`${world.root}/.safefile`).map((name) => name.split("/")[0]);
  return { world, core, all, badDirectories, segment: all("journal/*/*")[0]! };
}

test("I18: unreadable blocks of a pack, a head table and a manifest are mended, but not in a dry run", async (t) => {
  const { world, core, all, badDirectories } = await start(t);
  await core.history.compact();
  destroy(all("history/packs/*[0-9]")[0]!, "b");
  makeUnreadable(all("history/manifests/*[0-9]").at(-1)!, 0);
  const other = await world.core();
  makeUnreadable(all("history/packs/*.heads")[0]!, 0);
  assert.match((await findingsOf(core, { dryRun: true }))[0]!.message, /unreadable bytes/);
  assert.deepEqual(badDirectories(), ["history", "history", "history"]);
  assert.equal(await leftBy(core), "");
  assert.deepEqual(badDirectories(), ["found", "found", "found"]);
  await prune(core);
  assert.deepEqual([await findingsOf(core), await revisionOf(other, "b", 1)], [[], bytesOf("b")]);
});

test("I18: an open segment is salvaged only by its own replica, and loses one record", async (t) => {
  const { world, core, segment, badDirectories } = await start(t);
  const other = await world.core();
  destroy(segment, "b");
  assert.match(await leftBy(other), /Its replica may still write to it/);
  assert.deepEqual(badDirectories(), ["journal"]);
  assert.match(await leftBy(core), /Record 3 does not read back/);
  assert.deepEqual(badDirectories(), ["found"]);
  await core.write("d", bytesOf("d"));
  await prune(core);
  for (const name of ["a", "c", "d"]) assert.deepEqual(await revisionOf(other, name, 1), bytesOf(name));
  assert.deepEqual(core.left, []);
});

test("an object without a copy is salvaged once the volume has room, and compaction goes on", async (t) => {
  let isFull = true;
  const { core, all, badDirectories } = await start(t, {
    create: (real, name, mode) =>
      isFull && name.at.endsWith(".salvaged") ? Promise.reject(ioError("ENOSPC")) : real.create(name, mode),
  });
  await core.write("object", "replaced");
  const object = all("objects/*/*")[0]!;
  makeUnreadable(object, 8192);
  assert.match(await leftBy(core), /Make room/);
  assert.deepEqual(badDirectories(), ["objects"]);
  isFull = false;
  assert.match(await leftBy(core), /does not match its digest/);
  assert.deepEqual(readFileSync(object), bytesOf("object").fill(0, 8192, 12_288));
  await prune(core);
});

test("I19: neither a passing error nor an outage turns into zeros", async (t) => {
  const { core, all, segment } = await start(t);
  let errors = 3;
  failReads(segment, { to: 4096, fails: () => errors-- > 0 });
  assert.deepEqual(await findingsOf(core), []);
  for (const file of all("**")) if (statSync(file).isFile()) failReads(file);
  await assert.rejects(findingsOf(core), /the disk or the mount is failing/);
  forgetBadSectors();
  assert.deepEqual([await findingsOf(core), all("found/*")], [[], []]);
});

test("I19: failures that come and go are an outage, even beside a block that always fails", async (t) => {
  const { core, all } = await start(t);
  await core.history.compact();
  const pack = all("history/packs/*[0-9]")[0]!;
  failReads(pack, { from: 8192, to: 12_288 });
  let reads = 0;
  failReadsWhere((file) => file === pack && ++reads % 7 === 0);
  await assert.rejects(findingsOf(core), /fail at some times and succeed at others/);
  assert.deepEqual(all("found/*"), []);
});

test("I19: a pack of which no part reads stays as it is", async (t) => {
  const { core, all } = await start(t);
  await core.history.compact();
  failReads(all("history/packs/*[0-9]")[0]!);
  assert.match(await leftBy(core), /No part of .* can be read/);
  assert.deepEqual(all("found/*"), []);
});

test("I19: a verification that begins by itself only reports a bad block", async (t) => {
  const { core, all } = await start(t);
  await core.history.compact();
  destroy(all("history/packs/*[0-9]")[0]!, "b");
  const limits = { ...SMALL, verifyMs: 0, verifyBytesPerSecond: 0, incarnationDeadMs: 60_000 };
  const verifier = new Verifier(core, limits, NO_INCIDENTS, { verified() {}, warn: assert.fail });
  const request = { tree: "", dryRun: false, resume: false, bytesPerSecond: 0, signal: t.signal } as const;
  const before = all("history/packs/*");
  assert.match(JSON.stringify(await listOf(verifier.verify(request, true))), /left as it is.*run `safefile verify`/);
  assert.deepEqual([all("found/*"), all("history/packs/*")], [[], before]);
});

test("I18: ENODATA and EILSEQ from a read are bad blocks", async (t) => {
  const { core, all, badDirectories } = await start(t);
  await core.history.compact();
  failReads(all("history/packs/*[0-9]")[0]!, { from: 8192, to: 12_288, code: "ENODATA" });
  failReads(all("history/manifests/*[0-9]").at(-1)!, { code: "EILSEQ" });
  assert.equal(await leftBy(core), "");
  assert.deepEqual(badDirectories(), ["found", "found"]);
});

test("I19: a block that reads again once the copy is written keeps its bytes", async (t) => {
  const { core, all, segment } = await start(t);
  const before = readFileSync(segment);
  const isCopied = () => all("fenced/*.salvaged").some((draft) => statSync(draft).size === before.length);
  failReads(segment, { to: 4096, fails: () => !isCopied() });
  assert.equal(await leftBy(core), "");
  assert(before.equals(readFileSync(segment)));
});

test("I19: a file that fails for megabytes stays as it is", async (t) => {
  const { core, all } = await start(t);
  const huge = `${all("closed")[0]}/${"0".repeat(26)}`;
  writeFileSync(huge, Buffer.alloc(9 * 2 ** 20, 1));
  failReads(huge);
  assert.match(await leftBy(core), /More than 8 MiB/);
  assert.deepEqual(all("found/*"), []);
});

test("the baton of the history is never replaced, because replicas commit by renaming it", async (t) => {
  const { core, all, badDirectories } = await start(t);
  await core.history.compact();
  makeUnreadable(all("history/baton.*")[0]!, 0);
  assert.deepEqual([await findingsOf(core), badDirectories()], [[], ["history"]]);
});

test("I9: a record that only the second pass over a journal finds is checked, too", async (t) => {
  const { core, all, segment } = await start(t);
  flip(all("objects/*/*")[0]!, 0);
  const sound = flip(segment, 60);
  const run = new Verification(core, { ...SMALL, tree: "", dryRun: true, bytesPerSecond: 0, signal: t.signal });
  // Each pass begins by reading the manifest.
  const { manifests } = core.history;
  const current = manifests.current.bind(manifests);
  t.mock.method(manifests, "current", () => {
    if (run.counts.revisions === 3) writeFileSync(segment, sound, { flag: "r+" });
    return current();
  });
  assert.deepEqual([(await listOf(run.findings())).map(({ path }) => path), run.counts.revisions], [["object"], 4]);
});
