/**
 * Writes a volume for formats.slow.test.ts: `node dist/test/formats/main.js ARCHIVE local|network [KIND]`, as root.
 * KIND is `first`, `exact-trees`, `path-order`, `lean-commits`, `external-deltas`, or `history-root` for an archive
 * with the directories `tree` and `history`. With `first`, version 0.1 writes it. The replica is killed in the end, so
 * that the next one has something to recover.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync } from "node:fs";
import { server } from "../history/root/site.js";
import { firstVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { allCold, compacted } from "./compacted.js";
import { CONTENTS, LOG, SHARED_LOG } from "./contents.js";
import { fillExactTrees } from "./exact-trees.js";
import { olderVolume } from "./older-volume.js";
import { beginPathOrder } from "./path-order.js";

/** Gives the replica a host name and a boot id that no machine has. */
const ELSEWHERE = `hostname fixture && cat /proc/sys/kernel/random/uuid > boot &&
mount --bind boot /proc/sys/kernel/random/boot_id && exec "$@"`;

const [archive, volumeKind, version] = process.argv.slice(2);
assert(archive && volumeKind, "name the archive and the kind of the volume");
const cleanup = new Cleanup();
try {
  const top = await tempVolume(cleanup);
  const volume = version === "history-root" ? `${top}/tree` : top;
  mkdirSync(volume, { recursive: true });
  if (version && version !== "first" && volumeKind === "local") await olderVolume(volume);
  const main = version === "first" && ((await firstVersion(cleanup)) ?? assert.fail("this needs the git history"));
  const under = ["unshare", "--uts", "--mount", "sh", "-c", ELSEWHERE, "sh"];
  const redis = [(await startRedis({ cleanup })).url];
  const config = main ? { volumeKind } : { volumeKind, compactMs: 1000 };
  const replica = await startReplica({ cleanup, volume, redis, under, config, ...(main && { main }) });
  const { client } = connect(cleanup, replica);
  if (version && !main) await fillExactTrees(client, volume);
  if (version === "path-order") await beginPathOrder(volume);
  const inPlace = version === "lean-commits" || version === "external-deltas";
  const share = async (from: number, to: number): Promise<void> => {
    for (let at = from; at < to && version === "external-deltas"; at++)
      if (at % 2 === 1) appendFileSync(`${volume}/${SHARED_LOG.path}`, SHARED_LOG.parts[at]!);
      else await client.append(SHARED_LOG.path, SHARED_LOG.parts[at]!, { inPlace });
  };
  await share(0, 3);
  const changes = Object.entries(CONTENTS).flatMap(([path, texts]) => texts.map((text) => ({ path, text })));
  for (const part of main ? [] : LOG.parts.slice(0, -1)) await client.append(LOG.path, Buffer.from(part), { inPlace });
  for (const [at, { path, text }] of changes.entries()) {
    // So the volume has cold paths, and one with a baton and a record in a journal.
    if (!main && at === changes.length - 1) await compacted(volume).then(() => allCold(volume));
    await (text === undefined ? client.remove(path) : client.write(path, Buffer.from(text)));
  }
  if (!main) await client.append(LOG.path, Buffer.from(LOG.parts.at(-1) ?? ""), { inPlace });
  await share(3, SHARED_LOG.parts.length);
  await replica.kill();
  if (version === "history-root") {
    mkdirSync(`${top}/history`);
    assert.equal((await server("move-history", volume, "--history", `${top}/history`)).code, 0);
  }
  execFileSync("tar", ["--format=posix", "--numeric-owner", "-czf", archive, "-C", top, "."]);
} finally {
  await cleanup.end();
}
