/** SAFEFILE_TEST_DAMAGES says how many, and SAFEFILE_TEST_SEED which. */

import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { RecordedContents } from "../../../services/history/deltas/revision-contents.js";
import { SealedObjects } from "../../../services/history/packs/sealed-objects.js";
import { Archive } from "../../../services/history/store/archive.js";
import type { OperationId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { frameBytesAt } from "../../../services/storage/journal/frame.js";
import { Journals } from "../../../services/storage/journal/journals.js";
import { ContentCorruptError, Store } from "../../../services/storage/objects/store.js";
import { Heads, isDamage } from "../../../services/storage/protocol/heads.js";
import { listOf, noise } from "../../history/packs/fixture.js";
import { Rng } from "../../locks/leases/rng.js";
import { type Core, World } from "../../support/core.js";
import { FIRST_SEED } from "../../support/seed.js";
import { DIRECT_READS } from "./direct-reads.js";
import { findingsOf, SMALL, stored } from "./store.js";

const DAMAGES = Number(process.env.SAFEFILE_TEST_DAMAGES ?? 300);
const SECTOR_BYTES = 512;

interface Written {
  readonly path: FilePath;
  readonly operation: OperationId;
  readonly bytes: Buffer;
}

interface Target {
  readonly file: string;
  readonly bytes: Buffer;
  /** The bytes that hold anything. A segment begins with what is packed, and ends with zeros for later records. */
  readonly from: number;
  readonly to: number;
}

/** Each returns the new bytes of the files that it damages; undefined removes one. */
const KINDS: Record<string, (target: Target, at: number, other: Target) => [Target, Uint8Array | undefined][]> = {
  "flipped bit": (target, at) => [[target, target.bytes.with(at, target.bytes[at]! ^ (1 << (at % 8)))]],
  "zeroed sector": (target, at) => {
    const start = at - (at % SECTOR_BYTES);
    return [[target, new Uint8Array(target.bytes).fill(0, start, start + SECTOR_BYTES)]];
  },
  truncation: (target, at) => [[target, target.bytes.subarray(0, at)]],
  "swapped files": (target, _at, other) => [
    [target, other.bytes],
    [other, target.bytes],
  ],
  "removed file": (target) => [[target, undefined]],
};

/** Reads every revision with empty caches. Returns how many were refused; none may have other bytes. */
async function refusedOf(
  { volume, incarnation, writer, history, batons }: Core,
  written: readonly Written[],
): Promise<number> {
  const archive = new Archive(history.manifests, history.packs.fresh());
  const journals = new Journals(volume, incarnation.id, writer, { ...SMALL, recordsCachedBytesMax: 1 }, archive);
  const heads = new Heads(volume, journals, 1, batons);
  const store = new Store(
    volume,
    archive,
    new RecordedContents(journals),
    new SealedObjects(archive.packs, assert.fail),
  );
  let refused = 0;
  for (const { path, operation, bytes } of written)
    try {
      const head = await heads.headAt(path, operation);
      assert(bytes.equals(Buffer.concat(await listOf(store.read(head!.change.content!)))), "wrong bytes were served");
    } catch (error) {
      if (!isDamage(error) && !(error instanceof ContentCorruptError)) throw error;
      refused += 1;
    }
  return refused;
}

test(`${DAMAGES} damages of journals, objects and packs: each is reported, none is served`, {
  timeout: 3_600_000,
}, async (t) => {
  const world = await World.start(t);
  const writer = await world.core({ config: SMALL });
  const reader = await world.core({ config: SMALL, tamper: DIRECT_READS });
  const written: Written[] = [];
  for (let round = 0; round < 4; round++) {
    // Objects have the same size, so that only their digests tell them apart.
    for (const [path, sizeBytes] of [
      ["small", 300],
      ["large", 1000],
    ] as const) {
      const bytes = Buffer.from(noise(`${path} ${round}`, sizeBytes).toString("hex"));
      written.push({ path: path as FilePath, bytes, operation: (await writer.write(path, bytes)).operation });
    }
    if (round < 2) await writer.history.compact();
    if (round === 2) writer.writer.seal();
  }
  await writer.checkpointer.run();
  const mark = (await reader.history.manifests.current()).manifest.journals[writer.incarnation.id]!.at;
  const targets = [`journal/${writer.incarnation.id}/*`, "objects/*/*", "history/packs/*"].flatMap((pattern) =>
    stored(world.root, pattern).map((file, at): Target => {
      const bytes = readFileSync(file);
      if (!file.endsWith(".log")) return { file, bytes, from: 0, to: bytes.length };
      let to = 0;
      while (bytes.readUInt32LE(to + 4) > 0) to += frameBytesAt(bytes, to);
      return { file, bytes, from: at === 0 ? mark.offset : 0, to };
    }),
  );
  assert.equal(targets.length, 8);

  const rng = new Rng(FIRST_SEED);
  let refusals = 0;
  for (let done = 0; done < DAMAGES; ) {
    const target = rng.of(targets);
    const [kind, damage] = rng.of(Object.entries(KINDS));
    const { file, from, to } = target;
    const at = from + rng.below(to - from);
    const changes = damage(target, at, rng.of(targets));
    const after = changes[0]?.[1];
    if (after && target.bytes.subarray(from, to).equals(after.subarray(from, to))) continue;
    for (const [{ file }, bytes] of changes) bytes ? writeFileSync(file, bytes) : rmSync(file);
    const names = (await findingsOf(reader, { dryRun: true })).flatMap(({ storeName }) => storeName ?? []);
    // A hole between two segments may be in either. Of two swapped files, one may hold the record that names the other.
    const isNamed = (name: string) => changes.some(([{ file }]) => file.includes(name.replace(/\d+\.log$/, "")));
    assert(names.length > 0 && names.every(isNamed), `${kind} at ${at} of ${file}: ${names}`);
    refusals += await refusedOf(reader, written);
    for (const [{ file, bytes }] of changes) writeFileSync(file, bytes);
    done += 1;
  }
  t.diagnostic(`${refusals} of ${DAMAGES * written.length} reads were refused, and the others were right`);
  assert.deepEqual([await findingsOf(reader), await refusedOf(reader, written)], [[], 0]);
});
