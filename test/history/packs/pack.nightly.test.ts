import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BlockKind } from "../../../services/history/packs/block.js";
import { openHeader } from "../../../services/history/packs/envelope.js";
import { parseKeys } from "../../../services/history/packs/keys.js";
import {
  ContentMismatchError,
  PackDamagedError,
  PackMissingError,
  PackRefusedError,
} from "../../../services/history/packs/pack.js";
import { Packs } from "../../../services/history/packs/packs.js";
import { Throttle } from "../../../services/history/packs/throttle.js";
import { inline, type Work } from "../../../services/history/packs/work.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { FakeDisk } from "../../sim/fake-disk.js";
import { FakeVolume } from "../../sim/fake-volume.js";
import { digested, listOf, newWriter, noise, packFixture, packOf, readOf, recordOf } from "./fixture.js";

const MIB = 1024 * 1024;
const keyOf = (seed: string) => parseKeys(noise(seed, 32).toString("hex"));

test("a content larger than the memory of the writer is packed", { timeout: 900_000 }, async (t) => {
  const mebibytes = Number(process.env.SAFEFILE_TEST_PACK_MIB ?? 256);
  const first = noise("large", MIB);
  function* parts(): Generator<Buffer> {
    for (let number = 0; number < mebibytes; number++) {
      const part = Buffer.from(first);
      for (let at = 0; at < MIB; at += 4096) part.writeUInt32LE(number, at);
      yield part;
    }
  }
  const digest = createHash("sha256");
  for (const part of parts()) digest.update(part);
  const content = { sha256: digest.digest(), sizeBytes: mebibytes * MIB };
  const beforeKib = process.resourceUsage().maxRSS;
  await using writer = await newWriter(new Packs((await packFixture(t)).volume));
  const body = await writer.addContent(content, parts);
  const changes = [{ record: recordOf("f", 1, content), body, externalBody: [] }];
  await writer.addPath({ path: "f" as FilePath, ranges: [], changes });
  await writer.finish();
  const grownMib = Math.round((process.resourceUsage().maxRSS - beforeKib) / 1024);
  t.diagnostic(`${mebibytes} MiB took ${grownMib} MiB more memory`);
  assert(grownMib < 160, `${grownMib} MiB`);
});

for (const keys of [[], keyOf("a")])
  test(`contents of every size read back, whole and in part, with ${keys.length} keys`, async (t) => {
    const packs = new Packs((await packFixture(t)).volume, { keys });
    const revisions = [0, 1, 65_536, 65_537, MIB / 2, 2 * MIB, 2 * MIB + 1].map((size) => noise(size, size));
    revisions.push(Buffer.alloc(MIB));
    const ref = await packOf(packs, { "ä/b c": revisions });
    for (const [at, bytes] of revisions.entries()) {
      assert(bytes.equals(await readOf(packs, ref, "ä/b c", at + 1)));
      assert(bytes.subarray(65_000, 665_000).equals(await readOf(packs, ref, "ä/b c", at + 1, 65_000, 600_000)));
    }
  });

test("versions with insertions, and copies, cost little more than one version", async (t) => {
  const packs = new Packs((await packFixture(t)).volume);
  const versions = [noise("first", 2 * MIB)];
  for (let version = 1; version < 6; version++) {
    const before = versions.at(-1)!;
    const parts = Array.from({ length: 64 }, (_, at) => before.subarray(at * 33_000, (at + 1) * 33_000));
    versions.push(Buffer.concat(parts.flatMap((part) => [Buffer.from(`edit ${version}`), part])));
  }
  const ref = await packOf(packs, { a: versions, copy: versions });
  // Deduplication leaves less than half of a path. Only the order lets the compressor remove the rest.
  assert((await packs.file(ref)).blocksOf(BlockKind.contents).length <= 12);
  assert(ref.sizeBytes < 2.5 * MIB, `${ref.sizeBytes}`);
  assert(versions[4]!.equals(await readOf(packs, ref, "copy", 5)));
});

test("a path with more revisions than a block holds is found, and damage is not taken for removal", async (t) => {
  const { volume, directory } = await packFixture(t);
  const packs = new Packs(volume);
  const hot = "hot" as FilePath;
  const ref = await packOf(packs, {
    a: [noise(1, 9)],
    hot: Array.from({ length: 1500 }, (_, at) => noise(at, 9)),
    z: [],
  });
  const { changes } = (await packs.path(ref, hot))!;
  assert.equal(changes.length, 1500);
  for (const [at, change] of changes.entries()) {
    const { operation } = change.record;
    assert.equal((await packs.find(ref, hot, { revision: 1500 - at }))?.record.operation, operation);
    if (at % 50 > 0) continue;
    assert.deepEqual(await packs.find(ref, hot, { operation }), change);
    assert.deepEqual(await packs.receipt(ref, operation), change.record);
  }
  for (const revision of [0, 1501]) assert.equal(await packs.find(ref, hot, { revision }), undefined);
  assert.deepEqual(await packs.ranges(ref, "none" as FilePath), []);
  assert.deepEqual((await listOf(packs.paths(ref))).map(({ path }) => path).sort(), ["a", "hot", "z"]);

  const bytes = readFileSync(`${directory}/${ref.name}`);
  bytes[(await packs.file(ref)).blocksOf(BlockKind.revisions)[1]!.offset + 20]! ^= 1;
  writeFileSync(`${directory}/${ref.name}`, bytes);
  await assert.rejects(listOf(packs.paths(ref)), PackDamagedError);
  const paths = await listOf(packs.paths(ref, { onDamage: () => undefined }));
  assert.deepEqual(paths.find(({ path }) => path === hot)?.ranges, []);
});

