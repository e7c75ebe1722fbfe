import assert from "node:assert/strict";
import { test } from "node:test";
import { WriteBehind } from "../../services/volume/write-behind.js";

const LONG_BYTES = 32 * 1024 * 1024;
const done = async (): Promise<void> => undefined;

/** Whether `call` is still under way after a turn of the event loop. */
const isWaiting = (call: Promise<unknown>): Promise<unknown> =>
  Promise.race([Promise.allSettled([call]).then(() => false), new Promise((resolve) => setImmediate(resolve, true))]);

test("a write begins only after the one before it, and not after that has failed", async () => {
  const behind = new WriteBehind({ sync: done });
  const first = Promise.withResolvers<void>();
  await behind.begin(1, () => first.promise);
  const second = behind.begin(1, () => assert.fail("written after a gap"));
  assert(await isWaiting(second));
  first.reject(new Error("ENOSPC"));
  await assert.rejects(second, /ENOSPC/);
  await assert.rejects(behind.end(), /ENOSPC/);
});

test("I10: writes go on during a flush, and the end reports its failure", async () => {
  const flush = Promise.withResolvers<void>();
  const behind = new WriteBehind({ sync: () => flush.promise });
  for (const sizeBytes of [LONG_BYTES, 1, 1]) await behind.begin(sizeBytes, done);
  flush.reject(new Error("EIO"));
  await assert.rejects(behind.end(), /EIO/);
});

test("writes wait for a flush that has fallen behind", async () => {
  const behind = new WriteBehind({ sync: () => new Promise(() => undefined) });
  for (const sizeBytes of [LONG_BYTES, LONG_BYTES]) await behind.begin(sizeBytes, done);
  assert(await isWaiting(behind.begin(1, done)));
});

for (const last of ["write", "flush"] as const)
  test(`disposal waits for a ${last}, even if that fails`, async () => {
    const calls = { write: Promise.withResolvers<void>(), flush: Promise.withResolvers<void>() };
    const behind = new WriteBehind({ sync: () => calls.flush.promise });
    await behind.begin(LONG_BYTES, done);
    await behind.begin(1, () => calls.write.promise);
    const disposed = behind[Symbol.asyncDispose]();
    calls[last === "write" ? "flush" : "write"].reject(new Error("EIO"));
    assert(await isWaiting(disposed));
    calls[last].reject(new Error("EIO"));
    await disposed;
  });
