/** The consistent cut of a snapshot, with replicas that act at chosen moments. */

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Snapshot } from "../../../services/model/snapshot.js";
import { type Core, ioError, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import { submit, writing } from "../../trees/scenario.js";
import { allSnapshots } from "../catalog/fixture.js";
import { beside, FAST } from "../forget/fixture.js";
import { snap, textIn } from "./fixture.js";

const cutOf = ({ history }: Core) => history.manifests.known.manifest.instant;

async function assertBoth(core: Core, snapshot: Snapshot, text: string): Promise<void> {
  const [data = "", index = ""] = [await textIn(core, snapshot, "data"), await textIn(core, snapshot, "index")];
  assert.ok(index <= data, "the index is ahead of its data");
  assert.deepEqual([data, index], [text, text]);
}

/**
 * Begins a snapshot, and returns when its cut is marked. `other` has seen only the announcement, and has not polled
 * since.
 */
async function struck(t: TestContext, signal?: AbortSignal) {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const other = await world.core(FAST);
  await core.write("data", "1");
  await other.write("index", "1");
  const making = snap(core, "s", {}, signal);
  making.catch(() => undefined);
  await until(() => cutOf(core) !== undefined);
  await other.history.barrier.note();
  await until(async () => (await core.checkpoints.read(core.incarnation.id))?.instant !== undefined);
  return { world, core, other, making };
}

/** Until the mocks are restored, `core` does not hear where the journal of `other` ended, and its snapshot waits. */
function unheard(t: TestContext, core: Core, other: Core): void {
  const read = core.checkpoints.read.bind(core.checkpoints);
  t.mock.method(core.checkpoints, "read", async (id: Parameters<typeof read>[0]) => {
    const found = await read(id);
    return found && id === other.incarnation.id ? { ...found, instant: undefined } : found;
  });
}

test("H17: a snapshot has no change without one that another replica acknowledged before", async (t) => {
  const { core, other, making } = await struck(t);
  // Neither write waits, although the snapshot still waits for `other`.
  await core.write("data", "2");
  await other.write("index", "2");
  const snapshot = await beside([other], making);
  await assertBoth(other, snapshot, "1");
});

test("another replica's compaction stops at the instant", async (t) => {
  const { core, other, making } = await struck(t);
  const cuts = new Set([cutOf(core)?.id]);
  core.history.manifests.struck.subscribe((id) => void cuts.add(id));
  await core.write("data", "2");
  await core.checkpointer.run();
  await other.write("index", "2");
  await other.history.compact();
  const snapshot = await beside([other], making);
  assert.equal(cuts.size, 1, "the first attempt has succeeded");
  await assertBoth(core, snapshot, "1");
});

test("H17: a replica that dies before it has told its end spoils the instant, and another one is taken", async (t) => {
  const { core, other, making } = await struck(t);
  await core.write("data", "2");
  await other.write("index", "2");
  await core.survivor.end(other.incarnation.id);
  const snapshot = await making;
  await assertBoth(core, snapshot, "2");
});

test("H17: a replica that starts after the instant adds nothing to the snapshot", async (t) => {
  const { world, core, other, making } = await struck(t);
  const late = await world.core(FAST);
  await core.write("data", "2");
  await late.write("index", "2");
  const snapshot = await beside([other, late], making);
  await assertBoth(core, snapshot, "1");
});

test("H17: a compaction that passes the instant all the same spoils it", async (t) => {
  const { core, other, making } = await struck(t);
  unheard(t, core, other);
  await core.write("data", "2");
  await other.write("index", "2");
  // As on a full volume, where packing does not stop at the consistent cut.
  const read = other.checkpoints.read.bind(other.checkpoints);
  t.mock.method(other.checkpoints, "read", async (id: Parameters<typeof read>[0]) => {
    const found = await read(id);
    return id === other.incarnation.id ? found && { ...found, instant: undefined } : undefined;
  });
  await other.history.barrier.seal();
  t.mock.method(other.history.barrier, "note", async () => undefined);
  await other.history.compact();
  t.mock.restoreAll();
  const snapshot = await beside([other], making);
  await assertBoth(core, snapshot, "2");
});

test("a capture gives way to an instant that is struck while it writes its batch", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  await core.write("data", "1");
  await writeFile(`${world.root}/outside`, "written before the snapshot");
  const maintain = core.history.maintain.bind(core.history);
  let making: Promise<Snapshot> | undefined;
  t.mock.method(core.history, "maintain", ((task, signal, work) =>
    maintain(task, signal, async (run) => {
      if (!making) {
        making = core.scheduler.start("snapshot", () => snap(core, "s"));
        await until(() => cutOf(core)?.struck !== undefined);
      }
      return await work(run);
    })) as typeof maintain);
  await core.captures.capture({ tree: "outside" as FilePath });
  assert.equal(await textIn(core, await (making ?? assert.fail("no batch")), "outside"), undefined);
  assert.ok(await core.revisions.head("outside" as FilePath));
});

