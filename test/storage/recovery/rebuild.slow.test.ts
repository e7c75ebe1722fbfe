import assert from "node:assert/strict";
import { cp, readdir, rm } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import type { OperationId } from "../../../services/model/operation.js";
import { type FilePath, pathHash } from "../../../services/model/paths/path.js";
import { MissingRecordError } from "../../../services/storage/protocol/heads.js";
import { batonAt } from "../../support/batons.js";
import { World } from "../../support/core.js";
import { redisClient, startRedis } from "../../support/redis.js";
import { flush } from "../../support/world.js";

const F = "f" as FilePath;

test("I8: a path with more revisions than fit into one batch is rebuilt completely", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  for (let n = 1; n <= 260; n++) await core.write("f", String(n));
  await core.announced();
  const rebuilt = await core.rebuild.run();
  assert.deepEqual([rebuilt.paths, rebuilt.revisions], [1, 260]);
  assert.equal(await core.index.indexedRevision(F), 260);
  const { revisions } = await core.revisions.page(F, 0, 300);
  assert.equal(revisions.length, 260);
});

test("I8: a replica that found the index missing leaves it alone when another has rebuilt it meanwhile", async (t) => {
  const world = await World.start(t);
  const late = await world.core();
  const other = await world.core();
  await other.write("f", "one");
  await other.announced();
  await flush(world.redis);
  const claimRebuild = late.index.claimRebuild.bind(late.index);
  t.mock.method(late.index, "claimRebuild", async (claim: string, ms: number) => {
    await other.rebuild.run();
    return await claimRebuild(claim, ms);
  });
  assert.equal(await late.rebuild.runIfMissing(), undefined);
  assert.equal(await other.index.isReady(), true);
  assert.equal((await other.rebuild.run()).revisions, 1);
});

test("I8: a rebuilt index contains a published change whose replica died before it passed the baton on", async (t) => {
  const world = await World.start(t);
  const published = Promise.withResolvers<void>();
  let isHolding = false;
  const owner = await world.core({
    tamper: {
      rename: async (real, source, target) => {
        if (isHolding && source.at.includes(pathHash(F)) && source.at.includes(owner.incarnation.id)) {
          const baton = batonAt(target.at);
          if (baton && baton.owner === baton.last) {
            published.resolve();
            await new Promise<void>(() => undefined); // The replica dies here.
          }
        }
        await real.rename(source, target);
      },
    },
  });
  await owner.write("f", "one");
  await owner.announced();
  isHolding = true;
  void owner.write("f", "two").catch(() => undefined);
  await published.promise;
  const other = await world.core();
  assert.equal((await other.rebuild.run()).revisions, 2);
  assert.equal(await other.index.indexedRevision(F), 2);
});

test("I18: a rebuild reports a baton that names a missing record, and makes a lost baton anew", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  for (const name of ["f", "g"]) await core.write(name, "one");
  const seen = await core.batons.probe(F);
  assert(seen);
  const lost = `${core.incarnation.id}.999` as OperationId;
  await core.batons.move(seen, { ...seen, owner: lost, last: lost });
  assert.equal((await core.rebuild.run()).revisions, 3);
  assert(core.logged[0] instanceof MissingRecordError);
  const directory = path.join(world.root, ".safefile/batons", pathHash(F).slice(0, 2), pathHash(F));
  for (const name of await readdir(directory)) await rm(path.join(directory, name));
  assert.equal((await core.rebuild.run()).revisions, 2);
  assert.equal((await core.batons.probe(F))?.last, seen.last);
});

test("I8: after Redis is restored from an older state, a replica indexes its own changes again, and those of the replica that it ended", async (t) => {
  const world = await World.start(t);
  const { cleanup } = world;
  const redis = await startRedis({ cleanup, appendonly: true });
  const options = { indexUrl: redis.url };
  const core = await world.core(options);
  const dead = await world.core(options);
  for (let n = 0; n < 3; n++) await core.write(`f${n}`, "one");
  await core.announced();
  const kept = `${world.root}-kept`;
  cleanup.defer(() => rm(kept, { recursive: true, force: true }));
  await cp(redis.dir, kept, { recursive: true });
  for (let n = 0; n < 100; n++) await core.write(`f${n}`, "two");
  await dead.write("f0", "three");
  for (const each of [core, dead]) await each.announced();
  await core.survivor.end(dead.incarnation.id);
  await redis.kill();
  await rm(redis.dir, { recursive: true });
  await cp(kept, redis.dir, { recursive: true });
  await startRedis({ cleanup, appendonly: true, dir: redis.dir, port: redis.port });
  await core.index.connected();
  assert.equal(await core.index.indexedRevision("f0" as FilePath), 1, "it went back");
  const client = redisClient(cleanup, redis.url);
  const ready = `safefile:{${core.volumeId}}:ready`;
  const built = (await client.getdel(ready)) ?? "";
  assert.equal(await core.resender.poll(), 0, "what is missing is rebuilt, not repaired");
  await client.set(ready, built);
  assert.equal(await core.resender.poll(), 101);
  assert.equal(await core.index.indexedRevision("f0" as FilePath), 3);
  assert.equal(await core.index.indexedRevision("f99" as FilePath), 1);
  assert.equal(await core.resender.poll(), 0, "nothing is left to repair");
});

test("a requested rebuild joins one that has just begun", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  await core.write("f", "x");
  await core.announced();
  const redis = redisClient(world.cleanup, world.redis.url);
  await redis.flushall();
  const claim = core.index.claimRebuild.bind(core.index);
  const claims: boolean[] = [];
  let asked: Promise<unknown> | undefined;
  core.index.claimRebuild = async (...wanted) => {
    const claimed = claim(...wanted);
    if (claims.push(await claimed) === 1) asked = core.rebuild.run();
    return await claimed;
  };
  await core.rebuild.runIfMissing();
  await asked;
  assert.deepEqual(claims, [true]);
});
