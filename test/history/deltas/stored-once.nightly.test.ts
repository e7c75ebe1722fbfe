/**
 * The storage cost of changes, renames and copies that do not arrive as deltas: those of other programs, and whole
 * writes.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import fs from "node:fs";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { Layouts } from "../../../services/history/store/layouts.js";
import { bytesOf, capture, plant } from "../../capture/engine/fixture.js";
import { findingsOf, flip, stored } from "../../integrity/verify/store.js";
import { type Core, type CoreOptions, type Tamper, toWrite, USUAL, World } from "../../support/core.js";
import { beside, filesWith, forgetAtOnce, numbersOf, purge } from "../forget/fixture.js";
import { pack, policy, prune } from "../kept.js";
import { noise } from "../packs/fixture.js";
import { at, bytesIn, contentOf, readOf, spliced } from "./edits.js";

const MIB = 1024 * 1024;
/** A capture streams a file of this size. */
const LARGE_BYTES = 17 * MIB;
const OLD = noise("old", MIB);
const NEW = spliced(OLD, 500_000, 10, noise("new", 3000));

async function site(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  const core = await world.core({ ...options, config: { compactBytesPerSecond: 0, ...options.config } });
  const { root } = world;
  const storedBytes = () =>
    bytesIn(root, "history/packs/*") + bytesIn(root, "history/contents/*/*") + bytesIn(root, "objects/*/*");
  const growthBy = async (work: () => Promise<unknown>): Promise<number> => {
    const before = storedBytes();
    await work();
    return storedBytes() - before;
  };
  return { world, root, core, storedBytes, growthBy };
}

const assertHolds = async (core: Core, path: string, revision: number, bytes: Buffer): Promise<void> =>
  assert(bytes.equals(await readOf(core, await contentOf(core, path, revision))), `revision ${revision} of ${path}`);

async function writeTree({ submit }: Core, path: string, bytes: Buffer): Promise<void> {
  const source = { from: "sent", offset: 0, sizeBytes: bytes.length, sha256: hash("sha256", bytes, "buffer") } as const;
  const large = { intents: [{ ...toWrite(path, ""), source }], read: () => Readable.from([bytes]) };
  await submit({ ...USUAL, intents: [], large });
}

test("a capture stores the changes of a large file and makes no copy, also while its path is hot", async (t) => {
  const { root, core, growthBy } = await site(t);
  const versions = [noise("large", LARGE_BYTES)];
  plant(root, { large: versions[0]! });
  await capture(core);
  await pack(core);
  const added = [4096, 3 * MIB, 0];
  for (const addedBytes of added) {
    versions.push(spliced(versions.at(-1)!, 5 * MIB, 100, noise(addedBytes, addedBytes)));
    plant(root, { large: versions.at(-1)! });
    assert((await growthBy(() => capture(core))) < addedBytes + 10_000);
  }
  assert((await growthBy(() => fs.promises.utimes(`${root}/large`, 1, 1).then(() => capture(core)))) < 3000);
  for (const [index, bytes] of versions.entries()) await assertHolds(core, "large", index + 1, bytes);
  assert.deepEqual([stored(root, "fenced/*.capture"), core.logged], [[], []]);
});

test("whole writes, large transactions and the changes that they find store their new bytes in their first pack", async (t) => {
  const { root, core, growthBy } = await site(t);
  const versions = [OLD];
  const next = (): Buffer =>
    versions[versions.push(spliced(versions.at(-1)!, 9999 * versions.length, 5, noise(1, 50))) - 1]!;
  await core.write("a", OLD);
  await pack(core);
  for (const write of [(bytes: Buffer) => core.write("a", bytes), (bytes: Buffer) => writeTree(core, "a", bytes)]) {
    const grownBytes = await growthBy(async () => {
      for (const _twice of [1, 2]) await write(next());
      plant(root, { a: next() });
      await write(next());
      await pack(core);
    });
    assert(grownBytes < 10_000, `${grownBytes} bytes`);
  }
  for (const [index, bytes] of versions.entries()) await assertHolds(core, "a", index + 1, bytes);
  await core.remove("a");
  await pack(core);
  assert((await growthBy(() => core.write("a", NEW).then(() => pack(core)))) < 10_000, "written anew after a delete");
});

