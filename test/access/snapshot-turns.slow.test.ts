import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { permitOf } from "../../services/access/shares.js";
import { Diffs } from "../../services/read/diff/diffs.js";
import { Cleanup } from "../support/cleanup.js";
import { Guarded } from "../system/guarded.js";

test("one caller's snapshots do not hold up another's, on the same replica or on another", async (t) => {
  const cleanup = Cleanup.of(t);
  const guarded = await Guarded.prepare(cleanup, "permit (principal, action, resource);", { a: [], b: [] });
  const replicas = [await guarded.start(), await guarded.start()];
  const snapshotsOf = (token: string, at: number) => {
    const client = new SafefileClient({ address: replicas[at]!.address, token });
    cleanup.defer(() => client.close());
    return client.snapshots;
  };
  mkdirSync(`${guarded.volume}/d`);
  const busy = snapshotsOf("a", 0);
  const stop = new AbortController();
  await busy.create("d", "first");
  let done = 0;
  const options = { skipCapture: true, signal: stop.signal };
  const many = Array.from({ length: 240 }, (_, at) => busy.create("d", `a${at}`, options).then(() => done++));
  const ended = Promise.allSettled(many);
  await Promise.race(many);
  await Promise.all([0, 1].map((at) => snapshotsOf("b", at).create("d", `b${at}`, options)));
  stop.abort();
  await ended;
  assert(done < 230, `${done} came first`);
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
