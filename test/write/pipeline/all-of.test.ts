import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { allOf, eachOf } from "../../../services/model/async/each.js";

test("several calls at once give their results in order", async () => {
  assert.deepEqual(await allOf([Promise.resolve(1), undefined, setImmediate("x")]), [1, undefined, "x"]);
});

test("when several calls at once fail, the first error is thrown, but only after all calls have ended", async () => {
  const slow = Promise.withResolvers<void>();
  let isReported = false;
  const all = allOf([slow.promise, Promise.reject(new Error("first")), Promise.reject(new Error("second"))]);
  const reported = assert.rejects(all, /first/).then(() => {
    isReported = true;
  });
  await setImmediate();
  assert.equal(isReported, false, "what it works with could be let go of");
  slow.resolve();
  await reported;
});

test("every item is done, also where a share of the parallel calls is below one", async () => {
  const done: number[] = [];
  await eachOf([1, 2, 3], 0.5, async (item) => done.push(item));
  assert.deepEqual(done, [1, 2, 3]);
});