test("renamed and copied files cost their records, whichever name comes first, and outlive their first names", async (t) => {
  const { root, core, growthBy, storedBytes } = await site(t);
  const files = Object.fromEntries(Array.from({ length: 200 }, (_, at) => [`f${at}`, noise(at, 20_000)]));
  Object.assign(files, { large: noise("large", LARGE_BYTES), log: OLD });
  plant(`${root}/m`, files);
  await capture(core);
  const onceBytes = storedBytes();
  const changes = [
    () => fs.renameSync(`${root}/m`, `${root}/z`),
    () => fs.renameSync(`${root}/z`, `${root}/a`),
    () => fs.cpSync(`${root}/a`, `${root}/b`, { recursive: true }),
    () => fs.cpSync(`${root}/a`, `${root}/c`, { recursive: true }),
  ];
  for (const change of changes) {
    change();
    assert((await growthBy(() => capture(core))) < 100_000, String(change));
  }
  fs.appendFileSync(`${root}/b/log`, "last line");
  fs.renameSync(`${root}/b/log`, `${root}/b/log.1`);
  assert((await growthBy(() => capture(core))) < 5000, "a rotated log");
  fs.rmSync(`${root}/a`, { recursive: true });
  await capture(core);
  await forgetAtOnce(core);
  for (const _twice of [1, 2]) await core.history.compact();
  await prune(core);
  assert.deepEqual([await numbersOf(core, "m/f0"), await numbersOf(core, "a/large")], [[], []]);
  assert(storedBytes() < 1.05 * onceBytes);
  for (const [name, bytes] of Object.entries(files)) assert(bytes.equals(await bytesOf(core, `c/${name}`)), name);
  assert.deepEqual(await findingsOf(core), []);
});

test("a file that another replica has just captured lends, and a replica that hangs only costs a copy", async (t) => {
  const { world, root, core, storedBytes } = await site(t, { config: { heartbeatMs: 1000 } });
  const other = await world.core();
  const bytes = noise("large", LARGE_BYTES);
  plant(root, { a: bytes });
  await beside([core], capture(other));
  fs.renameSync(`${root}/a`, `${root}/b`);
  await beside([other], capture(core));
  assert(storedBytes() < LARGE_BYTES + 10_000);
  const hasty = await world.core({ config: { heartbeatMs: 50 } });
  await hasty.write("b", OLD);
  plant(root, { b: bytes });
  assert.deepEqual(await capture(hasty), ["changed b"]);
  assert.match(String(hasty.logged), /replica/);
  assert(bytes.equals(await bytesOf(hasty, "b")));
});

test("a read takes few hops after many captures without a merge, and none of them stores the file anew", async (t) => {
  const { root, core, storedBytes } = await site(t);
  const versions = [OLD.subarray(0, 300_000)];
  for (let revision = 1; revision <= 70; revision++) {
    plant(root, { a: versions.at(-1)! });
    await capture(core);
    const { record } = await core.revisions.find(at("a"), revision);
    const layouts = new Layouts(core.history.packs, core.history.manifests.known.manifest);
    assert((await layouts.at({ operation: record.operation, path: at("a"), revision })).deltaBases.length <= 32);
    versions.push(spliced(versions.at(-1)!, 4000 * revision, 10, noise(revision, 20)));
  }
  assert(storedBytes() < 450_000);
  // The first dependent and the ends of the shortcuts are deltas against the first revision.
  await purge(core, "a", { revision: 1 });
  assert(storedBytes() < 450_000, "the bytes of the first revision were handed over once");
  for (let revision = 2; revision <= 70; revision++) await assertHolds(core, "a", revision, versions[revision - 1]!);
});

test("a purge removes the bytes that only its revision had, and names the revisions that keep the others", async (t) => {
  const { root, core } = await site(t);
  const secret = "password=correct-horse-battery";
  plant(root, { dump: spliced(OLD, 1000, 0, Buffer.from(secret)) });
  await capture(core);
  plant(root, { dump: OLD });
  await capture(core);
  fs.cpSync(`${root}/dump`, `${root}/copy`);
  await capture(core);
  const { remaining } = await purge(core, "dump", { revision: 1 });
  assert.deepEqual(
    remaining.map(({ path, revision, reason }) => `${path} ${revision} ${reason}`),
    ["copy 1 SHARED_BYTES", "dump 2 SHARED_BYTES"],
  );
  assert.deepEqual(await filesWith(core, root, secret), []);
  await assertHolds(core, "copy", 1, OLD);
});

