import assert from "node:assert/strict";
import { globSync, readFileSync, statSync } from "node:fs";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { eachOf } from "../../services/model/async/each.js";
import { Cluster } from "../crash/cluster.js";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { LOG } from "../write/pipeline/queued.js";
import { append, withLog } from "./fixture.js";

test("a busy log is packed early, and never stored whole again", { timeout: 300_000 }, async (t) => {
  const { world, core, text: live } = await withLog(t);
  const startMs = performance.now();
  const lines = Array.from({ length: 10_000 }, (_, at) => `line number ${at}\n`);
  await eachOf(lines, 200, async (line) => assert.ok((await append(core, line)).inPlace));
  t.diagnostic(`${Math.round(performance.now() - startMs)} ms`);
  await eventually(async () => assert.ok(core.archive.manifests.known.manifest.packs.length > 0), 60_000);
  assert.deepEqual(globSync(`${world.root}/.safefile/objects/*/*`), []);
  const { content } = await core.revisions.find(LOG, 1 + lines.length);
  assert.equal(await text(core.store.read(content!)), live());
  await core.history.settle(undefined);
});

test("I11, I20: a full volume refuses an append in place, and the log can be deleted", {
  skip: whyNoDisk("ext4") ?? false,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4");
  const client = (await Cluster.start(cleanup, 1, {}, disk.live)).clients[0]!;
  for (const line of ["one\n", "two\n"]) await client.append(LOG, line, { inPlace: true });
  disk.fill("blocks");
  const appending = client.append(LOG, "x".repeat(500_000), { inPlace: true });
  await assert.rejects(appending, { reason: "VOLUME_FULL", outcome: "NOT_COMMITTED" });
  assert.equal(readFileSync(`${disk.live}/${LOG}`, "utf8"), "one\ntwo\n");
  await client.remove(LOG);
  assert.equal(statSync(`${disk.live}/${LOG}`, { throwIfNoEntry: false }), undefined);
});
