import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { plantSamples, SET_NTACL, shell, succeeds } from "./samples.js";

const skip = whyNoDisk("ext4");

test("a replica that may not set an attribute brings the content back, and counts the loss", { skip }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  shell(volume, `mkdir -p t/{gone,stays}; cd t; echo good | tee a >b; ${SET_NTACL} a b gone stays`);
  giveToOrdinaryUser(volume);
  const replica = await startReplica({ cleanup, volume, redis: [redis.url] });
  const { client } = connect(cleanup, replica);
  await client.snapshots.create("t", "good");
  shell(volume, "cd t; echo bad >a; rmdir gone; setfattr -n security.NTACL -v 0x09 stays");
  assert.match(await succeeds(replica, "restore t --snapshot good"), /3 entries did not keep all/);
  assert.equal(readFileSync(`${volume}/t/a`, "utf8"), "good\n");
  assert.equal((await client.write("t/b", "new")).attributesNotKept, 1n);
  assert.doesNotMatch(await succeeds(replica, "status t"), /t\/[ab]\b/);
});

test("a file system without extended attributes takes every content, with no wider mode", { skip }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [first, bare, redis] = await Promise.all([tempVolume(cleanup), tempDir(cleanup), startRedis({ cleanup })]);
  plantSamples(`${first}/t`);
  const options = { cleanup, redis: [redis.url], uid: 0 };
  const before = await startReplica({ ...options, volume: first });
  await succeeds(before, "snapshot create t good");
  await before.stop();
  shell(bare, `mount -t ramfs none ${bare}`);
  cleanup.defer(() => shell("/", `umount -l ${bare}`));
  shell(first, `tar -c --exclude='reserve*' .safefile | tar -xC ${bare}`);
  const replica = await startReplica({ ...options, volume: bare });
  // By one transaction, then by single changes.
  for (const [tree, count] of [
    ["t", 11],
    ["t/3", 2],
  ]) {
    assert.match(
      await succeeds(replica, `restore ${tree} --snapshot good`),
      new RegExp(` ${count} entries did not keep all`),
    );
    assert.equal(shell(bare, "cat t/3/file; stat -c %a t/3/*; rm -r t/3"), "good\n700\n700\n");
  }
  const refused = connect(cleanup, replica).client.setAttributes("t/0/file", { setXattrs: { a: Buffer.from("1") } });
  await assert.rejects(refused, { reason: "LIMIT_EXCEEDED" });
});
