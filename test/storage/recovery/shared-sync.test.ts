import assert from "node:assert/strict";
import { test } from "node:test";
import { SharedSync } from "../../../services/storage/recovery/shared-sync.js";
import { DurabilityError, type Volume } from "../../../services/volume/volume.js";

/** A volume whose syncs end only when the test says so. */
function held() {
  const flushes: PromiseWithResolvers<void>[] = [];
  const syncAll = (): Promise<void> => {
    const flush = Promise.withResolvers<void>();
    flushes.push(flush);
    return flush.promise;
  };
  return { flushes, shared: new SharedSync({ syncAll } as unknown as Volume) };
}
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("I1: a caller that comes during a sync waits for the next one, because the current one began before the caller's write", async () => {
  const { flushes, shared } = held();
  const ended: string[] = [];
  const sync = (name: string): void => void shared.sync().then(() => ended.push(name));
  sync("a");
  await turn();
  assert.equal(flushes.length, 1, "with no sync under way, a new one begins at once");
  sync("b");
  sync("c");
  await turn();
  assert.equal(flushes.length, 1);
  flushes[0]?.resolve();
  await turn();
  assert.deepEqual([ended, flushes.length], [["a"], 2]);
  flushes[1]?.resolve();
  await turn();
  assert.deepEqual([ended, flushes.length], [["a", "b", "c"], 2]);
});

test("I10: a failed sync fails for all waiting callers and for every later one", async () => {
  const { flushes, shared } = held();
  const first = assert.rejects(shared.sync(), DurabilityError);
  await turn();
  const second = assert.rejects(shared.sync(), DurabilityError);
  flushes[0]?.reject(new DurabilityError(new Error("EIO")));
  await Promise.all([first, second]);
  await assert.rejects(shared.sync(), DurabilityError);
  assert.equal(flushes.length, 1);
});
