/**
 * The orders of steps in which the model (test/model/cold) breaks when one rule is left out, played on the real code.
 */
import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { FilePath } from "../../../services/model/paths/path.js";
import { Gate } from "../../../services/storage/protocol/gate.js";
import { Cleanup } from "../../support/cleanup.js";
import { type Core, ioError, refusal, type Tamper, World } from "../../support/core.js";
import { startRedis } from "../../support/redis.js";
import { tempVolume } from "../../support/volume.js";
import { keptOf, textOf } from "../kept.js";
import { batonFiles, batonOf, isCold, put, retire, Stop } from "./fixture.js";

const cleanup = Cleanup.of({ after });
const shared = await World.within(cleanup);
const newWorld = async (): Promise<World> => shared.on(await tempVolume(cleanup));
const config = { leaseKeepMs: 0, volumeLeaseMs: 0 };
const A = "a" as FilePath;
const IN_BATON_DIRECTORY = /\/batons\/..\/.{40}/;

/** One try to raise the epoch, as a lock does. It declines when `agrees` answers false. */
const raise = (core: Core, agrees: () => Promise<unknown> = async () => true) =>
  core.batons.take(
    A,
    () => core.incarnation.nextOperation(),
    async ({ last }) => ((await agrees()) === false ? undefined : { owner: last, last }),
  );

/** One run of retirement in which this core packs nothing. */
const retireOnly = (core: Core) => core.history.retirement.around(async () => undefined);

/** Retires, and leaves `behind` with a manifest from before the compaction. */
async function retireBehind(core: Core, behind: Core): Promise<void> {
  await retireOnly(core);
  await behind.history.barrier.note();
  // As a replica does whose last change was of a cold path.
  await behind.batons.cold.headForWriter("other" as FilePath);
  await core.history.compact();
  assert.equal(await isCold(core, "a"), true);
}

/** Notes each sync of the manifest's directory, and each rename and unlink of a baton. */
function noting(calls: string[]): Tamper {
  return {
    syncDirectory: (real, name) => {
      if (name.at.endsWith("/history")) calls.push("sync");
      return real.syncDirectory(name);
    },
    rename: (real, source, target) => {
      if (IN_BATON_DIRECTORY.test(source.at)) calls.push("rename");
      return real.rename(source, target);
    },
    unlink: (real, name) => {
      if (IN_BATON_DIRECTORY.test(name.at)) calls.push("unlink");
      return real.unlink(name);
    },
  };
}

for (const [moment, call] of [
  ["it makes its file", "createWith"],
  ["it makes the directory", "makeDirectory"],
  ["it takes its blank", "rename"],
] as const)
  test(`I3: a path gets no second baton from a writer that froze before ${moment}`, async () => {
    const world = await newWorld();
    const stop = new Stop();
    const tamper: Tamper = {
      [call]: (real: Record<string, (...rest: unknown[]) => unknown>, ...rest: unknown[]) =>
        stop.pass().then(() => real[call]?.(...rest)),
    };
    const core = await world.core({ config });
    const slow = await world.core({ tamper });
    stop.isArmed = true;
    const raising = raise(slow);
    await stop.untilReached();
    await put(core, "a", 1);
    stop.release();
    assert.equal(await raising, undefined, "a second baton");
    assert.equal((await batonFiles(world.root)).length, 1, "a second baton");
  });

test("I3: a writer that froze with an old head cannot take a later blank baton", async () => {
  const world = await newWorld();
  const core = await world.core({ config });
  const slow = await world.core();
  const stop = new Stop();
  stop.isArmed = true;
  const raising = raise(slow, () => stop.pass());
  await stop.untilReached();
  const { operation } = await put(core, "a", 1);
  await retire(core, slow);
  const later = new Stop();
  later.isArmed = true;
  const again = raise(slow, () => later.pass());
  await later.untilReached();
  assert.match((await batonFiles(world.root)).join(), /blank/);
  stop.release();
  await raising;
  later.release();
  await again;
  assert.equal((await batonOf(core, "a"))?.last, operation, "the head is lost");
});

test("I3: a writer whose manifest and index are behind builds on the newest head", async () => {
  const world = await newWorld();
  const core = await world.core({ config });
  const behind = await world.core({ config, indexUrl: (await startRedis({ cleanup })).url });
  const { operation } = await put(core, "a", 1);
  await retireBehind(core, behind);
  const { record } = await put(behind, "a", 2);
  assert.equal(record?.changes[0]?.baseOperation, operation, "the head is lost");
});

test("I1: a reader whose manifest is behind finds the newest head", async () => {
  const world = await newWorld();
  const core = await world.core({ config });
  const behind = await world.core();
  const { operation } = await put(core, "a", 1);
  await retireBehind(core, behind);
  assert.equal((await batonOf(behind, "a"))?.last, operation, "an old head");
});

