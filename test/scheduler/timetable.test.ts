import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { schema } from "../../services/config/config.js";
import { until } from "../../services/model/async/waiting.js";
import { Scheduler } from "../../services/scheduler/scheduler.js";
import { BEHIND, type PeriodicWork, Timetable } from "../../services/scheduler/timetable.js";

function start(t: TestContext, periodicWork: Partial<PeriodicWork>, settings = {}) {
  const drain = new AbortController();
  const close = new AbortController();
  const failures: unknown[] = [];
  const ends = { drain: drain.signal, close: close.signal, exit: t.signal };
  const all = { ...schema.parse({}), heartbeatMs: 1, ...settings };
  const timetable = new Timetable(new Scheduler(), periodicWork as PeriodicWork, all, ends, (...failure) =>
    failures.push(failure),
  );
  return { timetable, drain, close, failures };
}

test("a failed run is reported and repeated, and the heartbeat outlasts the drain", async (t) => {
  const runs = { heartbeat: 0, recovery: 0 };
  const { timetable, drain, close, failures } = start(t, {
    heartbeat: () => runs.heartbeat++,
    recovery: () => (runs.recovery++ < 2 ? Promise.reject("away") : drain.abort()),
  });
  await timetable.begin("built");
  assert.equal(runs.recovery, 0);
  await timetable.begin("serving");
  await until({ pauseMs: 1 }, () => drain.signal.aborted);
  const beats = runs.heartbeat;
  await until({ pauseMs: 1 }, () => runs.heartbeat > beats + 3);
  close.abort();
  await timetable.ended();
  assert.equal(runs.recovery, 3);
  assert.deepEqual(failures, [
    ["recovery", "away", false],
    ["recovery", "away", true],
  ]);
});

test("the start waits for the first refill of the reserve, and a run that is behind comes again soon", async (t) => {
  const done: string[] = [];
  const { timetable, drain } = start(
    t,
    {
      "the refill of the reserve": () => until({ pauseMs: 1 }, (attempt) => attempt > 3 && done.push("filled")),
      "cleaning of locks": () => (done.push("cleaned") < 6 ? BEHIND : drain.abort()),
    },
    { lockCleanMs: 3_600_000 },
  );
  await timetable.begin("recovered");
  assert.deepEqual(done, ["filled"]);
  await timetable.begin("serving");
  await until({ pauseMs: 1 }, () => drain.signal.aborted);
  assert(done.filter((each) => each === "cleaned").length > 1);
});
