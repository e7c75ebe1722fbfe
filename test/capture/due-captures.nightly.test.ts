/**
 * The due captures of several replicas on one real volume. The test moves their clocks, and says when a capture ends.
 */

import assert from "node:assert/strict";
import { mkdir, readdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { CaptureJobs } from "../../services/capture/capture-jobs.js";
import type { CaptureJobDependencies } from "../../services/capture/dependencies.js";
import { DueCaptures } from "../../services/capture/due-captures.js";
import { CAPTURES } from "../../services/capture/job.js";
import { RUNS_KEPT } from "../../services/capture/schedule-runs.js";
import { ScheduleStore } from "../../services/capture/schedule-store.js";
import { VolumeFullError } from "../../services/errors/index.js";
import { JobStore } from "../../services/jobs/job-store.js";
import { nameOf, ScheduleCatalog } from "../../services/jobs/schedule-catalog.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";
import { scheduleOf, writeRun, writeSchedule } from "./generated-schedules.js";

const MINUTE_MS = 60_000;
const INTERVAL_MS = 10 * MINUTE_MS;
const YEAR_MS = 365 * 24 * 60 * MINUTE_MS;
const NOTHING = { seen: 0, unchanged: 0, added: 0, changed: 0, deleted: 0, leftOut: 0, bytes: 0, position: "" };

async function site(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = cleanup.closing(await PosixVolume.open(root, "local", assert.fail));
  const store = new JobStore(volume, CAPTURES);
  const newSchedules = () => new ScheduleStore(store, new ScheduleCatalog(volume), async () => undefined);
  const schedules = newSchedules();
  const state = {
    monotonicMs: 0,
    started: 0,
    paths: [] as string[],
    running: [] as PromiseWithResolvers<void>[],
    open: new Map<string, string>(),
  };
  const capture = async () => {
    state.running.push(Promise.withResolvers());
    await state.running.at(-1)!.promise;
    return { ...NOTHING, unsteady: { count: 0, first: [] }, left: { uncaptured: [], leftOut: 0 } };
  };
  const replica = (id: string, clock = { aheadMs: 0 }) => {
    const limits = { capturesMax: 8 };
    const jobs = new CaptureJobs({
      ...{
        volume,
        jobs: store,
        limits,
        captureGuard: { capture },
        restorePoints: { add: async () => undefined },
        warn: () => undefined,
      },
      scheduler: { start: (_name: string, work: () => unknown) => work() },
      rights: { failed: () => undefined },
      incarnation: { id, enter: async () => undefined },
      onEnded: (view) => dueCaptures.ended(view),
    } satisfies Partial<Record<keyof CaptureJobDependencies, unknown>> &
      Pick<CaptureJobDependencies, "onEnded"> as never);
    const dueCaptures: DueCaptures = new DueCaptures({
      ...{ schedules: newSchedules(), jobs, onNotStarted: assert.ifError },
      incidents: {
        open: (key, { message }) => void (state.open.has(id + key) || state.open.set(id + key, message)),
        close: (key) => void state.open.delete(id + key),
      },
      clocks: { wallMs: () => Date.now() + clock.aheadMs, monotonicMs: () => state.monotonicMs },
      onStarted: ({ request }) => {
        state.started = state.paths.push(request.path);
      },
    });
    return dueCaptures;
  };
  /** Lets time pass. Then all replicas look at once, and the answer is how many captures began. */
  const after = async (ms: number, ...replicas: DueCaptures[]): Promise<number> => {
    const before = state.started;
    state.monotonicMs += ms;
    await Promise.all(replicas.map((each) => each.poll()));
    return state.started - before;
  };
  const end = async (error?: Error): Promise<void> => {
    await until(() => state.running.length > 0);
    const running = state.running.shift()!;
    if (error) running.reject(error);
    else running.resolve();
    await until(async () => (await store.ids("active")).length === 0);
  };
  const request = { path: "" as const, exclude: [], identity: "", labels: {}, isScheduled: true };
  const set = (scheduleId?: string) =>
    schedules.set({ request: { ...request, scheduleId }, intervalMs: INTERVAL_MS, updateTimeMs: 0 });
  await set();
  return { root, directory: path.join(root, ".safefile/captures"), schedules, state, replica, after, end, set };
}

test("one replica starts each capture, none while the last one runs, and the old ones go", async (t) => {
  const { directory, schedules, replica, after, end, set } = await site(t);
  const all = ["a", "b", "c"].map((id) => replica(id));
  assert.equal(await after(0, ...all), 1);
  await set();
  for (let round = 0; round < 3; round++) assert.equal(await after(INTERVAL_MS, ...all), 0, "the first one still runs");
  await end();
  assert.equal(await after(MINUTE_MS, ...all), 1, "what was missed is made up for once");
  for (let round = 0; round < RUNS_KEPT.max + 3; round++) {
    await end();
    assert.equal(await after(MINUTE_MS, ...all), 0);
    assert.equal(await after(INTERVAL_MS, ...all), 1);
  }
  await end();
  assert.equal((await readdir(path.join(directory, "jobs"))).length, RUNS_KEPT.max);
  assert.equal((await readdir(path.join(directory, "runs", nameOf("").slice(0, 2)))).length, RUNS_KEPT.max);
  assert.deepEqual([await schedules.remove(""), await schedules.remove("")], [true, false]);
  assert.equal(await after(YEAR_MS, ...all), 0);
});

test("a schedule that replaces another one captures at once, and only once", async (t) => {
  const { replica, after, end, set } = await site(t);
  const all = [replica("one"), replica("other")];
  assert.equal(await after(0, ...all), 1);
  await set("second");
  assert.equal(await after(MINUTE_MS, ...all), 0, "the capture of the first one still runs");
  await end();
  assert.equal(await after(MINUTE_MS, ...all), 1);
  await end();
  assert.equal(await after(MINUTE_MS, ...all, replica("fresh")), 0);
});

for (const [what, aheadMs] of [
  ["ahead", YEAR_MS],
  ["back", -YEAR_MS],
] as const)
  test(`a clock that jumps ${what} neither hurries a schedule nor holds it up`, async (t) => {
    const { replica, after, end } = await site(t);
    const clock = { aheadMs: 0 };
    const right = replica("right");
    const wrong = replica("wrong", clock);
    assert.equal(await after(0, wrong), 1);
    await end();
    clock.aheadMs = aheadMs;
    assert.equal(await after(MINUTE_MS, wrong, right), 0);
    for (const starter of [right, wrong, right]) {
      assert.equal(await after(INTERVAL_MS, starter), 1);
      await end();
      assert.equal(await after(MINUTE_MS, wrong, right), 0);
    }
    // A replica that starts has only the wall clock.
    const fresh = replica("fresh", clock);
    assert.equal(await after(0, fresh), aheadMs > 0 ? 1 : 0);
    if (aheadMs > 0) await end();
    assert.equal(await after(MINUTE_MS, fresh), 0);
    assert.equal(await after(INTERVAL_MS, fresh), 1);
    await end();
  });

test("a scheduled capture that hangs is an incident in each replica, until it ends well", async (t) => {
  const { state, replica, after, end } = await site(t);
  const all = [replica("one"), replica("other")];
  assert.equal(await after(0, ...all), 1);
  await until(() => state.running.length > 0);
  for (const ms of [MINUTE_MS, INTERVAL_MS, INTERVAL_MS]) await after(ms, ...all);
  assert.equal(state.open.size, 0);
  assert.equal(await after(INTERVAL_MS, ...all), 0);
  assert.equal([...state.open.values()].filter((each) => /makes no progress.*jobs cancel/.test(each)).length, 2);
  await end();
  assert.equal(await after(MINUTE_MS, ...all), 1);
  assert.equal(state.open.size, 0);
  await end();
});

test("a failing schedule is one incident, until a capture succeeds in any replica", async (t) => {
  const { directory, state, replica, after, end, set } = await site(t);
  const one = replica("one");
  const other = replica("other");
  const messages = new Set<string>();
  for (let round = 0; round < 3; round++) {
    assert.equal(await after(INTERVAL_MS, one), 1);
    await end(new VolumeFullError(undefined));
    for (const message of state.open.values()) messages.add(message);
  }
  assert.match([...messages].join("\n"), /^The scheduled capture of the volume failed with VOLUME_FULL\. [^\n]+$/);
  await after(0, other);
  assert.equal(await after(INTERVAL_MS, other), 1);
  await end();
  assert.equal(state.open.size, 1);
  await after(0, one);
  assert.equal(state.open.size, 0);

  await writeFile(path.join(directory, "schedules", nameOf("")), "torn");
  assert.equal(await after(INTERVAL_MS, one), 0);
  assert.match([...state.open.values()].join(), /is damaged, so its tree is not captured/);
  await set();
  assert.equal(await after(INTERVAL_MS, one), 1);
  await end();
  assert.equal(state.open.size, 0);
});

test("the runs that lie beside their schedule, as up to 0.8.0, count and go like any others", async (t) => {
  const { root, directory, schedules, replica, after, end } = await site(t);
  const schedule = (await schedules.of(""))!;
  for (let run = 1; run <= RUNS_KEPT.max; run++) writeRun(root, schedule, `schedules/${nameOf("")}.${run}`);
  const one = replica("one");
  assert.equal(await after(0, one), 0);
  assert.equal(await after(INTERVAL_MS, one), 1);
  await end();
  const newest = `${nameOf("")}.${RUNS_KEPT.max + 1}`;
  assert.deepEqual(await readdir(path.join(directory, "runs", newest.slice(0, 2))), [newest]);
  assert.equal((await readdir(path.join(directory, "jobs"))).length, RUNS_KEPT.max);
});

test("many due schedules take half of the slots without a pause, and none starves another", async (t) => {
  const { root, schedules, state, replica } = await site(t);
  await schedules.remove("");
  const slow = Array.from({ length: 30 }, (_, at) => `slow-${at}`);
  const quick = Array.from({ length: 8 }, (_, at) => `quick-${at}`);
  for (const tree of [...slow, ...quick]) {
    await mkdir(path.join(root, tree));
    const { request, ...rest } = scheduleOf(tree, quick.includes(tree) ? 1_000 : undefined);
    writeSchedule(root, { ...rest, request: { ...request, keep: undefined } });
  }
  const stop = new AbortController();
  const polled = replica("one").poll(stop.signal);
  // The quick schedules alone could fill all slots, since each capture takes as long as their interval.
  while (!slow.every((tree) => state.paths.includes(tree))) {
    await until(() => state.running.length >= 4);
    assert.equal(state.running.length, 4);
    assert(state.started <= 2 * slow.length + 2 * quick.length, "the slow ones get every other slot");
    state.monotonicMs += 1_000;
    state.running.shift()!.resolve();
  }
  stop.abort();
  await polled;
  const repeats = state.paths.length - new Set(state.paths).size;
  assert(repeats >= slow.length / 2, "the quick ones do not wait for all slow ones");
  await until(async () => {
    for (const each of state.running.splice(0)) each.resolve();
    return (await readdir(path.join(root, ".safefile/captures/active"))).length === 0;
  });
});