test("a flipped bit in any byte of a pack is noticed, on the simulated volume", async () => {
  const volume = new FakeVolume(new FakeDisk("ordered", () => Date.now()), "local", "boot");
  for (const name of ["history", "history/packs"]) await volume.makeDirectory(volume.control(name));
  const packs = new Packs(volume, { work: inline, keys: keyOf("a") });
  const ref = await packOf(packs, { a: [noise(1, 40)] });
  const readAll = (reader: Packs) => Promise.all([readOf(reader, ref, "a", 1), listOf(reader.receipts(ref))]);
  await using handle = await volume.openWrite(volume.control(`history/packs/${ref.name}`));
  const byte = Buffer.alloc(1);
  for (let at = 0; at < ref.sizeBytes; at++) {
    await handle.read(byte, at);
    await handle.write(Buffer.of(byte[0]! ^ (1 << (at % 8))), at);
    await assert.rejects(readAll(packs.fresh()), PackDamagedError, `byte ${at}`);
    await handle.write(byte, at);
  }
  await readAll(packs.fresh());
});

test("an encrypted pack shows no content, and a missing key or a newer version is not damage", async (t) => {
  const { volume, directory } = await packFixture(t);
  const secret = noise("secret", 200);
  const ref = await packOf(new Packs(volume, { keys: keyOf("old") }), { salaries: [secret] });
  const bytes = readFileSync(`${directory}/${ref.name}`);
  for (const plain of [secret, "salaries", digested(secret).sha256]) assert(!bytes.includes(plain));
  for (const keys of [[], keyOf("new")]) await assert.rejects(new Packs(volume, { keys }).file(ref), PackRefusedError);
  const both = new Packs(volume, { keys: [...keyOf("new"), ...keyOf("old")] });
  assert(secret.equals(await readOf(both, ref, "salaries", 1)));
  assert.throws(() => openHeader("p", bytes.fill(2, 8, 9), both.keys), /newer version/);
  rmSync(`${directory}/${ref.name}`);
  await assert.rejects(both.fresh().file(ref), PackMissingError);
});

test("a key file may have a BOM, CRLF and comments, and a refusal does not quote it", () => {
  const digits = noise("a", 32).toString("hex");
  assert.deepEqual(parseKeys(`\uFEFF# current\r\n${digits.toUpperCase()} # May\r\n\r\n`), keyOf("a"));
  assert.throws(() => parseKeys(`\n${digits}0`), /^RangeError: line 2 is not a key[^0]*$/);
  assert.throws(() => parseKeys("\n"), /no key/);
});

test("wrong bytes are refused, the writer goes on, and one that does not finish leaves no file", async (t) => {
  const { volume, directory } = await packFixture(t);
  {
    await using writer = await newWriter(new Packs(volume));
    const bytes = noise(1, 100);
    for (const wrong of [noise(2, 100), noise(1, 99), noise(1, 101)])
      await assert.rejects(
        writer.addContent(digested(bytes), () => [wrong]),
        ContentMismatchError,
      );
    await writer.addContent(digested(bytes), () => [bytes]);
  }
  assert.deepEqual(readdirSync(directory), []);
});

test("a pack is refused if a block does not read back, or if its pieces do not make up a content", async (t) => {
  const { volume, directory } = await packFixture(t);
  const bytes = noise("large", 2 * MIB);
  const swapping: Work = (name, ...values) => {
    const [raw, kind] = values;
    // Sound as a block: its digest is taken afterwards.
    if (name === "seal" && kind === BlockKind.contents) (raw as Buffer).subarray(0, 2).reverse();
    return inline(name, ...values);
  };
  for (const [work, isFlipped, problem] of [
    [swapping, false, /a content does not match its checksum/],
    [inline, true, /a block of contents does not match its digest/],
  ] as const) {
    await using writer = await newWriter(new Packs(volume, { work }));
    writer.expect(1);
    const content = isFlipped ? Buffer.concat([bytes, noise("more", 2 * MIB)]) : bytes;
    await writer.addContent(digested(content), () => [content]);
    const file = `${directory}/${readdirSync(directory)[0]}`;
    if (isFlipped) writeFileSync(file, readFileSync(file).fill(0, 1000, 1100));
    await assert.rejects(writer.finish(), problem);
  }
});

test("a throttle keeps its rate, and its signal ends a wait", async () => {
  const stop = new AbortController();
  const beganMs = performance.now();
  const throttle = new Throttle(1000, stop.signal);
  for (let step = 0; step < 100; step++) await throttle.spend(1);
  assert(performance.now() - beganMs >= 95);
  const waiting = throttle.spend(1e9);
  stop.abort();
  await assert.rejects(waiting, { name: "AbortError" });
});
