import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import test from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";
import { Tab, whyNoBrowser } from "./browser.js";
import { consoleUrlOf } from "./site.js";

test("a preview that does not fit leads to make-room, which asks first", {
  skip: whyNoBrowser || whyNoDisk("ext4"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "ext4").live;
  const file = `${volume}/share/notes`;
  mkdirSync(`${volume}/share`);
  writeFileSync(file, "good");
  const redis = [(await startRedis({ cleanup })).url];
  const replica = await startReplica({ cleanup, volume, redis, config: { consoleListen: "127.0.0.1:0" } });
  const { client } = connect(cleanup, replica);
  await client.snapshots.create("share", "good");
  writeFileSync(file, randomBytes(28 * 1024 * 1024));
  const { restoreId } = await client.startRestore("share", { tree: true, asOf: { snapshot: "good" }, dryRun: true });
  const tab = await Tab.open(cleanup, consoleUrlOf(replica)!);
  await tab.visit(`restores?id=${restoreId}`);
  await tab.sees(/The job needs .* of free space/);
  await tab.press("Make room…");
  await tab.sees("What would be dropped for good");
  await tab.sees("never stored");
  await tab.sees(/apply-plan \w{26} --save-to DIRECTORY.* needs up to 28/);
  await tab.press("Apply 1 change");
  await tab.sees("No undo brings them back");
  assert.notEqual(readFileSync(file).length, 4);
  await tab.press("Drop and restore");
  await tab.sees("What was dropped from the volume");
  assert.equal(readFileSync(file, "utf8"), "good");
});
