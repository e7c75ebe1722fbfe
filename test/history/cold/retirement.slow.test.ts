import assert from "node:assert/strict";
import { readdir, rm } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { OWN_WORK } from "../../../services/admission/shares.js";
import { pathTarget } from "../../../services/locks/leases/target.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { batonAt } from "../../support/batons.js";
import { Cleanup } from "../../support/cleanup.js";
import { type Core, ioError, refusal, World } from "../../support/core.js";
import { tempVolume } from "../../support/volume.js";
import { keptOf, textOf } from "../kept.js";
import { batonFiles, batonOf, isCold, put, retire, Stop } from "./fixture.js";

const cleanup = Cleanup.of({ after });
const shared = await World.within(cleanup);
const newWorld = async (): Promise<World> => shared.on(await tempVolume(cleanup));
const NO_KEPT_LEASES = { leaseKeepMs: 0, volumeLeaseMs: 0 };

async function tokenOf({ clientLocks }: Core, file: string): Promise<number> {
  const asked = { ttlMs: 1, waitMs: 10_000, priority: 0, requestId: "", identity: "", requestSha256: "", name: "" };
  const rest = { party: "", labels: {}, traceId: "", signal: new AbortController().signal };
  const { lock } = await clientLocks.acquire({ targets: [pathTarget(file as FilePath)], ...asked, ...rest }, OWN_WORK);
  return lock.record.tokens[0] ?? 0;
}

for (const volumeKind of ["local", "network"] as const)
  test(`on a ${volumeKind} volume a path without a baton keeps its history, its numbers and its request ids`, async () => {
    const world = await newWorld();
    const core = await world.core({ config: { volumeKind } });
    const first = await put(core, "a", 1, "first");
    await put(core, "gone", 1);
    await core.remove("gone");
    await retire(core);
    assert.deepEqual(await batonFiles(world.root), []);
    assert.equal((await core.files.stat("a" as FilePath)).revision, 1);
    assert.equal((await core.files.peekAll(["a" as FilePath]))[0]?.revision, 1);
    const again = await put(core, "a", 1, "first");
    assert.deepEqual([again.replayed, again.operation], [true, first.operation]);
    await retire(core);
    const { record } = await core.write("a", textOf("a", 2), "", { ifRevision: 1 });
    assert.deepEqual([record?.changes[0]?.baseOperation, record?.changes[0]?.external], [first.operation, undefined]);
    assert.deepEqual(await keptOf(core, "a"), [1, 2]);
    assert.equal((await core.write("gone", "back")).record?.changes[0]?.revision, 3);
    assert.equal((await core.write("new", "one")).record?.changes[0]?.revision, 1);
    assert.deepEqual(core.logged, []);
  });

test("I14: the cached record of a hot or a cold path keeps no shared buffer in memory", async () => {
  const core = await (await newWorld()).core();
  const { operation } = await core.write("a", "a few bytes");
  const body = core.journals.cached(operation)?.changes[0]?.content?.body;
  assert(body && "inline" in body);
  assert.equal(body.inline.buffer.byteLength, body.inline.length);
  await retire(core);
  core.journals.emptyCaches();
  const digest = (await core.journals.find(operation, "a" as FilePath))?.changes[0]?.content?.sha256;
  assert(digest && digest.buffer.byteLength < 1024, `a digest keeps ${digest?.buffer.byteLength} bytes`);
});

test("I3: fencing tokens grow across retirements, also of a path that was never written", async () => {
  const world = await newWorld();
  const core = await world.core();
  let token = 0;
  for (let round = 0; round < 3; round++) {
    // A lock's token also rises with the clock, which would hide a floor that is too low.
    const next = (await core.fence.raise(["locked" as FilePath])).tokens[0]!;
    assert(next > token, `${next} after ${token}`);
    token = next;
    await retire(core);
    assert.deepEqual(await readdir(path.join(world.root, ".safefile/batons")), []);
  }
});

