import assert from "node:assert/strict";
import test from "node:test";
import { nowMs } from "../../../services/monitoring/telemetry/clock.js";

test("the clock agrees with the wall clock, adds a fraction of a millisecond, and follows when the wall clock is set", (t) => {
  const bracketed = () => {
    const before = Date.now();
    const now = nowMs();
    const after = Date.now();
    assert.ok(now >= before && now < after + 2, `${before} <= ${now} < ${after + 2}`);
    return now;
  };
  const readings = Array.from({ length: 1000 }, bracketed);
  assert.ok(new Set(readings.map((ms) => ms % 1)).size > 100, "finer than milliseconds");
  for (const jumpMs of [3_600_000, -3_600_000]) {
    const set = Date.now() + jumpMs;
    t.mock.timers.enable({ apis: ["Date"], now: set });
    const shown = nowMs();
    assert.ok(Math.abs(shown - set) < 2, `${shown} is ${set}`);
    t.mock.timers.reset();
    bracketed();
  }
});

test("a pause between the readings of the two clocks does not set the time back", (t) => {
  let timeMs = 1_000;
  let pauseMs = 0;
  t.mock.method(performance, "now", () => timeMs);
  t.mock.method(Date, "now", () => {
    const wholeMs = Math.floor(timeMs);
    timeMs += pauseMs;
    return wholeMs;
  });
  nowMs();
  timeMs += 0.5;
  const firstMs = nowMs();
  pauseMs = 5;
  assert(nowMs() > firstMs);
});
