import assert from "node:assert/strict";
import { readdir, rm } from "node:fs/promises";
import path from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { SafefileClient } from "@safefile/client";
import { LockRecords } from "../../services/locks/client-locks/records.js";
import type { LeaseId } from "../../services/model/operation.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cluster, reasonOf } from "./locking.js";

const cluster = new Cluster();
let one: SafefileClient;
let two: SafefileClient;
before(async () => {
  await cluster.start(2);
  [one, two] = cluster.clients as [SafefileClient, SafefileClient];
});
after(() => cluster.cleanup.end());

const bytes = Buffer.from("text");

test("a lock that ended after a renewal with a shorter ttl does not come back when others have changed the file", async () => {
  const { lockId } = await one.locks.acquire("lapsed", { ttlMs: 20_000 });
  await one.locks.renew(lockId, { ttlMs: 300 });
  await sleep(450);
  await two.write("lapsed", bytes, { lockWaitMs: 1_000 });
  assert.equal(await reasonOf(one.locks.renew(lockId, { ttlMs: 20_000 })), "LOCK_LOST");
  await two.write("lapsed", bytes, { lockWaitMs: 0 });
});

test("a call that does not wait is not refused because of a lease that another replica merely keeps", async () => {
  const rounds = 10;
  let refusals = 0;
  // On an overloaded machine the holder may need more than the 50 ms that it has to give the lease back.
  const unlessLate = ({ message }: Error): void => {
    assert.ok(Number(/was busy for (\d+) ms/.exec(message)?.[1]) >= 50, message);
    refusals += 1;
  };
  for (let round = 0; round < rounds; round++) {
    await one.write(`kept/${round}`, bytes);
    await two.write(`kept/${round}`, bytes, { lockWaitMs: 0 }).catch(unlessLate);
    await one.locks
      .acquire({ path: "kept", subtree: true }, { lockWaitMs: 0 })
      .then(({ lockId }) => one.locks.release(lockId), unlessLate);
  }
  assert.ok(refusals < rounds, `${refusals} refusals`);
});

test("a lock whose file is gone can still be released on the lock servers", async () => {
  const { lockId } = await one.locks.acquire("half", { ttlMs: 600_000 });
  const files = path.join(cluster.volume, ".safefile/locks");
  for (const name of await readdir(files)) if (name.startsWith(lockId)) await rm(path.join(files, name));
  assert.equal(await reasonOf(two.write("half", bytes, { lockWaitMs: 0 })), "LOCK_TIMEOUT");
  assert.equal(await two.locks.release(lockId), true);
  await two.write("half", bytes, { lockWaitMs: 0 });
  assert.equal(await two.locks.release(lockId), false);
});

test("the outcome of a broken lease is stored, whatever the lease was for", async () => {
  const volume = await PosixVolume.open(cluster.volume, "local", () => undefined);
  cluster.cleanup.defer(() => volume.close());
  const records = new LockRecords(volume);
  for (const kind of ["", "p", "v"]) {
    const id = `0123456789ab.${kind}12` as LeaseId;
    await records.mark(id, kind);
    assert.equal(await records.marked(id), kind);
  }
});
