/** A million revisions in packs: the rebuild of the index, its memory, and the newest page of a path. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { Redis } from "ioredis";
import { ulid } from "ulid";
import { EMPTY, type ListedPack } from "../../services/history/manifest.js";
import { Manifests } from "../../services/history/manifests.js";
import { rangeOf } from "../../services/history/new-pack.js";
import { Packs } from "../../services/history/packs/packs.js";
import { PackWriter } from "../../services/history/packs/writer.js";
import { outlineOf, toReceipt } from "../../services/history/receipt.js";
import { type IncarnationId, NO_OPERATION, type OperationId, operationId } from "../../services/model/operation.js";
import { type FilePath, pathHash } from "../../services/model/path.js";
import type { OperationRecord } from "../../services/model/record.js";
import { batonName } from "../../services/storage/protocol/batons.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { digested } from "../../test/history/packs/shelf.js";
import { sampleContent, sampleRecord } from "../../test/storage/journal/sample.js";
import { bytesIn, usageOf } from "../contenders/job.js";
import { startSafefile } from "../contenders/safefile.js";
import { median } from "../load.js";
import type { Figure, Measure } from "./figure.js";
import { usedBytes } from "./revisions.js";

const REVISIONS = Number(process.env.SAFEFILE_BENCH_REVISIONS ?? 1_000_000);
const PACKS = 20;
/** Every fiftieth revision is of one path. All other paths have ten. */
const DEEP_EVERY = 50;
const PATHS = REVISIONS / 10;

const bytesOf = (operation: OperationId): Buffer => Buffer.from(`the content of ${operation}\n`);

/** Writes packs and batons as compaction leaves them once request ids have expired. Real changes would take an hour. */
async function fill(root: string): Promise<void> {
  const volume = await PosixVolume.open(root, "local", assert.ifError);
  const { volumeId } = await openFormat(volume);
  const incarnation = ulid() as IncarnationId;
  const manifests = new Manifests(volume, () => operationId(ulid() as IncarnationId, 1));
  await manifests.create(EMPTY);
  const heads = new Map<FilePath, { revision: number; operation: OperationId }>();
  const startMs = Date.now() - 7 * 24 * 3_600_000;
  const recordOf = (sequence: number): OperationRecord => {
    const operation = operationId(incarnation, sequence);
    const file = (sequence % DEEP_EVERY === 0 ? "deep" : `tree/${sequence % PATHS}`) as FilePath;
    const { revision: baseRevision = 0, operation: baseOperation = NO_OPERATION } = heads.get(file) ?? {};
    const revision = baseRevision + 1;
    heads.set(file, { revision, operation });
    const record = sampleRecord(operation, `${sequence}`, 0);
    const content = { ...sampleContent(0), ...digested(bytesOf(operation)) };
    const change = {
      ...record.changes[0]!,
      path: file,
      epoch: revision,
      revision,
      baseRevision,
      baseOperation,
      content,
    };
    return { ...record, timeMs: startMs + sequence, changes: [change] };
  };
  const packs: ListedPack[] = [];
  const count = REVISIONS / PACKS;
  for (let first = 1; first <= REVISIONS; first += count) {
    const operation = operationId(incarnation, REVISIONS + first);
    await using writer = await PackWriter.create(new Packs(volume), {
      name: `0.${operation}`,
      volumeId,
      operation,
      level: 3,
    });
    const records = Array.from({ length: count }, (_, at) => recordOf(first + at));
    for (const [file, own] of Map.groupBy(records, ({ changes }) => changes[0]!.path)) {
      const changes = [];
      for (const record of own) {
        const body = await writer.addContent(record.changes[0]!.content!, () => [bytesOf(record.operation)]);
        changes.push({ record, body, externalBody: [] });
      }
      await writer.addPath({ path: file, ranges: [{ ...rangeOf(own[0]!), last: heads.get(file)!.revision }], changes });
    }
    for (const [at, record] of records.entries())
      writer.addReceipt(toReceipt({ record: outlineOf(record), sequence: first + at }));
    const last = first + count - 1;
    const facts = {
      writtenMs: startMs,
      changes: count,
      receipts: count,
      logicalBytes: 0,
      requestMs: 0,
      hasGaps: false,
    };
    packs.push({ ...(await writer.finish()).ref, ...facts, spans: { [incarnation]: { first, last, record: last } } });
  }
  for (const [file, { revision, operation }] of heads) {
    const baton = path.join(
      root,
      ".safefile",
      batonName({ hash: pathHash(file), epoch: revision, owner: operation, last: operation }),
    );
    mkdirSync(path.dirname(baton), { recursive: true });
    writeFileSync(baton, "");
  }
  const journal = { at: { sequence: REVISIONS, segment: 1, offset: 0 }, isOver: true, foreignAborts: [] };
  await manifests.update((now) => ({ ...now, generation: 1, packs, journals: { [incarnation]: journal } }));
  await volume.close();
}

