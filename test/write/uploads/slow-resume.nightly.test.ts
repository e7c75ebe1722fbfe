import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../../support/cleanup.js";
import { startWorld } from "../../support/world.js";
import { received, UploadStream } from "../../system/upload-stream.js";

const KEPT = Buffer.alloc(24 * 2 ** 20, "x");

test("a resumed upload has time to read its source up to the kept bytes, and a new one has not", async (t) => {
  const cleanup = Cleanup.of(t);
  const { replica, volume } = await startWorld(cleanup, { SAFEFILE_UPLOAD_IDLE_MS: "2000" });
  const stream = (uploadId: string) =>
    new UploadStream(cleanup, replica.address, { path: uploadId, uploadId, sizeBytes: BigInt(KEPT.length + 1) });
  const broken = await stream("begun").send(KEPT);
  await received(volume, KEPT.length);
  await broken.cut();

  const resumed = stream("begun");
  assert.match((await stream("new").answer).message, /2000 ms between two messages/);
  await resumed.send(Buffer.from("!"), KEPT.length);
  const { code, message } = await resumed.end();
  assert.equal(code, "OK", message);
});
