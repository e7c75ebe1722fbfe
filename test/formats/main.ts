/**
 * Writes an archive for formats.slow.test.ts: `node dist/test/formats/main.js ARCHIVE [RELEASE]`, as root. RELEASE is
 * 0.3.0 or later; without it, this version writes. The archive holds a volume, its mirror, and the replica's answers.
 * The replica is killed in the end, so that the next one has something to recover.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { SafefileClient } from "@safefile/client";
import { mirrored } from "../mirror/rebuild/origin.js";
import { type COMMITS, releasedClient, releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { allCold } from "./compacted.js";
import { CONTENTS, WITH_CONTENT_PACK } from "./contents.js";
import { ON_ANOTHER_HOST } from "./elsewhere.js";
import { fillExactTrees } from "./exact-trees.js";
import { answersOf, fillRecords } from "./records.js";
import { fillSnapshots } from "./snapshots.js";

const [archive, release] = process.argv.slice(2) as [string?, (keyof typeof COMMITS)?];
assert(archive, "name the archive");
const cleanup = new Cleanup();
try {
  const main = release && ((await releasedVersion(cleanup, release)) ?? assert.fail("this needs the git history"));
  const Client = main ? await releasedClient(main) : SafefileClient;
  const top = await tempVolume(cleanup);
  const volume = `${top}/tree`;
  for (const name of ["tree", "mirror"]) mkdirSync(`${top}/${name}`);
  const site = { cleanup, volume, redis: [(await startRedis({ cleanup })).url], under: ON_ANOTHER_HOST };
  const start = async (settings: object) => {
    const config = { audit: "on", journalGrowBytes: 65_536, journalReserveBytes: 4_096, ...settings };
    const replica = await startReplica({ ...site, config, ...(main && { main }) });
    const client = cleanup.closing(new Client({ address: replica.address }));
    return { replica, client };
  };

  const first = await start({ compactMs: 1_000, mirrorUrl: `file://${top}/mirror` });
  // No revision may expire, however old the archive gets.
  await first.client.setRetention([{ path: "", keepLast: 1_000 }]);
  for (const [path, texts] of Object.entries(release ? CONTENTS : WITH_CONTENT_PACK))
    for (const text of texts) await (text ? first.client.write(path, Buffer.from(text)) : first.client.remove(path));
  if (release !== "0.3.0") await fillExactTrees(first.client, volume);
  await fillRecords(first.client, volume, "mirrored");
  await fillSnapshots(first.client);
  await allCold(volume);
  await mirrored(first.client);
  await first.replica.stop();

  // The last of these records stay in a journal, and their paths keep their batons.
  const { replica, client } = await start({});
  await fillRecords(client, volume, "later");
  const answers = { mirrored: await answersOf(client, "mirrored"), later: await answersOf(client, "later") };
  writeFileSync(`${top}/answers.json`, JSON.stringify(answers));
  await replica.kill();
  // It holds only random bytes, for a full disk.
  rmSync(`${top}/mirror/spare`, { force: true });
  execFileSync("tar", ["--format=posix", "--numeric-owner", "--xattrs", "--sparse", "-czf", archive, "-C", top, "."]);
} finally {
  await cleanup.end();
}