test("I1: no baton goes before every replica has noted the barrier, and one that has moved since stays", async () => {
  const world = await newWorld();
  const core = await world.core({ config: NO_KEPT_LEASES });
  const other = await world.core({ config: NO_KEPT_LEASES });
  await put(core, "a", 1);
  await put(core, "b", 1);
  await core.history.compact();
  assert.equal((await batonFiles(world.root)).length, 2);
  await put(other, "b", 2);
  await retire(core, other);
  assert.deepEqual([await isCold(other, "a"), await isCold(other, "b")], [true, false]);
  await retire(core, other);
  assert.deepEqual([await isCold(other, "b"), await keptOf(other, "b")], [true, [1, 2]]);
});

test("I1: a replica notes a barrier only when the change that it began before has ended", async () => {
  const world = await newWorld();
  const stop = new Stop();
  const core = await world.core({ config: NO_KEPT_LEASES });
  const slow = await world.core({
    config: NO_KEPT_LEASES,
    tamper: { find: async (real, file) => stop.pass().then(() => real.find(file)) },
  });
  await put(core, "a", 1);
  stop.isArmed = true;
  const writing = put(slow, "b", 1);
  await stop.untilReached();
  await core.history.compact();
  const noting = slow.history.barrier.note();
  await slow.checkpointer.run();
  await core.history.compact();
  assert.equal(await isCold(core, "a"), false);
  stop.release();
  await Promise.all([writing, noting]);
  await core.history.compact();
  assert.equal(await isCold(core, "a"), true);
});

test("I3: a writer that found a path cold, and wakes after it was changed and retired again, builds on the new head", async () => {
  const world = await newWorld();
  const core = await world.core({ config: NO_KEPT_LEASES });
  await put(core, "a", 1);
  await retire(core);
  const stop = new Stop();
  const slow = await world.core({
    tamper: { createWith: async (real, ...rest) => stop.pass().then(() => real.createWith(...rest)) },
  });
  stop.isArmed = true;
  const maker = () => slow.incarnation.nextOperation();
  const taking = slow.batons.take("a" as FilePath, maker, ({ last }) => ({ owner: last, last }));
  await stop.untilReached();
  const { operation, record } = await put(core, "a", 2);
  await retire(core, slow);
  assert.equal(await isCold(core, "a"), true);
  stop.release();
  const taken = await taking;
  assert.equal(taken?.last, operation);
  assert(taken.epoch > (record?.changes[0]?.epoch ?? Number.NaN));
});

test("a baton that a dead replica took, and never recorded, is retired", async () => {
  const world = await newWorld();
  const core = await world.core();
  const dead = await world.core();
  await put(core, "a", 1);
  const owner = dead.incarnation.nextOperation();
  await dead.batons.take(
    "a" as FilePath,
    () => owner,
    ({ last }) => ({ owner, last }),
  );
  await core.survivor.end(dead.incarnation.id);
  await retire(core);
  assert.deepEqual([await batonFiles(world.root), await keptOf(core, "a")], [[], [1]]);
});

test("a change whose outcome was unknown is resolved later, and holds back no barrier", async () => {
  const world = await newWorld();
  const aborted = Promise.withResolvers<void>();
  let isAway = false;
  const core = await world.core({
    tamper: {
      rename: async (real, source, target) => {
        if (isAway && source.at.includes("/staging/")) throw ioError("EIO");
        await real.rename(source, target);
        if (target.at.includes("/fenced/")) aborted.resolve();
      },
    },
  });
  await put(core, "a", 1);
  isAway = true;
  assert.equal((await refusal(core.write("a", "never"))).outcome, "UNKNOWN");
  isAway = false;
  await aborted.promise;
  for (let runs = 0; !(await isCold(core, "a")); runs++) {
    assert(runs < 100, "the barrier does not pass");
    await retire(core);
  }
  assert.deepEqual(await keptOf(core, "a"), [1]);
});