test("H17: a capture after the instant ends it, once it has waited for the snapshot", async (t) => {
  const { world, core, other, making } = await struck(t);
  await core.write("data", "2");
  await writeFile(`${world.root}/outside`, "written after the data");
  await core.captures.capture({ tree: "outside" as FilePath });
  const snapshot = await beside([other], making);
  assert.ok(await textIn(core, snapshot, "outside"));
  assert.equal(await textIn(core, snapshot, "data"), "2");
});

test("a large transaction waits longer for a snapshot that another one has made begin again", async (t) => {
  const { core, other, making } = await struck(t);
  const writeLarge = (path: string) => submit(core, { intents: [], large: writing({ [path]: path }) }, path);
  await writeLarge("first/file");
  await until(() => cutOf(core)?.spoiled === 1);
  await other.history.barrier.note();
  await until(() => cutOf(core)?.struck !== undefined);
  const beganMs = performance.now();
  await writeLarge("second/file");
  assert.ok(performance.now() - beganMs >= 4_000);
  assert.ok(await textIn(core, await beside([other], making), "second/file"));
});

test("a cancelled call leaves no snapshot and no instant", async (t) => {
  const cancel = new AbortController();
  const { core, making } = await struck(t, cancel.signal);
  cancel.abort();
  await assert.rejects(making, { name: "AbortError" });
  assert.deepEqual([await allSnapshots(core.history), cutOf(core)], [[], undefined]);
});

test("the instant of a dead replica is ended by the next snapshot", async (t) => {
  const cancel = new AbortController();
  const { core, other, making } = await struck(t, cancel.signal);
  t.mock.method(core.history.manifests, "update", () => Promise.reject(ioError("EIO")));
  cancel.abort();
  await assert.rejects(making);
  await other.write("index", "2");
  assert.ok(cutOf(other));
  await other.survivor.end(core.incarnation.id);
  assert.equal(await textIn(other, await snap(other, "next"), "index"), "2");
});

test("replicas that make snapshots at once take turns, and one gets a name that both want", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const other = await world.core(FAST);
  await other.write("a", "1");
  const calls = [snap(core, "x"), snap(other, "y"), snap(core, "z"), snap(other, "z", { requestId: "another" })];
  const ends = await beside([core, other], Promise.allSettled(calls));
  assert.deepEqual(
    ends.flatMap((end) => (end.status === "rejected" ? end.reason.reason : [])),
    ["ALREADY_EXISTS"],
  );
  const snapshots = await allSnapshots(core.history);
  assert.deepEqual(snapshots.map(({ name }) => name).sort(), ["x", "y", "z"]);
  for (const snapshot of snapshots) assert.equal(await textIn(core, snapshot, "a"), "1");
});

test("H17: snapshots that wait share the next cut, and one that is refused fails no other", async (t) => {
  const { core, other, making } = await struck(t);
  await core.write("data", "2");
  await other.write("index", "2");
  const takes = t.mock.method(core.history.snapshotting.cuts, "take").mock;
  const waiting = ["t", "u", "s", "v"].map((name) => snap(core, name, { requestId: "later" }));
  const ending = Promise.allSettled(waiting);
  await until(() => takes.callCount() === waiting.length);
  const barrier = cutOf(core)?.struck ?? 0;
  const ends = await beside([other], ending);
  await assertBoth(core, await making, "1");
  const made = ends.flatMap((end) => (end.status === "fulfilled" ? end.value : []));
  assert.deepEqual(
    made.map(({ name }) => name),
    ["t", "u", "v"],
  );
  assert.equal(new Set(made.map(({ id }) => id)).size, 3);
  for (const snapshot of made) await assertBoth(core, snapshot, "2");
  assert.equal(core.history.manifests.known.manifest.barrier, barrier + 2, "one more cut has two barriers");
});

test("H17: a tree needs a cut only while a journal has an unpacked change in it or above it", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const other = await world.core(FAST);
  const epochOf = () => Number.parseInt(core.history.manifests.known.name, 10);
  const take = (name: string) => beside([other], snap(core, name, { path: "w/1" as FilePath }));
  await other.write("w/1/a", "1");
  assert.equal(await textIn(core, await take("first"), "w/1/a"), "1");
  await other.write("w/2/a", "1");
  const before = epochOf();
  assert.equal(await textIn(core, await take("idle"), "w/1/a"), "1");
  assert.equal(epochOf(), before + 1);
  await other.write("w/1/a", "2");
  assert.equal(await textIn(core, await take("changed"), "w/1/a"), "2");
});
