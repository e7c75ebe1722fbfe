import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { IS_ROOT, ORDINARY_USER } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { shell, succeeds } from "./samples.js";

const skip = !IS_ROOT && "files of another group need root";
const TREE = `mkdir d ro named; echo text | tee f acl ro/{1,2,3,4,5} >d/f; seq 300000 >large
  chown -R ${ORDINARY_USER.uid}:99 .; chmod 640 f acl; chmod 664 large; chmod 2750 d; chmod 550 ro; chmod 750 named
  setfacl -m u:55:rwx acl named`;
const NARROW = "600 644 700 500 670 770 group::--- group::---";

for (const [way, groupMin] of [
  ["singly", "1000"],
  ["in groups", "2"],
] as const)
  test(`the group that replaces a lost one gains no right, restored ${way}`, { skip }, async (t) => {
    const cleanup = Cleanup.of(t);
    const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
    const env = { SAFEFILE_RESTORE_GROUP_MIN: groupMin, SAFEFILE_TREE_BATCH_ENTRIES_MAX: "4" };
    const replica = await startReplica({ cleanup, volume, redis: [redis.url], env });
    const { client } = connect(cleanup, replica);
    const sf = (line: string) => succeeds(replica, line);
    const words = (tree: string, line: string) => shell(`${volume}/${tree}`, line).trim().replaceAll("\n", " ");
    const shown = (tree: string) => words(tree, "stat -c %a f large d ro acl named; getfacl acl named | grep ^group");
    for (const tree of ["t", "w"]) shell(volume, `mkdir ${tree}; cd ${tree}; ${TREE}`);
    await client.snapshots.create("t", "good");
    for (const [at, copy] of ["restore t --snapshot good --to", "cp -r t", "cp -r --in-batches t"].entries()) {
      await sf(`${copy} copy${at}`);
      assert.equal(shown(`copy${at}`), NARROW, copy);
    }
    for (const ruin of ["rm -r t", "chmod -R 777 t"]) {
      shell(volume, ruin);
      await sf("restore t --tree --snapshot good");
      assert.equal(shown("t"), NARROW, ruin);
      assert.match(await sf("restore t --snapshot good"), /^0 paths restored.*did not keep their owner/ms, ruin);
    }

    // A directory that stays, and a further name of a file that stays, keep the group and its rights.
    shell(volume, "ln w/f w/link");
    await client.snapshots.create("w", "linked");
    shell(volume, "rm w/link; chmod 777 w/ro");
    await sf("restore w --snapshot linked");
    assert.equal(words("w", "stat -c %a:%g link ro"), "640:99 550:99");

    await client.write("w/f", "new");
    await client.write("w/large", "new", { mode: 0o664 });
    assert.equal(words("w", "stat -c %a f large"), "600 664");
    for (const path of ["w/f", "t/f", "t/acl", "t/large"])
      assert.equal((await client.stat(path, { verify: true })).externallyChanged, false, path);
  });
