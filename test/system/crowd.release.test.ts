/** What one client may do at a replica with the default settings. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { constants } from "node:http2";
import { type TestContext, test } from "node:test";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { LockService } from "#gen/lock_service_pb.js";
import { mapInSlices } from "../../services/model/async/event-loop.js";
import { until } from "../../services/model/async/waiting.js";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";
import { Crowd, times } from "./crowd.js";

const { writeFile, uploadFile, readFile, statFile, watchFiles } = FileOpsService.method;
const MEMORY_MIB_MAX = 512;
/** The first term of a lock. */
const RENEWAL_MS_MAX = 3_000;
const timeout = 300_000;
const data = Buffer.alloc(1_000);

async function start(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const crowd = new Crowd(cleanup, (await startWorld(cleanup)).replica);
  const own = await crowd.lock("own");
  /** Runs `count` tasks at once, and renews a lock all the while. */
  const burst = async <T>(count: number, what: string, task: (at: number) => Promise<T>): Promise<T[]> => {
    const beganMs = performance.now();
    let [isOver, slowestMs] = [false, 0];
    // In slices, or this process would itself be too busy to read the answer to a renewal.
    const started = mapInSlices(Array(count).keys(), task);
    const tasks = started.then((all) => Promise.all(all)).finally(() => (isOver = true));
    const renewing = until({ pauseMs: 100 }, async () => {
      const askedMs = performance.now();
      await crowd.call(LockService.method.renewLock, own);
      slowestMs = Math.max(slowestMs, Math.round(performance.now() - askedMs));
      return isOver;
    });
    const [results] = await Promise.all([tasks, renewing]);
    const tookMs = Math.round(performance.now() - beganMs);
    const figures = `${count} ${what}: ${tookMs} ms, slowest renewal ${slowestMs} ms, ${crowd.peakMib} MiB`;
    t.diagnostic(figures);
    assert(slowestMs < RENEWAL_MS_MAX && crowd.peakMib < MEMORY_MIB_MAX, figures);
    return results;
  };
  return { crowd, burst };
}

test("I14: bursts beside 2,000 watches and 2,000 waiters for one lock", { timeout }, async (t) => {
  const { crowd, burst } = await start(t);
  const options = await crowd.lock("one");
  const waiters = times(2_000, async (at) => crowd.release(await crowd.lock("one", `session-${at}`)));
  // If the test fails before it awaits them, they fail with it.
  void Promise.allSettled(waiters);
  const watches = times(2_000, () => crowd.open(watchFiles, { path: "one" }));
  await burst(2_000, "watches", (at) => once(watches[at]!, "data"));
  await Promise.all([
    burst(2_000, "events", (at) => once(watches[at]!, "data")),
    crowd.call(writeFile, { path: "one", data, options }),
  ]);
  await burst(5_000, "writes", (at) => crowd.call(writeFile, { path: `many/${at}`, data }));
  await burst(5_000, "reads", (at) => crowd.call(at % 2 ? readFile : statFile, { path: `many/${at}` }));
  for (const watch of watches) watch.close(constants.NGHTTP2_CANCEL);
  await crowd.release(options);
  await burst(2_000, "handovers", (at) => waiters[at]!);
});

test("I14: 2,000 waiters for as many locks", { timeout }, async (t) => {
  const { crowd, burst } = await start(t);
  const held = await burst(2_000, "locks", (at) => crowd.lock(`${at}`));
  const waiters = times(2_000, async (at) => crowd.release(await crowd.lock(`${at}`)));
  void Promise.allSettled(waiters);
  await burst(2_000, "renewals", (at) => crowd.call(LockService.method.renewLock, held[at]!));
  await burst(2_000, "handovers", (at) => Promise.all([crowd.release(held[at]!), waiters[at]]));
});

test("I14: bursts with more bytes than the replica has memory", { timeout }, async (t) => {
  const { crowd, burst } = await start(t);
  const large = Buffer.alloc(400_000);
  await burst(1_400, "large writes", (at) => crowd.call(writeFile, { path: `w/${at}`, data: large }));
  const chunk = { part: { case: "chunk" as const, value: { data: large } } };
  await burst(1_400, "uploads", (at) =>
    crowd.call(uploadFile, { part: { case: "header", value: { path: `u/${at}`, sizeBytes: 400_000n } } }, chunk),
  );
  await burst(500, "paused downloads", (at) => once(crowd.open(readFile, { path: `w/${at}` }), "readable"));
  await burst(1, "write", () => crowd.call(writeFile, { path: "last", data: large }));
});
