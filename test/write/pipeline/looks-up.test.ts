import assert from "node:assert/strict";
import { test } from "node:test";
import { type FilePath, pathHash } from "../../../services/model/paths/path.js";
import { leaseRequest } from "../../locks/leases/lease-request.js";
import { heldRedis } from "../../regress/held-redis.js";
import { toWrite, USUAL, World } from "../../support/core.js";

const f = "f" as FilePath;
const NONE_KEPT = { leaseKeepMs: 0 };
const WANTED = { ...USUAL, lockWaitMs: 5000 };

/** A core that asks the index while its lease is delayed: the lock server answers only after `meanwhile` has run. */
async function held(world: World, meanwhile: () => Promise<unknown>) {
  let looks = 0;
  let isHolding = false;
  let isOver = false;
  const looked = Promise.withResolvers<void>();
  const indexUrl = await heldRedis(world.cleanup, world.redis.port, async (command) => {
    if (isHolding && command.includes(`f:${pathHash(f)}`)) {
      looks += 1;
      // Leaves Redis time to answer this query before `meanwhile` begins.
      setTimeout(looked.resolve, 50);
    }
  });
  const lockUrl = await heldRedis(world.cleanup, world.redis.port, async (command) => {
    if (!isHolding || isOver || !command.includes("acquire")) return;
    isOver = true;
    await looked.promise;
    await meanwhile();
  });
  const core = await world.core({ indexUrl, lockUrl, config: NONE_KEPT });
  return {
    core,
    begin: () => {
      isHolding = true;
    },
    looks: () => looks,
  };
}

test("I5: a request that commits elsewhere between its index lookup and its lease is not executed twice", async (t) => {
  const world = await World.start(t);
  const first = await world.core({ config: NONE_KEPT });
  await first.write("f", "zero");
  await first.announced();
  let operation: string | undefined;
  const late = await held(world, async () => {
    ({ operation } = await first.write("f", "once", "request"));
    await first.write("f", "after");
    await first.announced();
    await first.leases.quiet(AbortSignal.timeout(5000));
  });
  late.begin();
  const again = await late.core.write("f", "once", "request");
  assert.deepEqual([again.operation, again.replayed], [operation, true]);
  assert.equal(late.looks(), 1);
  assert.equal((await late.core.files.stat(f)).revision, 3);
});

test("I3: a change is based on what another replica committed between its index lookup and its lease, and indexes that too", async (t) => {
  const world = await World.start(t);
  const first = await world.core({ config: NONE_KEPT });
  await first.write("f", "one");
  await first.announced();
  // The replica that makes the change never announces it to Redis.
  first.index.apply = () => new Promise<never>(() => undefined);
  const late = await held(world, async () => {
    await first.write("f", "two", "second");
    await first.leases.quiet(AbortSignal.timeout(5000));
  });
  late.begin();
  const { record } = await late.core.write("f", "three");
  assert.equal(record?.changes[0]?.revision, 3);
  await late.core.announced();
  assert.deepEqual([...(await late.core.index.revisions(f, 3, 3)).keys()], [3, 2, 1]);
  const again = await late.core.write("f", "two", "second");
  assert.deepEqual([again.record?.changes[0]?.revision, again.replayed], [2, true]);
});

test("after a long wait for the lease the index is asked again, so that changes made meanwhile do not count as missing from it", async (t) => {
  const world = await World.start(t);
  const first = await world.core();
  await first.write("f", "one");
  await first.announced();
  const second = await world.core({ config: { ...NONE_KEPT, notIndexedMax: 1 } });
  const looks: Promise<unknown>[] = [];
  const lookUp = second.index.lookUp.bind(second.index);
  second.index.lookUp = (...args) => {
    const looking = lookUp(...args);
    looks.push(looking);
    return looking;
  };
  const hold = await first.leases.acquire(leaseRequest("f"));
  const writing = second.write("f", "last");
  while (looks.length === 0) await new Promise((resolve) => setTimeout(resolve, 5));
  await Promise.all(looks);
  // The first replica makes these changes under the lease that the second one waits for.
  const standing = { lost: hold.lost, assertHeld: () => hold.assertHeld() };
  for (const content of ["two", "three", "four"]) {
    const intents = [toWrite("f", content)];
    await first.submit({ ...WANTED, intents, standing });
  }
  await first.announced();
  hold.release();
  assert.equal((await writing).record?.changes[0]?.revision, 5);
  assert.equal(looks.length, 2);
});
