import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { inline, inThread } from "../../../services/history/packs/work.js";

test("the thread answers many jobs at once as the event loop does, and a failed job fails alone", async () => {
  const contents = Array.from({ length: 100 }, () => randomBytes(100_000));
  const failed = assert.rejects(Reflect.apply(inThread, undefined, ["cut", undefined]), TypeError);
  const answers = await Promise.all(contents.map((bytes) => inThread("cut", bytes, bytes.length, true)));
  await failed;
  assert.deepEqual(answers, await Promise.all(contents.map((bytes) => inline("cut", bytes, bytes.length, true))));
});
