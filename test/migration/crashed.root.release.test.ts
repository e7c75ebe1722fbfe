import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { Disk, whyNoDisk } from "../faults/disk.js";
import { IN_ANOTHER_BOOT } from "../formats/elsewhere.js";
import { assertMigrated } from "../formats/stored.js";
import { findingsOf } from "../mirror/rebuild/origin.js";
import { releasedClient, releasedVersion } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { assertKept, Load } from "./load.js";

const WRITES = 300;
const LARGE = Buffer.from("large\n".repeat(20_000));

for (const version of ["0.1.0", "0.2.0", "0.7.0", "0.8.0"] as const)
  for (const losesPower of [false, true])
    test(`two replicas of ${version} ${losesPower ? "lose power" : "are killed"} under load, and the migration keeps each acknowledged write`, {
      timeout: 600_000,
      skip: losesPower && whyNoDisk("ext4"),
    }, async (t) => {
      const cleanup = Cleanup.of(t);
      const main = await releasedVersion(cleanup, version);
      if (!main) return t.skip("this needs the git history");
      const Client = await releasedClient(main);
      const disk = losesPower ? Disk.make(cleanup, "ext4") : undefined;
      let volume = `${disk?.live ?? (await tempVolume(cleanup))}/volume`;
      mkdirSync(volume);
      let redis = [(await startRedis({ cleanup })).url];
      // Some of the writes get packed meanwhile. Version 0.1.0 has no packs.
      const config = { leaseMs: 2_000, ...(version !== "0.1.0" && { compactMs: 1_000 }) };
      const old = { cleanup, volume, redis, main, config, uid: 0 };
      const replicas = [await startReplica(old), await startReplica(old)];
      const clients = [...replicas, ...replicas].map(
        ({ address }) => new Client({ address, retry: { attemptsMax: 1 } }),
      );
      cleanup.defer(() => clients.map((client) => client.close()));
      const first = clients[0]!;
      // In 0.1.0, the record of a rollback names the object of the revision that it brings back.
      for (const bytes of [LARGE, Buffer.from("small")]) await first.write("rolled", bytes);
      await first.rollback("rolled", 1);
      const lock = version === "0.1.0" ? undefined : await first.locks.acquire("locked");
      if (lock) await first.locks.release(lock.lockId);

      const load = new Load(clients);
      await load.goesOn(WRITES);
      // Writes that are acknowledged after the cut are not on its disk.
      const beforeCut = [...load.acknowledged];
      const cut = disk?.cut();
      await Promise.all(replicas.map((replica) => replica.kill()));
      await load.stop();
      if (cut) [volume, redis] = [`${cut.mount(cleanup)}/volume`, [(await startRedis({ cleanup })).url]];

      const under = cut ? IN_ANOTHER_BOOT : [];
      const replica = await startReplica({ cleanup, volume, redis, under, uid: 0, config: { leaseMs: 2_000 } });
      const { client } = connect(cleanup, replica);
      assertMigrated(volume);
      await assertKept(client, volume, cut ? beforeCut : load.acknowledged);
      assert.deepEqual(await findingsOf(client), []);
      if (lock) assert((await client.locks.acquire("locked")).targets[0]!.fencingToken > lock.targets[0]!.fencingToken);
      // The two newest revisions always stay, so this removes the first.
      await client.setRetention([{ path: "rolled", keepLast: 1 }]);
      assert.equal((await client.applyRetention({ path: "rolled" })).revisionsRemoved, 1n);
      assert(LARGE.equals((await client.readRevision("rolled", 3)).bytes));
    });
