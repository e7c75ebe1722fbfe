import assert from "node:assert/strict";
import { once } from "node:events";
import http2 from "node:http2";
import test from "node:test";
import { Cleanup } from "../../support/cleanup.js";
import { startOtlpSink } from "../../support/otlp.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";

test("a call whose deadline passes while its request arrives has a span", async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis, sink] = await Promise.all([
    tempVolume(cleanup),
    startRedis({ cleanup }),
    startOtlpSink({ cleanup }),
  ]);
  const { address } = await startReplica({ cleanup, volume, redis: [redis.url], env: sink.env });
  const session = http2.connect(`http://${address}`).on("error", () => undefined);
  cleanup.defer(() => session.destroy());
  // One takes the direct path, and the other goes through grpc-js.
  for (const [at, method] of ["WriteFile", "ExecuteTransaction"].entries()) {
    const traceId = `${at + 1}`.repeat(32);
    const stream = session.request({
      ":method": "POST",
      ":path": `/safefile.v1.FileOpsService/${method}`,
      "content-type": "application/grpc",
      "grpc-timeout": "100m",
      traceparent: `00-${traceId}-b7ad6b7169203331-01`,
    });
    // The head of a message of 256 bytes, which never come.
    stream.on("error", () => undefined).write(Buffer.from([0, 0, 0, 1, 0]));
    await once(stream, "response");
    stream.close(http2.constants.NGHTTP2_CANCEL);
    const spans = await sink.waitFor((all) =>
      all.some((each) => each.traceId === traceId && each.name.endsWith(method)),
    );
    const own = spans.filter((each) => each.traceId === traceId);
    assert.equal(own.find(({ name }) => name.endsWith(method))?.attributes["rpc.status_code"], "CANCELLED");
    assert(own.some(({ name }) => name === "call.receive"));
  }
});
