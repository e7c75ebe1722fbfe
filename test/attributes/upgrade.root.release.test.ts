import assert from "node:assert/strict";
import { test } from "node:test";
import { releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { IS_ROOT } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { attributesAt, SET_CAPABILITY, SET_NTACL, shell, succeeds } from "./samples.js";

test("the first capture after 0.4.0 adds attributes without contents, and older revisions strip none", {
  skip: !IS_ROOT && "system attributes need root",
  timeout: 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const main = await releasedVersion(cleanup, "0.4.0");
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const options = { cleanup, volume, redis: [redis.url], uid: 0 };
  shell(
    volume,
    `mkdir -p t/d; cd t; head -c 9M /dev/urandom >large; head -c 500K /dev/urandom >small
    echo x | tee written program >plain; ${SET_NTACL} d large small written; ${SET_CAPABILITY} program
    mkdir ../tiny; cd ../tiny; head -c 250000 /dev/urandom | split -b 250; ${SET_NTACL} *`,
  );
  const all = () =>
    Promise.all(["d", "large", "small", "written", "program"].map((n) => attributesAt(`${volume}/t/${n}`)));
  const before = await all();
  const older = await startReplica({ ...options, main });
  await succeeds(older, "snapshot create t old");
  await succeeds(older, "capture tiny");
  await older.stop();

  const replica = await startReplica(options);
  const { client } = connect(cleanup, replica);
  await client.write("t/written", "y");
  assert.deepEqual(await all(), before);
  const storedKiB = () => Number.parseInt(shell(volume, "du -ck .safefile/{history,objects} | tail -1"), 10);
  const beforeKiB = storedKiB();
  await succeeds(replica, "snapshot create t new");
  assert(storedKiB() - beforeKiB < 200, `${storedKiB() - beforeKiB} KiB more`);
  assert.equal((await client.stat("t/plain")).revision, 1n);

  const packs = () => shell(volume, "stat -c '%s %n' .safefile/history/packs/* | grep -v heads").split("\n");
  const earlier = packs();
  await succeeds(replica, "snapshot create tiny tiny");
  const addedBytes = packs().reduce((sum, each) => sum + (earlier.includes(each) ? 0 : Number.parseInt(each, 10)), 0);
  assert(addedBytes > 0 && addedBytes < 200_000, `${addedBytes} bytes more for 250,000 bytes in small files`);
  await succeeds(replica, "restore tiny --snapshot tiny --to back");
  shell(volume, "diff -r tiny back");

  shell(volume, "echo ruined >t/small; chmod 777 t/d");
  await succeeds(replica, "restore t --snapshot old");
  assert.deepEqual(await all(), before);
  shell(volume, "rm -r t");
  await succeeds(replica, "restore t --snapshot new");
  assert.deepEqual(await all(), before);

  await succeeds(replica, "capture t");
  await succeeds(replica, "verify");
  assert.equal((await client.stat("t/large")).externallyChanged, false);
});
