import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { coalesced, Serial, SingleFlight } from "../../services/model/async/serial.js";
import { pause, retry, until, waitFor, within } from "../../services/model/async/waiting.js";

const HOUR_MS = 3_600_000;
const never = () => new Promise<never>(() => undefined);
const failing = (attempt: number) => Promise.reject(new Error(`attempt ${attempt}`));

/** Work whose runs end only when the test says so. */
function held() {
  const runs: PromiseWithResolvers<number>[] = [];
  const work = (): Promise<number> => runs[runs.push(Promise.withResolvers()) - 1]!.promise;
  return { runs, work };
}

test("until takes 0 for a find, and looks once even without any time", async () => {
  assert.equal(await until({}, (attempt) => attempt === 3 && 0), 0);
  assert.equal(await until({ attemptsMax: 2 }, (attempt) => attempt === 3), undefined);
  assert.equal(await until({ msMax: 0 }, (attempt) => attempt), 1);
  assert.equal(await until({ msMax: 0, pauseMs: HOUR_MS }, () => false), undefined);
});

test("retry throws the last error, or the first that cannot pass", async () => {
  await assert.rejects(retry({ attemptsMax: 3 }, Boolean, failing), /attempt 3/);
  await assert.rejects(
    retry({}, (_, attempt) => attempt < 2, failing),
    /attempt 2/,
  );
});

test("an abort ends a pause with its reason, and never hides a success", async () => {
  const stop = new AbortController();
  const patience = { pauseMs: HOUR_MS, signal: stop.signal };
  const waits = [
    retry(patience, Boolean, failing),
    until(patience, () => false),
    within(HOUR_MS, never(), stop.signal),
  ];
  await turn();
  stop.abort(new Error("stopped"));
  await Promise.all(waits.map((wait) => assert.rejects(wait, /stopped/)));
  assert.equal(await retry(patience, Boolean, async () => "committed"), "committed");
  assert.equal(await pause(HOUR_MS, stop.signal), false);
});

test("a bounded wait tells how it has ended, and leaves no listener", async () => {
  const { signal } = new AbortController();
  assert.equal(await waitFor(turn(), HOUR_MS, signal), true);
  assert.equal(await waitFor(never(), 1, signal), false);
  await assert.rejects(waitFor(failing(1), Infinity, signal), /attempt 1/);
  await assert.rejects(within(1, never(), signal), /longer than 1 ms/);
  assert.equal(getEventListeners(signal, "abort").length, 0);
});

test("serial work goes on after a failure, one piece at a time", async () => {
  const serial = new Serial();
  const { runs, work } = held();
  const first = assert.rejects(serial.run(work), /failed/);
  const second = serial.run(work);
  await turn();
  assert.equal(runs.length, 1);
  runs[0]!.reject(new Error("failed"));
  await turn();
  runs[1]!.resolve(2);
  assert.deepEqual(await Promise.all([first, second, serial.idle]), [undefined, 2, undefined]);
});

test("a late caller shares the next coalesced run, but joins the single flight that is under way", async () => {
  const { runs, work } = held();
  const next = coalesced(work);
  const calls = [next()];
  await turn();
  calls.push(next(), next());
  runs[0]!.resolve(1);
  await turn();
  runs[1]!.resolve(2);
  assert.deepEqual(await Promise.all(calls), [1, 2, 2]);
  const flight = new SingleFlight<number>();
  const joined = [flight.run(work), flight.run(work)];
  runs[2]!.resolve(3);
  assert.deepEqual([await Promise.all(joined), runs.length, flight.underWay], [[3, 3], 3, undefined]);
});
