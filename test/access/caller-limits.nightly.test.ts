import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { LockService, RecoveryService, type SafefileClient, SafefileError } from "@safefile/client";
import { clientOf } from "../monitoring/audit/events.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { ask, RawClient } from "../support/raw.js";
import { Guarded } from "../system/guarded.js";

const KIB = 1024;
const DATA = Buffer.from("x");
const WAIT_MS = 30_000;
const { acquireLock, renewLock, releaseLock } = LockService.method;

async function start(t: TestContext, settings: Readonly<Record<string, number>>) {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, "permit (principal, action, resource);", {
    greedy: [],
    modest: [],
    third: [],
  });
  const replica = await guarded.start(settings);
  const as = (token?: string) => clientOf(cleanup, replica, token);
  return { as, address: replica.address, greedy: as("greedy"), modest: as("modest") };
}

/** The setting for which a call is refused; undefined when it ends otherwise. */
async function limitOf(call: Promise<unknown>): Promise<string | undefined> {
  const error = await call.then(
    () => undefined,
    (failure: unknown) => failure,
  );
  if (error === undefined || (error instanceof SafefileError && error.reason === "UNAUTHENTICATED")) return undefined;
  assert(error instanceof SafefileError && error.reason === "LIMIT_EXCEEDED", String(error));
  assert.deepEqual([error.code, (error.retryAfterMs ?? 0) > 0], [status.RESOURCE_EXHAUSTED, true]);
  return error.metadata.setting ?? "a limit of the replica";
}

const times = <T>(count: number, call: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => call(at));
const lock = async (client: SafefileClient, path: string, seconds = 60n) => ({
  lockId: (await client.call(acquireLock, { targets: [{ path }], ttl: { seconds } })).lock?.lockId,
});

test("a caller at ten times its rate gets its rate and keeps its lock, and no other caller is refused", async (t) => {
  const rate = 10;
  const { as, greedy, modest } = await start(t, { callerCallsPerSecondMax: rate });
  await modest.write("a", DATA);
  const held = await lock(greedy, "locked");
  // The same holds by address for a caller without a name, and for one whose token is refused.
  for (const client of [greedy, as(), as("unknown")]) {
    const startMs = performance.now();
    const flood = Promise.all(times(10 * rate, () => limitOf(client.stat("a"))));
    await Promise.all([modest.stat("a"), modest.write("a", DATA), greedy.call(renewLock, held)]);
    const limits = await flood;
    assert.deepEqual(new Set(limits), new Set([undefined, "callerCallsPerSecondMax"]));
    assert(limits.filter((each) => !each).length <= rate * (1 + (performance.now() - startMs) / 1_000));
  }
  await sleep(1_000 / rate);
  const startMs = performance.now();
  for await (const { error } of greedy.writeMany(times(2 * rate, (at) => ({ path: `many/${at}`, data: DATA }))))
    assert.ifError(error);
  assert(performance.now() - startMs >= 1_000, "each write of a stream counts");
});

test("transfers are slowed to the rate of bytes, and a caller in debt begins no new one", async (t) => {
  const { greedy, modest } = await start(t, { callerBytesPerSecondMax: 64 * KIB });
  const content = Buffer.alloc(128 * KIB, "content");
  const startMs = performance.now();
  await greedy.upload("a", content);
  assert(performance.now() - startMs >= 1_000);
  assert(content.equals((await greedy.read("a")).bytes));
  assert(performance.now() - startMs >= 3_000);
  await greedy.transaction([{ path: "b", action: "write", data: Buffer.alloc(1024 * KIB) }]);
  assert.equal(await limitOf(greedy.append("b", DATA)), "callerBytesPerSecondMax");
  assert.equal(await limitOf(greedy.read("b")), "callerBytesPerSecondMax");
  await Promise.all([greedy.stat("b"), modest.write("c", DATA)]);
});

test("diffs count as content, and no caller gets all threads for them or all imports", async (t) => {
  const { address, greedy, modest } = await start(t, { callerBytesPerSecondMax: 256 * KIB });
  await modest.write("a", Buffer.alloc(1000 * KIB, "a line\n"));
  const diff = () => limitOf(greedy.call(RecoveryService.method.diffRevisions, { path: "a" }));
  assert((await Promise.all(times(4, diff))).some((limit) => limit !== undefined));
  assert.equal(await diff(), "callerBytesPerSecondMax");

  const raw = new RawClient(address, "third");
  t.after(() => raw.close());
  const header = ask(RecoveryService.method.importTree, { part: { case: "header", value: { path: "b" } } });
  const { message } = await Promise.race(times(5, () => raw.send(header, { end: false })));
  assert.match(message, /limit of 4 archives being received for one caller/);
});

/** Opens a watch, and returns what ends it. */
async function watch(t: TestContext, client: SafefileClient): Promise<() => Promise<unknown>> {
  const changes = client.watch("", { signal: t.signal });
  await changes.next();
  return () => changes.return(undefined);
}

test("streams and locks count until they end", async (t) => {
  const { greedy, modest } = await start(t, { callerStreamsMax: 2, callerLocksMax: 2 });
  const [end] = [await watch(t, greedy), await watch(t, greedy)];
  assert.equal(await limitOf(watch(t, greedy)), "callerStreamsMax");
  assert.equal(await limitOf(greedy.readTree("a")), undefined, "watches leave room for the reads that they prompt");
  await watch(t, modest);
  await end();
  await until(async () => !(await limitOf(watch(t, greedy))), WAIT_MS);

  const first = await lock(greedy, "first");
  const limits = await Promise.all(times(5, (at) => limitOf(lock(greedy, `l${at}`))));
  assert.deepEqual(
    limits.filter(Boolean),
    times(4, () => "callerLocksMax"),
  );
  await lock(modest, "other");
  await greedy.call(releaseLock, first);
  await lock(greedy, "expires", 1n);
  await until(async () => !(await limitOf(lock(greedy, "last"))), WAIT_MS);
});

test("without any setting, an identity gets half of a replica, and a caller without a name all of it", async (t) => {
  const { as, greedy, modest } = await start(t, { watchersMax: 6, operationsMax: 8, locksMax: 4, restoresMax: 2 });
  const ends = await Promise.all(times(3, () => watch(t, greedy)));
  assert.equal(await limitOf(watch(t, greedy)), "watchersMax");
  for (const end of ends) await end();
  const unnamed = as();
  for (let count = 0; count < 6; count++) await until(async () => !(await limitOf(watch(t, unnamed))), WAIT_MS);

  const asOf = { operation: (await greedy.write("second", DATA)).operationId };
  await greedy.remove("second");
  const [held] = [await lock(modest, "busy"), await lock(modest, "second")];
  assert.equal(await limitOf(lock(modest, "third")), "locksMax");
  await greedy.startRestore("second", { asOf });
  assert((await greedy.startRestore("second", { asOf })).restore?.progress?.queued);
  // Writes that wait for a lock take nobody's share of `operationsMax`.
  const writes = times(12, () => greedy.write("busy", DATA, { lockWaitMs: WAIT_MS }));
  for (const each of [greedy, modest]) await each.write("free", DATA);
  await modest.call(releaseLock, held);
  await Promise.all(writes);
});