test("nothing borrows from a damaged revision, even if a cache has its block", async (t) => {
  const { world, root, core } = await site(t);
  plant(root, { captured: OLD, written: NEW });
  await capture(core);
  for (const path of ["captured", "written"]) await bytesOf(core, path);
  const [file] = stored(root, "history/packs/*[0-9]");
  for (const offset of [1000, MIB + 600_000]) flip(file!, offset);
  const files = { captured: spliced(OLD, MIB, 0, Buffer.from("more")), copy: OLD };
  plant(root, files);
  await capture(core);
  await core.write("written", Buffer.concat([NEW, NEW]));
  await pack(core);
  const other = await world.core();
  for (const [path, bytes] of Object.entries({ ...files, written: Buffer.concat([NEW, NEW]) }))
    assert(bytes.equals(await bytesOf(other, path)), path);
});

test("H15: a copy whose twin is purged before the capture commits is stored whole", async (t) => {
  const { world, root, core } = await site(t);
  plant(root, { a: OLD });
  await capture(core);
  await core.write("kept", "a path with a head is not read again after a purge");
  await core.history.compact();
  await core.history.compact();
  fs.cpSync(`${root}/a`, `${root}/kept`);
  const { maintain } = core.history;
  const { mock } = t.mock.method(core.history, "maintain", async (...given: Parameters<typeof maintain>) => {
    mock.restore();
    await purge(core, "a", { keepsLive: true, isRecursive: true });
    return await core.history.maintain(...given);
  });
  await capture(core, "kept");
  assert.deepEqual(await numbersOf(core, "a"), []);
  assert(OLD.equals(await bytesOf(await world.core(), "kept")));
});

test("a capture whose new bytes do not read back stores nothing", async (t) => {
  let isFlipping = false;
  const tamper: Tamper = {
    createWith: (real, name, ...rest) => {
      if (isFlipping) for (const file of stored(root, "fenced/*.capture")) flip(file, 5);
      return real.createWith(name, ...rest);
    },
  };
  const { root, core } = await site(t, { tamper });
  plant(root, { a: OLD });
  await capture(core);
  const grown = Buffer.concat([OLD, noise("more", 3 * MIB)]);
  plant(root, { a: grown });
  isFlipping = true;
  await assert.rejects(capture(core), /do not read back/);
  assert.deepEqual([await numbersOf(core, "a"), stored(root, "fenced/*.capture")], [[1], []]);
  isFlipping = false;
  await capture(core);
  await assertHolds(core, "a", 2, grown);
});

test("retention in the background frees a lender of which little is needed", async (t) => {
  const { root, core, storedBytes } = await site(t);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  for (const bytes of [OLD, OLD.subarray(0, 100_000), OLD.subarray(0, 99_000)]) {
    plant(root, { a: bytes });
    await capture(core);
  }
  await core.history.runPeriodic();
  assert(storedBytes() < 200_000);
  await assertHolds(core, "a", 3, OLD.subarray(0, 99_000));
});

test("I19: the lenders of a head stay while the pack with the next revision is away", async (t) => {
  const { world, root, core } = await site(t);
  const versions = Array.from({ length: 36 }, (_, at) => spliced(OLD.subarray(0, 100_000), 50_000, 0, noise(at, 9)));
  const names: string[] = [];
  for (const bytes of versions) {
    plant(root, { a: bytes });
    await capture(core);
    names.push(core.history.manifests.known.manifest.packs.at(-1)!.name);
  }
  // Revision 34 has taken a shortcut to revision 1.
  const file = `${root}/.safefile/history/packs/${names[33]}`;
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  await core.history.pin(at("a"), 34, true);
  fs.renameSync(file, `${root}/away`);
  const other = await world.core();
  await other.history.applyRetention({ path: at("a"), dryRun: false });
  fs.renameSync(`${root}/away`, file);
  await assertHolds(await world.core(), "a", 34, versions[33]!);
});
