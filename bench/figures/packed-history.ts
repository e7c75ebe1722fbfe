/** A million revisions in packs: the rebuild of the index, its memory, and the newest page of a path. */
import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import { Redis } from "ioredis";
import { bytesIn, usageOf } from "../contenders/job.js";
import { startSafefile } from "../contenders/safefile.js";
import { median } from "../load.js";
import type { Figure, Measure } from "./figure.js";
import { generate, PACK_CHANGES } from "./generated.js";
import { usedBytes } from "./revisions.js";

const REVISIONS = Number(process.env.SAFEFILE_BENCH_REVISIONS ?? 1_000_000);
const PACKS = Math.ceil(REVISIONS / PACK_CHANGES);
/** Every fiftieth revision is of one path. All other paths have ten. */
const DEEP_EVERY = 50;
const PATHS = REVISIONS / 10;

export const packedHistory: Measure = async (cleanup, directory) => {
  const volume = path.join(directory, "volume");
  await mkdir(volume);
  const pathOf = (sequence: number): string => (sequence % DEEP_EVERY === 0 ? "deep" : `tree/${sequence % PATHS}`);
  await generate(volume, { changes: REVISIONS, pathOf, policies: [] });
  const safefile = await startSafefile({ cleanup, directory }, 1, {
    SAFEFILE_COMPACT_MS: "86400000",
    SAFEFILE_INDEX_BYTES_MAX: `${2 ** 30}`,
  });
  const client = safefile.clients[0]!;
  const replica = safefile.replicas[0]!;
  const redis = new Redis(safefile.redis.url);
  cleanup.defer(() => redis.disconnect());
  await redis.flushall();
  const emptyBytes = await usedBytes(redis);
  const before = (await usageOf(replica.pid))!;
  const beganMs = performance.now();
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
