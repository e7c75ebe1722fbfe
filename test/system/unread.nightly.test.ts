import assert from "node:assert/strict";
import { once } from "node:events";
import http2 from "node:http2";
import { test } from "node:test";
import { create, toBinary } from "@bufbuild/protobuf";
import { isReason } from "@safefile/client";
import { FileOpsService, ReadFileRequestSchema } from "#gen/file_ops_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

const SIZE_BYTES = 8 * 1024 * 1024;
const READS_MAX = 2;

test("I14: downloads that the client does not read free their places after a while", async (t) => {
  const cleanup = Cleanup.of(t);
  const env = { SAFEFILE_READS_MAX: String(READS_MAX), SAFEFILE_READ_IDLE_MS: "8000" };
  const { client, replica } = await startWorld(cleanup, env);
  await client.write("large", Buffer.alloc(SIZE_BYTES, 7));
  const message = toBinary(ReadFileRequestSchema, create(ReadFileRequestSchema, { path: "large" }));
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  // Bare HTTP/2, because grpc-js would read the answer in advance.
  const session = http2.connect(`http://${replica.address}`);
  cleanup.defer(() => session.destroy());
  for (let at = 0; at < READS_MAX; at++) {
    const stream = session.request({
      ":method": "POST",
      ":path": `/${FileOpsService.typeName}/ReadFile`,
      "content-type": "application/grpc",
      te: "trailers",
    });
    stream.on("error", () => undefined);
    stream.end(Buffer.concat([prefix, message]));
    await once(stream, "response");
  }
  const read = () => client.read("large").then(({ bytes }) => bytes.length);
  await assert.rejects(read(), (error) => isReason(error, "LIMIT_EXCEEDED") && /readsMax/.test(String(error)));
  for (let attempt = 0; ; attempt++) {
    const length = await read().catch(() => undefined);
    if (length === SIZE_BYTES) break;
    assert(attempt < 200, "their places were never given back");
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
});
