import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdir, readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { type SafefileClient, SafefileError } from "@safefile/client";
import { Cluster } from "../crash/cluster.js";
import { contentOf } from "../crash/content.js";
import { Cleanup } from "../support/cleanup.js";
import { Disk, whyNoDisk } from "./disk.js";

const SIZE_BYTES = 60_000;
/** So few that the journal still has free space afterwards. Otherwise the journal would fail first. */
const WRITES = 5;
const EXIT_LEFT = 70;

test("I6/I10: when the disk fails to take new content, the file stays as it was and the replica exits", {
  skip: whyNoDisk("ext4") ?? false,
  timeout: 120_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = Disk.make(cleanup, "ext4");
  const volume = path.join(disk.live, "volume");
  await mkdir(volume);
  const cluster = await Cluster.start(cleanup, 1, { checkpointMs: 3_600_000 }, volume);
  const [client] = cluster.clients as [SafefileClient];
  for (let n = 0; n < WRITES; n++) await client.write("file", contentOf("old", SIZE_BYTES));
  execFileSync("sync", ["-f", volume]);
  disk.wearOut();

  let acknowledged = "old";
  const failure = await (async () => {
    // The first writes may reuse parts of the disk that were written before.
    for (let n = 0; ; n++) {
      await client.write("file", contentOf(`new-${n}`, SIZE_BYTES));
      acknowledged = `new-${n}`;
    }
  })().catch((error: unknown) => error);
  assert(failure instanceof SafefileError, String(failure));
  assert.notEqual(failure.outcome, "COMMITTED");
  t.diagnostic(`the caller was told: ${failure.message}`);
  assert(contentOf(acknowledged, SIZE_BYTES).equals(await readFile(path.join(volume, "file"))));
  const exit = await cluster.running[0]?.replica.exited;
  assert.equal(exit?.code, EXIT_LEFT);
});
