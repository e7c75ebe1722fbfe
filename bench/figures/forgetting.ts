/** Files with unique names are written, deleted and forgotten: what stays of them in the store and in Redis. */
import assert from "node:assert/strict";
import { lstat, readdir } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { eachOf } from "../../services/model/async/each.js";
import { startSafefile } from "../contenders/safefile.js";
import type { Measure } from "./figure.js";
import { usedBytes } from "./revisions.js";

const FILES = Number(process.env.SAFEFILE_BENCH_FORGOTTEN ?? 100_000);
/** The shortest term that the setting allows. Packs keep a request id for twice as long. */
const REQUEST_ID_KEEP_MS = 60_000;
const BYTES_MAX = 1024 * 1024;
/** The audit trail and the reports have their own retention, and the reserve holds no data. */
const APART = /^(audit|reports?|reserve)(\/|$)/;

/** The blocks of files and directories. */
async function storeBytesOf(volume: string): Promise<number> {
  const control = path.join(volume, ".safefile");
  let bytes = 0;
  for (const name of await readdir(control, { recursive: true }))
    if (!APART.test(name)) bytes += 512 * ((await lstat(path.join(control, name)).catch(() => undefined))?.blocks ?? 0);
  return bytes;
}

export const forgetting: Measure = async (cleanup, directory) => {
  const safefile = await startSafefile({ cleanup, directory }, 1, {
    SAFEFILE_REQUEST_ID_KEEP_MS: `${REQUEST_ID_KEEP_MS}`,
  });
  const client = safefile.clients[0]!;
  const redis = new Redis(safefile.redis.url);
  cleanup.defer(() => redis.disconnect());
  const sizes = async () => ({ store: await storeBytesOf(safefile.volume), index: await usedBytes(redis) });
  await client.setRetention([{ path: "tmp", keepAll: true, keepDeleted: { seconds: 1n } }]);
  await client.write("other", Buffer.from("stays"));
  await client.applyRetention();
  const before = await sizes();
  const names = Array.from({ length: FILES }, (_, at) => `tmp/${at % 100}/upload-${at}`);
  await eachOf(names, 16, async (name) => {
    await client.write(name, Buffer.from(`the content of ${name}`));
    await client.remove(name);
  });
  const endMs = performance.now();
  const most = await sizes();
  await sleep(1100);
  const startMs = performance.now();
  await client.applyRetention();
  const tookMs = performance.now() - startMs;
  await sleep(Math.max(0, endMs + 2 * REQUEST_ID_KEEP_MS + 2000 - performance.now()));
  await client.applyRetention();
  await assert.rejects(client.getRevision(names[0]!, 1), { reason: "BACKUP_VERSION" });
  const after = await sizes();
  const figures = (["store", "index"] as const).map((part) => {
    const [peak, left] = [most, after].map((each) => ((each[part] - before[part]) / 1024).toFixed(0));
    const verdict = after[part] - before[part] <= BYTES_MAX ? "within" : "NOT within";
    return {
      what: `growth of the ${part} by ${FILES.toLocaleString("en")} files: when deleted / when forgotten, without request ids`,
      value: `${peak} KiB / ${left} KiB, ${verdict} 1 MiB`,
    };
  });
  return [...figures, { what: "the prune that packs and forgets them", value: `${(tookMs / 1000).toFixed(1)} s` }];
};
