import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { connect, constants } from "node:http2";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";
import { upload } from "./bad-case.js";

/** Time enough for a replica to commit, if it does not wait. */
const STALL_MS = 2_000;

const data = Buffer.from("cancelled");
/** A size or a digest shows that all bytes have arrived, but not that the client still wants them committed. */
const HEADERS = [
  { path: "plain" },
  { path: "sized", sizeBytes: BigInt(data.length) },
  { path: "digested", sha256: createHash("sha256").update(data).digest() },
  { path: "resumable", sizeBytes: BigInt(data.length), uploadId: "id" },
];

test("I6: an upload is not committed when its client stalls between the end and the reset of a cancel", async (t) => {
  const cleanup = Cleanup.of(t);
  const { replica, client } = await startWorld(cleanup);
  for (const { path } of HEADERS) await client.write(path, Buffer.from("before"));
  const session = connect(`http://${replica.address}`);
  cleanup.defer(() => session.destroy());
  await once(session, "remoteSettings");
  const ended = HEADERS.map((header) => {
    const stream = session.request({
      ":method": "POST",
      ":path": "/safefile.v1.FileOpsService/UploadFile",
      "content-type": "application/grpc",
    });
    const frames = upload(header, data).frames.flatMap((frame) => [Buffer.of(0, 0, 0, 0, frame.length), frame]);
    return new Promise<typeof stream>((resolve) => stream.end(Buffer.concat(frames), () => resolve(stream)));
  });
  const streams = await Promise.all(ended);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
  for (const stream of streams) stream.close(constants.NGHTTP2_CANCEL);
  await new Promise((resolve) => session.ping(resolve));
  const committed = [];
  for (const { path } of HEADERS)
    if ((await client.write(path, Buffer.from("after"))).revision?.revision !== 2n) committed.push(path);
  assert.deepEqual(committed, []);
});
