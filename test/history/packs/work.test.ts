import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { giveUp, inline, inThread } from "../../../services/history/packs/work.js";

test("the thread answers many jobs at once as the event loop does, and a failed job fails alone", async () => {
  const contents = Array.from({ length: 100 }, (_, at) => Buffer.concat([randomBytes(100_000), Buffer.alloc(at * 10)]));
  const failed = assert.rejects(Reflect.apply(inThread, undefined, ["compressChecked", undefined]), TypeError);
  const compressed = await Promise.all(contents.map((bytes) => inThread("compressChecked", bytes, 3)));
  await failed;
  for (const [at, bytes] of contents.entries()) {
    assert.equal(Buffer.compare(compressed[at]!.bytes, (await inline("compressChecked", bytes, 3)).bytes), 0);
    assert(bytes.equals(await inThread("decompress", compressed[at]!)));
  }
});

test("only bytes that the caller gives up leave it", async () => {
  const kept = randomBytes(100_000);
  const given = randomBytes(100_000);
  for (const bytes of [kept, giveUp(given)]) await inThread("compressChecked", bytes, 3);
  assert.deepEqual([kept.length, given.length], [100_000, 0]);
});
