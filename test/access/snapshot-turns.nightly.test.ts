import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { permitOf } from "../../services/admission/shares.js";
import { Diffs } from "../../services/read/diff/diffs.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { Guarded } from "../system/guarded.js";

const QUEUED = 240;
/** Callers take turns, so only the snapshots that are made while a call travels may come before it. */
const AHEAD_MAX = 10;
/** A replica gives way to another once a second. On a busy machine, the other may miss some of those gaps. */
const OTHER_REPLICA_MS = 4_000;

test("one caller's snapshots do not hold up another's, on the same replica or on another", async (t) => {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, "permit (principal, action, resource);", { a: [], b: [] });
  const replicas = [await guarded.start(), await guarded.start()];
  const snapshotsOf = (token: string, at: number) => {
    const client = cleanup.closing(new SafefileClient({ address: replicas[at]!.address, token }));
    return client.snapshots;
  };
  mkdirSync(`${guarded.volume}/d`);
  const busy = snapshotsOf("a", 0);
  const stop = new AbortController();
  const options = { skipCapture: true, signal: stop.signal };
  const others = [0, 1].map((at) => snapshotsOf("b", at));
  for (const [at, each] of others.entries()) await each.create("d", `first${at}`);
  const doneMs: number[] = [];
  const many = Array.from({ length: QUEUED }, (_, at) =>
    busy.create("d", `a${at}`, options).then(() => doneMs.push(performance.now())),
  );
  const ended = Promise.allSettled(many);
  await until(() => doneMs.length >= AHEAD_MAX);
  for (const [at, graceMs] of [0, OTHER_REPLICA_MS].entries()) {
    const dueMs = performance.now() + graceMs;
    await others[at]!.create("d", `b${at}`, options);
    const ahead = doneMs.filter((each) => each > dueMs).length;
    t.diagnostic(`replica ${at}: ${ahead} came first, and ${doneMs.length} are done`);
    assert(ahead <= AHEAD_MAX, `${ahead} came first at replica ${at}`);
    assert(doneMs.length < QUEUED - AHEAD_MAX, "the other caller has waited for the whole queue");
  }
  stop.abort();
  await ended;
});

test("the large diffs of all patches of one identity take half of the places, and the others wait", async () => {
  const stop = new AbortController();
  const reading = Promise.withResolvers<never>();
  const begun = [] as string[];
  const all = [..."aaaab"].map((identity) => {
    const read = () => {
      begun.push(identity);
      return reading.promise;
    };
    return new Diffs("wait").compare(2 ** 20, read, permitOf({ identity }), stop.signal);
  });
  await new Promise(setImmediate);
  assert.deepEqual(begun, [..."aab"]);
  reading.reject(new Error("unreadable"));
  await Promise.allSettled(all);
  assert.equal(begun.length, 5);
});
