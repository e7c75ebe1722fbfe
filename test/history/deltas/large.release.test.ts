/**
 * What a large file and a large directory cost in the store, in the mirror and in memory, with a real replica.
 * SAFEFILE_TEST_LARGE_MIB sets the size of the file. The directory has a quarter of that, and at least 40 MiB.
 */
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import fs from "node:fs";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import type { SafefileClient } from "@safefile/client";
import { findingsOf, Origin } from "../../mirror/rebuild/origin.js";
import { Cleanup } from "../../support/cleanup.js";
import { outputOf } from "../../support/cli.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { connect } from "../../support/world.js";

const MIB = 1024 * 1024;
const FILE_MIB = Number(process.env.SAFEFILE_TEST_LARGE_MIB ?? 20);
const TREE_MIB = Math.max(40, FILE_MIB / 4);
const EDIT_BYTES = 4096;
const MEMORY_BYTES_MAX = 512 * MIB;
const LONG = { deadlineMs: 3_600_000 };

function writeRandom(file: string, sizeBytes: number): void {
  for (let at = 0; at < sizeBytes; at += MIB) fs.appendFileSync(file, randomBytes(Math.min(MIB, sizeBytes - at)));
}

async function digestOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const digest = createHash("sha256");
  for await (const chunk of chunks) digest.update(chunk);
  return digest.digest("hex");
}

const filesIn = (directory: string): string[] =>
  fs
    .readdirSync(directory, { recursive: true, withFileTypes: true })
    .flatMap((entry) => (entry.isFile() ? `${entry.parentPath}/${entry.name}` : []));

const bytesBelow = (...directories: string[]): number =>
  directories
    .flatMap(filesIn)
    // The mirror reserves this space for a prune.
    .filter((file) => !file.endsWith("/spare"))
    .reduce((sum, file) => sum + (fs.statSync(file, { throwIfNoEntry: false })?.size ?? 0), 0);

const EDITS: ((file: string) => unknown)[] = [
  (file) => {
    const fd = fs.openSync(file, "r+");
    fs.writeSync(fd, randomBytes(EDIT_BYTES), 0, EDIT_BYTES, randomBytes(6).readUIntLE(0, 6) % ((FILE_MIB - 1) * MIB));
    fs.closeSync(fd);
  },
  async (file) => {
    fs.writeFileSync(`${file}.new`, randomBytes(EDIT_BYTES));
    await pipeline(fs.createReadStream(file), fs.createWriteStream(`${file}.new`, { flags: "a" }));
    fs.renameSync(`${file}.new`, file);
  },
  (file) => fs.appendFileSync(file, randomBytes(EDIT_BYTES)),
];

test("ten edits of a large file, and a rename and a copy of a directory, add under 1 % to the store and the mirror", {
  timeout: 120_000 + 2_000 * FILE_MIB,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const origin = await Origin.make(cleanup);
  const { root } = origin;
  const config = { mirrorUrl: origin.url, mirrorMs: 86_400_000, compactBytesPerSecond: 0 };
  const replica = await startReplica({ cleanup, volume: root, redis: [(await startRedis({ cleanup })).url], config });
  const { client } = connect(cleanup, replica);
  const run = (words: string) => outputOf(0, words, { address: replica.address });
  const storeBytes = () => bytesBelow(`${root}/.safefile/history`, `${root}/.safefile/objects`);
  /** Captures after each change. The store counts as it is right after a capture. */
  const assertCheap = async (what: string, sizeBytes: number, changes: readonly (() => unknown)[]): Promise<void> => {
    await client.captures.run("");
    await client.waitForMirror(LONG);
    const before = { store: storeBytes(), mirror: bytesBelow(origin.mirror) };
    let mostBytes = 0;
    for (const change of changes) {
      await change();
      await client.captures.run("");
      mostBytes = Math.max(mostBytes, storeBytes());
      await client.waitForMirror(LONG);
    }
    const grown = { store: mostBytes - before.store, mirror: bytesBelow(origin.mirror) - before.mirror };
    t.diagnostic(`${what} of ${sizeBytes / MIB} MiB: ${JSON.stringify(grown)} bytes more`);
    assert(Math.max(grown.store, grown.mirror) < sizeBytes / 100, JSON.stringify(grown));
  };
  /** By revision and path. */
  const digests = new Map<string, string>();
  const note = async (path: string, revision: number) =>
    digests.set(`${revision} ${path}`, await digestOf(fs.createReadStream(`${root}/${path}`)));
  const assertReads = async (from: SafefileClient): Promise<void> => {
    for (const [name, digest] of digests) {
      const [revision, path] = name.split(" ");
      assert.equal(await digestOf(await from.downloadRevision(path!, Number(revision))), digest, name);
    }
  };

  const file = `${root}/image`;
  writeRandom(file, FILE_MIB * MIB);
  await note("image", 1);
  const edit = (at: number) => async () => {
    await EDITS[at % EDITS.length]!(file);
    await note("image", at + 2);
  };
  await assertCheap(
    "ten edits",
    FILE_MIB * MIB,
    Array.from({ length: 10 }, (_, at) => edit(at)),
  );

  // Half of it lies in files that a capture streams.
  fs.mkdirSync(`${root}/old`);
  const largeCount = Math.ceil(TREE_MIB / 128);
  for (let at = 0; at < largeCount; at++)
    writeRandom(`${root}/old/large-${at}`, Math.ceil((TREE_MIB * MIB) / 2 / largeCount));
  for (let at = 0; at < 2 * TREE_MIB; at++) writeRandom(`${root}/old/small-${at}`, MIB / 4);
  await assertCheap("a rename and a copy", TREE_MIB * MIB, [
    () => fs.renameSync(`${root}/old`, `${root}/renamed`),
    () => fs.cpSync(`${root}/renamed`, `${root}/copy`, { recursive: true }),
  ]);
  for (const each of [...filesIn(`${root}/renamed`), ...filesIn(`${root}/copy`)])
    await note(each.slice(root.length + 1), 1);
  await assertReads(client);

  const keptBytes = storeBytes();
  await run("retention image --keep-last 10");
  await run("prune image");
  await assert.rejects(client.downloadRevision("image", 1), { reason: "BACKUP_VERSION" });
  digests.delete("1 image");
  assert(storeBytes() < 1.01 * keptBytes, "the heirs of the first revision have its bytes once");
  await assertReads(client);

  await client.waitForMirror(LONG);
  const peakBytes = 1024 * Number(/^VmHWM:\s+(\d+)/m.exec(fs.readFileSync(`/proc/${replica.pid}/status`, "utf8"))![1]);
  t.diagnostic(`the replica's peak of memory: ${Math.round(peakBytes / MIB)} MiB`);
  assert(peakBytes < MEMORY_BYTES_MAX);
  await replica.stop();
  const rebuilt = await origin.rebuild();
  assert.deepEqual(rebuilt.losses, []);
  assert.equal(await digestOf(fs.createReadStream(`${rebuilt.root}/image`)), digests.get("11 image"));
  await using served = await origin.serve(rebuilt.root, { compactBytesPerSecond: 0 });
  await assertReads(served.client);
  assert.deepEqual(await findingsOf(served.client), []);
});