test("I1: a reader whose listings miss the baton does not take the path for cold", async () => {
  const world = await newWorld();
  let misses = 0;
  const list: Tamper["list"] = async (real, name) =>
    IN_BATON_DIRECTORY.test(name.at) && misses-- > 0 ? [] : real.list(name);
  const core = await world.core({ config, tamper: { list } });
  const { operation } = await put(core, "a", 1);
  misses = 10;
  assert.equal((await batonOf(core, "a"))?.last, operation, "an old head");
});

test("I5: a baton stays until the abort of a later operation is packed, although its head is", async () => {
  const world = await newWorld();
  const tamper: Tamper = {};
  const core = await world.core({ config, tamper });
  await put(core, "a", 1);
  await retire(core);
  tamper.rename = (real, source, target) =>
    target.at.endsWith("/a") ? Promise.reject(ioError("EIO")) : real.rename(source, target);
  assert.equal((await refusal(core.write("a", "never"))).outcome, "NOT_COMMITTED");
  await retireOnly(core);
  assert.equal(await isCold(core, "a"), false, "retired too early");
  await retire(core);
  assert.deepEqual([await isCold(core, "a"), await keptOf(core, "a")], [true, [1]]);
});

test("I5: the gate lets a barrier wait for earlier changes, and for no later one", async () => {
  const gate = new Gate({ waiting: () => undefined });
  const earlier = await gate.enter();
  const drained = gate.drained().then(() => "drained");
  using _later = await gate.enter();
  assert.equal(await Promise.race([drained, setImmediate("held")]), "held", "noted too early");
  earlier[Symbol.dispose]();
  assert.equal(await drained, "drained");
});

test("I1: a writer makes another replica's manifest durable before it builds on it", async () => {
  const world = await newWorld();
  const calls: string[] = [];
  const core = await world.core({ config });
  const writer = await world.core({ config, tamper: noting(calls) });
  await put(core, "a", 1);
  await retire(core, writer);
  calls.length = 0;
  await put(writer, "a", 2);
  assert.deepEqual(calls.slice(0, 2), ["sync", "rename"], "the manifest is not durable");
});

test("I1: retirement makes another replica's manifest durable before it removes a baton", async () => {
  const world = await newWorld();
  const calls: string[] = [];
  const core = await world.core({ config, tamper: noting(calls) });
  const packer = await world.core({ config });
  await put(core, "a", 1);
  await retireOnly(core);
  await packer.history.compact();
  calls.length = 0;
  await retireOnly(core);
  assert.deepEqual(calls, ["sync", "unlink"], "the manifest is not durable");
});

test("I1: a change of a cold path survives a power cut that takes its new baton and its file away", async () => {
  const world = await newWorld();
  const core = await world.core({ config });
  await put(core, "a", 1);
  await retire(core);
  await put(core, "a", 2);
  // As the retirement of another path does.
  await core.history.barrier.begin((now) => ({ ...now, epochFloor: 10 }));
  await rm(`${world.root}/.safefile/batons`, { recursive: true });
  await core.volume.makeDirectory(core.volume.control("batons"));
  await writeFile(`${world.root}/a`, textOf("a", 1));
  const later = await world.core({ config, bootId: "later" });
  await later.replay.runIfNeeded();
  assert.equal((await later.files.stat(A)).revision, 2, "an acknowledged revision is lost");
});

test("I3: the blank of a cancelled birth does not count beside a baton", async () => {
  const world = await newWorld();
  const stop = new Stop();
  const reading: Tamper = {};
  const core = await world.core({ config, tamper: reading });
  const stopAt = async ({ at }: { at: string }) => at.includes("/blank.") && (await stop.pass());
  const tamper: Tamper = {
    createWith: (real, name, ...rest) => stopAt(name).then(() => real.createWith(name, ...rest)),
    rename: (real, source, target) => stopAt(target).then(() => real.rename(source, target)),
    // It leaves its blank behind, as if it were killed.
    unlink: async (real, name) => (name.at.includes("/blank.") ? undefined : await real.unlink(name)),
  };
  const slow = await world.core({ tamper });
  stop.isArmed = true;
  const raising = raise(slow);
  await stop.untilReached();
  const { operation } = await core.write(A, "first");
  stop.release();
  assert.equal(await raising, undefined, "a second baton");
  assert.equal((await batonFiles(world.root)).length, 2);
  let misses = 6;
  reading.list = async (real, name) => {
    const isMissed = IN_BATON_DIRECTORY.test(name.at) && misses-- > 0;
    return (await real.list(name))?.filter((each) => !isMissed || each.startsWith("blank."));
  };
  assert.equal((await core.batons.probe(A))?.last, operation, "an old head");
  assert.equal((await batonFiles(world.root)).length, 1);
});

test("births that no lease orders all end, each with its own fencing token", async () => {
  const core = await (await newWorld()).core({ config });
  const raised = await Promise.all(Array.from({ length: 16 }, () => core.fence.raise([A])));
  assert.equal(new Set(raised.flatMap(({ tokens }) => tokens)).size, 16);
});
