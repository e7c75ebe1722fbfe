/** A crowded connection at small limits. crowd.release.test.ts has the default limits. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { constants } from "node:http2";
import { test } from "node:test";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { LockService } from "#gen/lock_service_pb.js";
import { until } from "../../services/model/async/waiting.js";
import { Cleanup } from "../support/cleanup.js";
import { startReplica } from "../support/replica.js";
import { startWorld } from "../support/world.js";
import { Crowd, times } from "./crowd.js";

const { writeFile, appendFile, readFile, watchFiles } = FileOpsService.method;
const { renewLock, getWaitGraph } = LockService.method;
const data = Buffer.from("x");

test("a crowded connection", { timeout: 120_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const env = { SAFEFILE_OPERATIONS_MAX: "8", SAFEFILE_READS_MAX: "4", SAFEFILE_LOCK_WAITERS_MAX: "250" };
  const { replica, volume, redis } = await startWorld(cleanup, env);
  const other = await startReplica({ cleanup, volume, redis: [redis.url], config: { streamsMax: 8 } });
  const [crowd, narrow] = [new Crowd(cleanup, replica), new Crowd(cleanup, other)];
  const waitersAre = (count: number) =>
    until({ pauseMs: 20, signal: t.signal }, async () => (await crowd.call(getWaitGraph, {})).parties.length > count);

  await t.test("a burst waits for its turn", async () => {
    await Promise.all(times(100, (at) => crowd.call(writeFile, { path: `burst/${at}`, data })));
    await Promise.all(times(300, (at) => crowd.call(readFile, { path: `burst/${at % 100}` })));
  });

  await t.test("small and large writes that wait for a lock do not stop its holder", async () => {
    const options = await crowd.lock("held");
    const large = Buffer.alloc(2 ** 20);
    const blocked = [
      ...times(40, () => crowd.call(appendFile, { path: "held", data })),
      ...times(34, () => crowd.call(writeFile, { path: "held", data: large })),
    ];
    await crowd.call(appendFile, { path: "held", data: large, options });
    await crowd.call(writeFile, { path: "free", data });
    await crowd.release(options);
    await Promise.all(blocked);
  });

  await t.test("lock waiters and writers at two replicas are served in order", async () => {
    const held = await crowd.lock("fair");
    const turns: Promise<bigint | undefined>[] = [];
    for (const [at, each] of [narrow, crowd, crowd, narrow, narrow, crowd].entries()) {
      const turn = async () => {
        const options = at === 1 || at === 3 ? undefined : await each.lock("fair");
        const { result } = await each.call(writeFile, { path: "fair", data, options: options ?? {} });
        if (options) await each.release(options);
        return result?.file?.revision;
      };
      await waitersAre(turns.push(turn()));
    }
    await crowd.release(held);
    assert.deepEqual(await Promise.all(turns), [1n, 2n, 3n, 4n, 5n, 6n]);
  });

  await t.test("watches leave some of a small streamsMax to renewals", async () => {
    const held = await narrow.lock("narrow");
    const watches = times(6, () => narrow.open(watchFiles, { path: "none" }));
    await Promise.all(watches.map((watch) => once(watch, "data")));
    await assert.rejects(narrow.lock("narrow"), /raise streamsMax/);
    await narrow.call(renewLock, held);
    for (const watch of watches) watch.close(constants.NGHTTP2_CANCEL);
  });

  await t.test("a waiter too many is refused, and a deadlock through a long queue is found", async () => {
    await crowd.lock("a", "older");
    const b = await crowd.lock("b", "younger");
    await assert.rejects(Promise.race(times(251, () => crowd.lock("a"))), /raise lockWaitersMax/);
    const older = narrow.lock("b", "older");
    await assert.rejects(narrow.lock("a", "younger"), /would never have ended/);
    await crowd.release(b);
    await older;
  });
});