export const packedHistory: Measure = async (cleanup, directory) => {
  const safefile = await startSafefile({ cleanup, directory }, 1, { SAFEFILE_COMPACT_MS: "86400000" });
  const [client, replica] = [safefile.clients[0]!, safefile.replicas[0]!];
  const redis = new Redis(safefile.redis.url);
  cleanup.defer(() => redis.disconnect());
  await fill(safefile.volume);
  const [emptyBytes, before, beganMs] = [await usedBytes(redis), (await usageOf(replica.pid))!, performance.now()];
  assert.equal((await client.rebuildIndex({ deadlineMs: 3_600_000 })).revisions, BigInt(REVISIONS));
  const seconds = (performance.now() - beganMs) / 1_000;
  const after = (await usageOf(replica.pid))!;
  const redisBytes = ((await usedBytes(redis)) - emptyBytes) / REVISIONS;
  const packedBytes = (await bytesIn(path.join(safefile.volume, ".safefile/history"))) / REVISIONS;

  const page = async (what: string, pageSize: number, pathOf: (round: number) => string): Promise<Figure> => {
    const times: number[] = [];
    const began = (await usageOf(replica.pid))!.processorSeconds;
    for (let round = 0; round < 500; round++) {
      const startMs = performance.now();
      let listed = 0;
      for await (const _revision of client.revisions(pathOf(round), { pageSize })) if (++listed === pageSize) break;
      times.push(performance.now() - startMs);
      assert.equal(listed, pageSize);
    }
    const ms = median(times);
    const processorMs = (1_000 * ((await usageOf(replica.pid))!.processorSeconds - began)) / times.length;
    return {
      what: `${what}: p50, the replica's processor time`,
      value: `${ms.toFixed(2)} ms, ${processorMs.toFixed(1)} ms`,
    };
  };
  const plain = (what: string, value: string): Figure => ({ what, value });
  const deep = (REVISIONS / DEEP_EVERY).toLocaleString("en");
  return [
    plain(
      `${REVISIONS.toLocaleString("en")} generated revisions in ${PACKS} packs, without request ids`,
      `${packedBytes.toFixed(0)} bytes each`,
    ),
    plain(
      "rebuild of the index: time, the replica's processor time, its highest memory",
      `${seconds.toFixed(0)} s, ${(after.processorSeconds - before.processorSeconds).toFixed(0)} s, ${after.maxRssMiB.toFixed(0)} MiB`,
    ),
    {
      what: "memory in Redis per revision",
      value: `${redisBytes.toFixed(0)} bytes`,
    },
    await page(`the newest 100 of ${deep} revisions of a path, again and again`, 100, () => "deep"),
    await page("the newest 20 of them", 20, () => "deep"),
    await page(
      "the 10 revisions of another path each time, from 10 packs",
      10,
      (round) => `tree/${(1 + 10 * round) % PATHS}`,
    ),
  ];
};
