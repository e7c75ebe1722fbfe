import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, constants } from "node:http2";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";
import { upload } from "./bad-case.js";

/** Time enough for a replica to commit, if it does not wait. */
const STALL_MS = 2_000;

test("an upload without a size is not committed when its client stalls between the end and the reset of a cancel", async (t) => {
  const cleanup = Cleanup.of(t);
  const { replica, client } = await startWorld(cleanup);
  await client.write("a", Buffer.from("before"));
  const session = connect(`http://${replica.address}`);
  cleanup.defer(() => session.destroy());
  await once(session, "remoteSettings");
  const stream = session.request({
    ":method": "POST",
    ":path": "/safefile.v1.FileOpsService/UploadFile",
    "content-type": "application/grpc",
  });
  const frames = upload({ path: "a" }).frames.flatMap((frame) => [Buffer.of(0, 0, 0, 0, frame.length), frame]);
  await new Promise<void>((resolve) =>
    stream.end(Buffer.concat(frames), () => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, STALL_MS);
      stream.close(constants.NGHTTP2_CANCEL);
      resolve();
    }),
  );
  await new Promise((resolve) => session.ping(resolve));
  assert.equal((await client.write("a", Buffer.from("after"))).revision?.revision, 2n);
});
