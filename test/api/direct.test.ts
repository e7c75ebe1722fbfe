import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type OutgoingHttpHeaders } from "node:http2";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { create, toBinary } from "@bufbuild/protobuf";
import { status as Code } from "@grpc/grpc-js";
import { StatFileRequestSchema } from "#gen/file_ops_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

function framed(bytes: Uint8Array, flag = 0, sizeBytes = bytes.length): Buffer {
  const head = Buffer.alloc(5, flag);
  head.writeUInt32BE(sizeBytes, 1);
  return Buffer.concat([head, bytes]);
}

/** StatFile and ReadFile have the path in the same field. */
const about = (path: string): Uint8Array => toBinary(StatFileRequestSchema, create(StatFileRequestSchema, { path }));
/** Sends a call through grpc-js. Messages may still be uncompressed. */
const ORDINARY = { "grpc-encoding": "gzip" };

test("the direct path answers as grpc-js does", async (t) => {
  const cleanup = Cleanup.of(t);
  const { client, replica } = await startWorld(cleanup);
  await client.write("f", Buffer.from("content"));
  const session = connect(`http://${replica.address}`);
  cleanup.defer(() => session.destroy());

  /** Without `pieces` the request never ends. */
  async function call(method: string, pieces: Buffer[] | undefined, more: OutgoingHttpHeaders) {
    const path = `/safefile.v1.FileOpsService/${method}`;
    const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc", ...more });
    const said: OutgoingHttpHeaders = {};
    const body: Buffer[] = [];
    for (const event of ["response", "trailers"]) stream.on(event, (headers) => Object.assign(said, headers));
    const ended = once(
      stream.on("data", (piece: Buffer) => body.push(piece)),
      "end",
    );
    for (const piece of pieces ?? []) await new Promise((resolve) => stream.write(piece, resolve));
    if (pieces) stream.end();
    await ended;
    stream.close();
    const answer = {
      code: Number(said["grpc-status"]),
      body: Buffer.concat(body),
      hasDetails: "grpc-status-details-bin" in said,
    };
    return { answer, isOrdinary: "grpc-encoding" in said };
  }

  const good = framed(about("f"));
  const cases: [Code, Buffer[] | undefined, OutgoingHttpHeaders?][] = [
    [Code.OK, [good], { "grpc-timeout": "1H" }],
    [Code.OK, [...good].map((byte) => Buffer.of(byte))],
    [Code.NOT_FOUND, [framed(about("fehlt-ä-%"))]],
    [Code.INVALID_ARGUMENT, [framed(Buffer.of(0xff))]],
    [Code.UNIMPLEMENTED, []],
    [Code.UNIMPLEMENTED, [good.subarray(0, -1)]],
    [Code.UNIMPLEMENTED, [Buffer.concat([good, good])]],
    [Code.RESOURCE_EXHAUSTED, [framed(about("f"), 0, 2 ** 30)]],
    [Code.DEADLINE_EXCEEDED, undefined, { "grpc-timeout": "20000u" }],
    [Code.INTERNAL, undefined, { "grpc-timeout": "soon" }],
  ];
  for (const method of ["StatFile", "ReadFile"]) {
    for (const [code, pieces, more] of cases) {
      const direct = await call(method, pieces, { ...more });
      const ordinary = await call(method, pieces, { ...more, ...ORDINARY });
      assert.equal(direct.answer.code, code);
      assert.deepEqual(direct.answer, ordinary.answer);
      if (code === Code.OK) assert.deepEqual([direct.isOrdinary, ordinary.isOrdinary], [false, true]);
    }
    assert.equal((await call(method, [framed(gzipSync(about("f")), 1)], ORDINARY)).answer.code, Code.OK);
  }
});
