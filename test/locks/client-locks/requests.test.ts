import assert from "node:assert/strict";
import { basename } from "node:path";
import { test } from "node:test";
import { OWN_WORK } from "../../../services/admission/shares.js";
import { releaseAll } from "../../../services/locks/client-locks/lease-queries.js";
import type { LockRecord } from "../../../services/locks/client-locks/record.js";
import { pathTarget } from "../../../services/locks/leases/target.js";
import type { LeaseId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Name, Volume } from "../../../services/volume/volume.js";
import { ioError, type Tamper, toWrite, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import { lead, outcomeOf } from "./deposed.js";

const COUNTED = ["list", "create", "createWith", "rename", "link", "unlink", "syncDirectory", "openRead"] as const;
const CALLER = { identity: "", requestSha256: "", name: "", party: "", labels: {}, traceId: "" };

test("the requests of a client lock, its first renewal and its release", async (t) => {
  const calls: string[] = [];
  const counting =
    (call: (typeof COUNTED)[number]) =>
    (real: Volume, name: Name, ...rest: unknown[]) => {
      const directory = /\/(locks|dependents|batons)\b/.exec(name.at)?.[1];
      if (directory) calls.push(`${call} ${directory}`);
      return Reflect.apply(real[call], real, [name, ...rest]);
    };
  const tamper: Tamper = Object.fromEntries(COUNTED.map((call) => [call, counting(call)]));
  const core = await (await World.start(t)).core({ config: { volumeKind: "network" }, tamper });
  const { clientLocks, leases } = core;
  const lockAndRelease = async (requestId: string, work?: (id: LeaseId) => Promise<void>) => {
    const terms = {
      targets: [pathTarget("a" as FilePath)],
      ttlMs: 60_000,
      firstTtlMs: 30_000,
      waitMs: 0,
      priority: 0,
      requestId,
    };
    const { lock } = await clientLocks.acquire({ ...terms, ...CALLER, signal: t.signal }, OWN_WORK);
    await clientLocks.renew(lock.record.entry.id, terms.ttlMs, "");
    await work?.(lock.record.entry.id);
    assert.ok(await clientLocks.release(lock.record.entry.id, ""));
  };
  await lockAndRelease("first");
  await lockAndRelease("second");
  calls.length = 0;
  const asks = t.mock.method(leases.quorum.servers[0]!, "ask").mock;
  await lockAndRelease("counted");
  assert.deepEqual(calls, [
    // The draft is begun before the fence, and so overlaps with it.
    ...["list locks", "list locks", "create locks"],
    // So does the search for changes that depend on ended locks.
    ...["rename batons", "list dependents", "syncDirectory batons"],
    ...["rename locks", "syncDirectory locks"],
    "list locks",
    ...["unlink locks", "syncDirectory locks"],
  ]);
  assert.deepEqual(
    asks.calls.map((call) => call.arguments[0]),
    ["acquire", "renew", "renew", "release"],
  );

  await lockAndRelease("written", async (underLock) => {
    calls.length = 0;
    assert.equal(await outcomeOf(core, { underLock, intents: [toWrite("a", "x")] }), "OK");
    assert.ok(calls.includes("createWith dependents"));
    assert.ok(!calls.some((call) => call.endsWith(" locks")), "a write holds up no other lock");
  });
});

test("a lock, a write under it and the release run five scripts on a lock server", async (t) => {
  // With this term, no timer renews a lease meanwhile.
  const core = await (await World.start(t)).core({ config: { leaseMs: 600_000 } });
  const { clientLocks, leases } = core;
  const call = { ...CALLER, priority: 0, requestId: "", releasesUnanswered: true, signal: t.signal };
  const terms = { targets: [pathTarget("a" as FilePath)], ttlMs: 60_000, firstTtlMs: 30_000, waitMs: 20_000 };
  const lock = async () => (await clientLocks.acquire({ ...terms, ...call }, OWN_WORK)).lock.record.entry;

  // The answer to the release says whether the lock had expired, so no script has to ask that before.
  const expired = await lock();
  await releaseAll(leases.quorum, expired, "ends");
  assert.equal(await clientLocks.release(expired.id, ""), false);
  assert.equal(await clientLocks.records.isThere(expired.id), false);

  const asks = t.mock.method(leases.quorum.servers[0]!, "ask").mock;
  const { id } = await lock();
  await core.submit({ ...call, underLock: id, validateOnly: false, lockWaitMs: 20_000, intents: [toWrite("a", "x")] });
  assert.equal(await clientLocks.release(id, ""), true);
  assert.deepEqual(
    asks.calls.map((each) => each.arguments[0]),
    ["acquire", "renew", "acquire", "release", "release"],
  );
});

test("a lock's file is flushed together with its token, and gets its name only afterwards", async (t) => {
  const tamper: Tamper = {};
  const core = await (await World.start(t)).core({ tamper });
  const steps: string[] = [];
  tamper.create = async (real, name, mode) => {
    const file = await real.create(name, mode);
    if (name.controlPath?.startsWith("locks/")) t.mock.method(file, "sync", async () => void steps.push("draft"));
    return file;
  };
  tamper.syncDirectory = async (real, name) => {
    if (name.controlPath !== "batons") return await real.syncDirectory(name);
    await until(async () => steps.includes("draft"));
    await real.syncDirectory(name);
    steps.push("token");
    throw ioError("EIO");
  };
  tamper.rename = (real, source, target) => {
    if (target.controlPath?.startsWith("locks/")) steps.push("name");
    return real.rename(source, target);
  };
  await assert.rejects(lead(core), { code: "EIO" });
  assert.deepEqual(steps, ["draft", "token"]);
});

test("the ends of locks share a flush, and each waits for one that began after its unlink", async (t) => {
  const tamper: Tamper = {};
  const core = await (await World.start(t)).core({ tamper });
  const locks = await Promise.all([..."abcdefgh"].map((path) => lead(core, pathTarget(path as FilePath))));
  const unlinked = new Set<string>();
  const flushed = new Set<string>();
  let flushes = 0;
  tamper.unlink = async (real, name) => {
    await real.unlink(name);
    unlinked.add(basename(name.at));
  };
  tamper.syncDirectory = async (real, name) => {
    if (name.controlPath !== "locks") return await real.syncDirectory(name);
    const covered = [...unlinked];
    flushes += 1;
    await until(async () => locks.every(({ entry }) => unlinked.has(entry.id)));
    for (const id of covered) flushed.add(id);
  };
  const remove = async ({ entry: { id } }: LockRecord) => {
    await core.clientLocks.records.remove([id]);
    return flushed.has(id);
  };
  const first = remove(locks[0]!);
  await until(async () => flushes > 0);
  assert.ok((await Promise.all([first, ...locks.slice(1).map(remove)])).every(Boolean));
  assert.equal(flushes, 2);
});

test("a release during an outage of the lock servers leaves the lock whole", async (t) => {
  const world = await World.start(t);
  const { clientLocks, leases } = await world.core();
  const terms = { targets: [pathTarget("a" as FilePath)], ttlMs: 60_000, waitMs: 20_000 };
  const asked = { ...terms, ...CALLER, priority: 0, requestId: "", signal: t.signal };
  const { id } = (await clientLocks.acquire(asked, OWN_WORK)).lock.record.entry;
  await world.redis.kill();
  await until(async () => !leases.quorum.servers[0]?.isConnected);
  await assert.rejects(clientLocks.release(id, ""), { reason: "LOCK_UNAVAILABLE" });
  assert.equal(await clientLocks.records.isThere(id), true);
});

test("another replica learns each term of a lock from the volume", async (t) => {
  const world = await World.start(t);
  const [{ clientLocks }, other] = [await world.core(), await world.core()];
  const terms = { targets: [pathTarget("a" as FilePath)], ttlMs: 60_000, firstTtlMs: 30_000, waitMs: 20_000 };
  const asked = { ...terms, ...CALLER, priority: 0, requestId: "", signal: t.signal };
  const { id } = (await clientLocks.acquire(asked, OWN_WORK)).lock.record.entry;
  assert.equal((await other.clientLocks.records.kept(id))?.ttlMs, 30_000);
  for (const ttlMs of [60_000, 30_000, 90_000, 60_000]) {
    await clientLocks.renew(id, ttlMs, "");
    assert.equal((await other.clientLocks.records.kept(id))?.ttlMs, ttlMs);
  }
});

test("a listing during the flush of a new lock does not read its file back", async (t) => {
  const tamper: Tamper = {};
  const core = await (await World.start(t)).core({ tamper });
  let [listed, reads] = [0, 0];
  tamper.readPiece = (real, name, ...range) => {
    reads += Number(name.controlPath?.startsWith("locks/") ?? false);
    return real.readPiece(name, ...range);
  };
  tamper.syncDirectory = async (real, name) => {
    if (name.controlPath === "locks") listed = (await core.clientLocks.records.all()).length;
    await real.syncDirectory(name);
  };
  await lead(core);
  assert.deepEqual({ listed, reads }, { listed: 1, reads: 0 });
});
