/** The catalogs of several replicas on one real volume. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { type TestContext, test } from "node:test";
import { CAPTURES } from "../../services/capture/job.js";
import { LostSchedules } from "../../services/capture/lost-schedules.js";
import { OWN_INCIDENTS_MAX } from "../../services/capture/schedule-incidents.js";
import { ScheduleStore } from "../../services/capture/schedule-store.js";
import { JobStore } from "../../services/jobs/job-store.js";
import { nameOf, ScheduleCatalog } from "../../services/jobs/schedule-catalog.js";
import { CHANGES_KEPT } from "../../services/jobs/schedule-changes.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { ioError, tampered } from "../support/core.js";
import { tempVolume } from "../support/volume.js";
import { scheduleFileOf, scheduleOf, writeRun, writeSchedule } from "./generated-schedules.js";

const COUNT = 250;

/** A volume with more schedules than one sweep reads. */
async function site(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const state = { reads: 0, isFull: false };
  const volume = tampered(cleanup.closing(await PosixVolume.open(root, "local", assert.fail)), {
    openRead(real, name) {
      state.reads += 1;
      return real.openRead(name);
    },
    createWith: (real, ...values) => (state.isFull ? Promise.reject(ioError("ENOSPC")) : real.createWith(...values)),
  });
  for (let at = 0; at < COUNT; at++) writeSchedule(root, scheduleOf(`idle/${at}`));
  const replica = async () =>
    new ScheduleStore(
      new JobStore(volume, CAPTURES),
      await new ScheduleCatalog(volume).refresh(),
      async () => undefined,
    );
  return { root, volume, state, replica, changes: `${root}/.safefile/captures/changes` };
}

const pathsAt = async (store: ScheduleStore, tree: string) =>
  (await store.overlapping(tree)).map(({ request }) => request.path);

test("a replica knows at once what another one has stored or removed, and reads no other schedule", async (t) => {
  const { state, replica } = await site(t);
  const [one, other] = [await replica(), await replica()];
  const paths = ["a", "a b", "a/b", "a/b/c", "a/bc", "a0"];
  await Promise.all(paths.map((path, at) => (at % 2 ? one : other).set(scheduleOf(path))));
  state.reads = 0;
  assert.deepEqual(await pathsAt(other, "a/b"), ["a", "a/b", "a/b/c"]);
  await one.remove("a");
  assert.deepEqual(await other.withStored("a", []), ["in:/a/b//secret", "in:/a/b/c//secret", "in:/a/bc//secret"]);
  assert(state.reads < 30);
});

test("a start reads the saved catalog and the later changes, or else all files", async (t) => {
  const { root, state, replica, changes } = await site(t);
  const first = await replica();
  await first.catalog.save();
  await first.set(scheduleOf("idle/1", 5_000));
  await first.remove("idle/2");
  writeSchedule(root, scheduleOf("unlogged"));
  const readsOfStart = async (): Promise<number> => {
    state.reads = 0;
    const { entries } = (await replica()).catalog;
    const intervalOf = (path: string) => entries.get(nameOf(path))?.outline?.intervalMs;
    assert.deepEqual([entries.size, intervalOf("idle/1"), intervalOf("idle/2")], [COUNT, 5_000, undefined]);
    return state.reads;
  };
  assert((await readsOfStart()) < 10);
  fs.renameSync(`${changes}/1`, `${changes}/${CHANGES_KEPT}`);
  assert((await readsOfStart()) > COUNT, "the log has a gap");
  await first.set(scheduleOf("idle/3"));
  assert.deepEqual(fs.readdirSync(changes).map(Number).sort(), [2, CHANGES_KEPT, CHANGES_KEPT + 1]);
  await first.set(scheduleOf("idle/3"));
  assert(!fs.existsSync(`${changes}/2`), "old entries go");
  fs.writeFileSync(`${root}/.safefile/captures/schedules/catalog`, "torn");
  assert((await readsOfStart()) > COUNT);
});

test("a full volume stores no schedule, and removes one", async (t) => {
  const { state, replica } = await site(t);
  const store = await replica();
  state.isFull = true;
  await assert.rejects(store.set(scheduleOf("new")), /ENOSPC/);
  assert.equal(await store.remove("idle/1"), true);
  assert.deepEqual([await store.of("new"), store.catalog.entries.size], [undefined, COUNT - 1]);
});

test("lost schedules have a limited number of incidents, until they are back", async (t) => {
  const { root, volume, replica } = await site(t);
  writeRun(root, scheduleOf("lost before"), `schedules/${nameOf("lost before")}.3`);
  const store = await replica();
  const open = new Map<string, string>();
  const lost = new LostSchedules(volume, store, {
    open: (key, { message }) => void open.set(key, message),
    close: (key) => void open.delete(key),
  });
  const cycle = async (): Promise<void> => {
    for (let step = 0; step < 8; step++) await store.catalog.sweep().then(() => lost.check());
  };
  await store.remove("idle/0");
  await cycle();
  assert.match([...open.values()].join("\n"), /^The schedule of lost before is lost[^\n]*$/);
  const trees = Array.from({ length: COUNT - 1 }, (_, at) => `idle/${at + 1}`);
  for (const tree of trees) fs.rmSync(scheduleFileOf(root, tree));
  await cycle();
  assert.equal(open.size, OWN_INCIDENTS_MAX + 1);
  for (const tree of [...trees, "lost before"]) writeSchedule(root, scheduleOf(tree));
  await cycle();
  assert.deepEqual([...open], []);
});
