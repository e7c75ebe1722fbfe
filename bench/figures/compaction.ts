/**
 * What compaction costs for a small change, what a cold path leaves on the volume, and what a lookup of its head costs.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { ulid } from "ulid";
import { Maintenance } from "../../services/history/compaction/maintenance.js";
import type { HistoryDependencies } from "../../services/history/dependencies.js";
import { headKeyOf, toRow } from "../../services/history/heads/entry.js";
import { HeadTables } from "../../services/history/heads/head-tables.js";
import { decodeManifest, EMPTY, encodeManifest } from "../../services/history/manifest/manifest.js";
import { BlockKind } from "../../services/history/packs/block.js";
import { sha256Of } from "../../services/history/packs/bytes.js";
import { Throttle } from "../../services/history/packs/throttle.js";
import { newTable } from "../../services/history/writers/new-table.js";
import { eachOf } from "../../services/model/async/each.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { type Core, World } from "../../test/support/core.js";
import type { Figure, Measure } from "./figure.js";

const CHANGES = Number(process.env.SAFEFILE_BENCH_CHANGES ?? 10_000);
const WRITERS = 32;
const LOOKUPS = 5000;

const digits = (number: number, length: number): string => String(number).padStart(length, "0");
const pathOf = (tree: string, at: number) => `${tree}/d${digits(at >> 8, 4)}/file-${digits(at, 7)}.json` as FilePath;
const dependenciesOf = ({ history }: Core): HistoryDependencies => Reflect.get(history, "dependencies");
/** Spreads consecutive numbers over `count` positions, so that no cache helps. */
const scattered = (at: number, count: number): number => (at * 7919) % count;

/** The processor time of this process with all its threads, for each of `count` things. */
async function microsecondsOf(count: number, work: () => Promise<unknown>): Promise<string> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return `${((user + system) / count).toFixed(0)} µs`;
}

async function writeAndCompact(core: Core, tree: string): Promise<string> {
  const paths = Array.from({ length: CHANGES }, (_, at) => pathOf(tree, at));
  await eachOf(paths, WRITERS, (path) => core.write(path, `${path} ${randomUUID()} `.padEnd(256, "."), randomUUID()));
  await core.announced();
  await core.batons.kept.passAllOn();
  await core.checkpointer.run();
  const run = new Maintenance(dependenciesOf(core), Date.now(), new Set(), undefined);
  return await microsecondsOf(CHANGES, () => run.compact());
}

/** All but the contents, for each path. */
async function metadataOf({ history }: Core): Promise<string> {
  const { packs, heads = [] } = (await history.manifests.current()).manifest;
  let allBytes = 0;
  let receiptsBytes = 0;
  for (const pack of packs) {
    const file = await history.packs.file(pack);
    const bytesOf = (kind: BlockKind): number => file.blocksOf(kind).reduce((sum, { length }) => sum + length, 0);
    allBytes += pack.sizeBytes - bytesOf(BlockKind.contents);
    receiptsBytes += bytesOf(BlockKind.receipts);
  }
  const headsBytes = heads.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const each = (sizeBytes: number): string => (sizeBytes / CHANGES).toFixed(0);
  return `${each(allBytes - receiptsBytes)} + ${each(receiptsBytes)} + ${each(headsBytes)} = ${each(allBytes + headsBytes)} bytes`;
}

/** In a generated table: real changes would take an hour. */
async function lookupAmong(core: Core, count: number): Promise<Figure> {
  const { history, journals } = core;
  const sample = (await journals.packed.headOf(pathOf("first", 0)))!;
  function* rows() {
    for (let at = 0; at < count; at++) {
      const path = pathOf("tree", at);
      yield [toRow({ ...sample, path, inode: BigInt(at), sha256: sha256Of(Buffer.from(headKeyOf(path))) })];
    }
  }
  const manifest = { ...EMPTY, heads: [await newTable(dependenciesOf(core), "draft", rows(), new Throttle(0))] };
  const tables = new HeadTables(history.manifests, history.packs.fresh());
  const value = await microsecondsOf(LOOKUPS, async () => {
    for (let at = 0; at < LOOKUPS; at++) assert(await tables.find(manifest, pathOf("tree", scattered(at, count))));
  });
  return { what: `the head of one of ${count.toLocaleString("en")} paths, beginning with empty caches`, value };
}

/** The list of packs for a billion revisions, each pack with changes of twenty replicas. */
async function largeManifest({ history }: Core): Promise<Figure> {
  const { name, manifest } = await history.manifests.current();
  const span = { first: 49_000_000, last: 50_000_000, record: 50_000_000 };
  const spans = Object.fromEntries(Array.from({ length: 20 }, () => [ulid(), span]));
  const packs = Array.from({ length: 20_000 }, () => ({ ...manifest.packs[0]!, spans }));
  const startMs = performance.now();
  const bytes = encodeManifest(name, { ...manifest, packs });
  const encodedMs = performance.now();
  assert.equal(decodeManifest(name, bytes)?.packs.length, packs.length);
  const [encoding, decoding] = [encodedMs - startMs, performance.now() - encodedMs].map((ms) => (ms / 1000).toFixed(1));
  return {
    what: "a generated manifest of 20,000 packs from 20 replicas: size, time to encode, to decode",
    value: `${(bytes.length / 1e6).toFixed(0)} MB, ${encoding} s, ${decoding} s`,
  };
}

export const compaction: Measure = async (cleanup) => {
  const world = await World.within(cleanup);
  const core = await world.core({ isUnwrapped: true, config: { compactBytesPerSecond: 0 } });
  const first = await writeAndCompact(core, "first");
  const metadata = await metadataOf(core);
  const figures = [
    {
      what: `compaction of a new file of 256 bytes, in a replica's first run of ${CHANGES.toLocaleString("en")}`,
      value: first,
    },
    { what: "the same in its second run", value: await writeAndCompact(core, "second") },
    { what: "compaction of an overwrite", value: await writeAndCompact(core, "first") },
    {
      what: "metadata of a path with one revision and a valid request id: pack entry + receipt + head",
      value: metadata,
    },
  ];
  const { packed } = core.journals;
  const withRecord = await microsecondsOf(LOOKUPS, async () => {
    for (let at = 0; at < LOOKUPS; at++) {
      const path = pathOf(at % 2 ? "first" : "second", scattered(at, CHANGES));
      const head = (await packed.headOf(path))!;
      assert(await packed.find(head.operation, path, head.revision));
    }
  });
  figures.push({ what: "the head of one of these paths, with its record", value: withRecord });
  for (const count of [100_000, 1_000_000]) figures.push(await lookupAmong(core, count));
  return [...figures, await largeManifest(core)];
};
