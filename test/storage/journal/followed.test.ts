import assert from "node:assert/strict";
import { test } from "node:test";
import { type Tamper, World } from "../../support/core.js";

test("another replica's new record takes two small reads, and a long one is found, too", async (t) => {
  const world = await World.start(t);
  const reads: (number | "window")[] = [];
  const tamper: Tamper = {
    readPiece: (real, name, sizeBytes, at) => real.readPiece(name, sizeBytes, at).finally(() => reads.push(sizeBytes)),
    openFollowed: (real, name) => real.openFollowed(name).finally(() => reads.push("window")),
  };
  const [writer, reader] = [await world.core(), await world.core({ tamper })];
  const readsFor = async (sizeBytes: number) => {
    const { operation } = await writer.write("a", Buffer.alloc(sizeBytes, sizeBytes + 1));
    reads.length = 0;
    assert.equal((await reader.journals.find(operation!))?.operation, operation);
    return reads;
  };
  await readsFor(1);
  assert.deepEqual(await readsFor(2), [65_536, 8_192]);
  assert.ok((await readsFor(65_536)).includes("window"));
  assert.deepEqual(await readsFor(3), [65_536, 8_192]);
});