const FINDERS: Record<string, (core: Core) => Promise<unknown>> = {
  "a writer": async (core) => assert.equal((await core.write("a", textOf("a", 4))).record?.changes[0]?.revision, 4),
  "a reader of the log": async (core) => assert.deepEqual(await keptOf(core, "a"), [1, 2, 3]),
  async "a restore's plan"({ revisions }) {
    const [batched] = await revisions.headsOf(["a" as FilePath]);
    assert.equal((batched ?? (await revisions.head("a" as FilePath)))?.change.revision, 3);
  },
  "a lock": (core) => tokenOf(core, "a"),
  compaction: (core) => core.history.compact(),
  "a rebuild of the index": (core) => core.rebuild.run(),
  verification: async (core) => assert.deepEqual(await core.lostBatons.repair(), ["a"]),
};

for (const [name, find] of Object.entries(FINDERS))
  test(`I18: a lost baton hides no history from ${name}`, async () => {
    const world = await newWorld();
    const writer = await world.core({ config: NO_KEPT_LEASES });
    await put(writer, "a", 1);
    await retire(writer);
    for (const revision of [2, 3]) await put(writer, "a", revision);
    await writer.announced();
    await writer.history.barrier.seal();
    for (const file of await batonFiles(world.root)) await rm(file);
    const core = await world.core();
    await find(core);
    const baton = await batonOf(core, "a");
    const head = await core.heads.headAt("a" as FilePath, baton?.last ?? assert.fail("no baton"));
    assert.equal(head?.change.revision, name === "a writer" ? 4 : 3);
    assert.deepEqual((await keptOf(core, "a")).slice(0, 3), [1, 2, 3]);
  });

test("the heads of cold paths are read together", async () => {
  const core = await (await newWorld()).core({ config: NO_KEPT_LEASES });
  for (const name of ["a", "b"]) await put(core, name, 1);
  await core.announced();
  await retire(core);
  const heads = await core.revisions.headsOf(["a", "none", "b"] as FilePath[]);
  assert.deepEqual(
    heads.map((head) => head?.change.path),
    ["a", undefined, "b"],
  );
});

test("a replica that holds a barrier for long is named, and retirement goes on when it has noted one", async () => {
  const world = await newWorld();
  const core = await world.core({ deadMs: 0 });
  const silent = await world.core();
  await put(core, "a", 1);
  await core.history.compact();
  assert.deepEqual(core.logged, []);
  await core.history.compact();
  assert.match(String(core.logged), new RegExp(`The replica ${silent.incarnation.id} has not confirmed`));
  await retire(core, silent);
  assert.equal(await isCold(core, "a"), true);
});

test("a barrier passes, and no replica is named, while two replicas change one path in turn", async () => {
  const world = await newWorld();
  const core = await world.core({ config: NO_KEPT_LEASES, deadMs: 0 });
  const other = await world.core({ config: NO_KEPT_LEASES });
  await put(core, "idle", 1);
  for (let run = 0; run < 3; run++) {
    await other.history.barrier.note();
    await other.history.barrier.seal();
    // The second change lies before the next checkpoint of its replica, and its base behind the last one of the other.
    await put(other, "busy", 2 * run + 1);
    await put(core, "busy", 2 * run + 2);
    await core.history.compact();
  }
  assert.deepEqual([await isCold(core, "idle"), core.logged], [true, []]);
  assert.deepEqual(await keptOf(core, "busy"), [1, 2, 3, 4, 5, 6]);
});

test("I1: ESTALE does not pass for a baton that has moved, or for a cold path", async () => {
  const world = await newWorld();
  let failing: "rename" | "list" | undefined;
  const failOnce = (call: typeof failing, at: string): void => {
    if (failing !== call || !at.includes("/batons/")) return;
    failing = undefined;
    throw ioError("ESTALE");
  };
  const core = await world.core({
    tamper: {
      list: async (real, name) => {
        failOnce("list", name.at);
        return await real.list(name);
      },
      rename: async (real, source, target) => {
        const baton = batonAt(target.at);
        if (baton && baton.owner === baton.last) failOnce("rename", target.at);
        await real.rename(source, target);
      },
    },
  });
  failing = "rename";
  const { operation } = await put(core, "a", 1);
  assert.deepEqual([failing, (await batonOf(core, "a"))?.last], [undefined, operation]);
  failing = "list";
  await assert.rejects(batonOf(core, "a"), { code: "ESTALE" });
});
