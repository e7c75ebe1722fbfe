import assert from "node:assert/strict";
import { test } from "node:test";
import type { FileCalls } from "../../services/volume/calls.js";
import { PosixHandle } from "../../services/volume/handle.js";

test("I10: a file is closed only when a flush that was begun has ended, even if that fails", async () => {
  for (const isFailing of [false, true]) {
    let isClosed = false;
    const close = async (): Promise<void> => {
      isClosed = true;
    };
    const handle = new PosixHandle({ close } as unknown as FileCalls, 1_000, () => undefined, true);
    const flush = Promise.withResolvers<void>();
    handle.sync = () => flush.promise;
    handle.beginSync();
    const disposed = handle[Symbol.asyncDispose]();
    await new Promise(setImmediate);
    assert.equal(isClosed, false);
    if (isFailing) flush.reject(new Error("EIO"));
    else flush.resolve();
    await disposed;
    assert.equal(isClosed, true);
  }
});
