import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { fromBinary } from "@bufbuild/protobuf";
import { anyUnpack } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";
import { type ErrorInfo, ErrorInfoSchema } from "#rpc/error_details_pb.js";
import { StatusSchema } from "#rpc/status_pb.js";
import { toServiceError } from "../../services/api/grpc/status.js";
import * as errors from "../../services/errors/index.js";
import { SafeOperationError } from "../../services/errors/index.js";
import { bareCall } from "./bare-call.js";

/** The limit that nginx has by default for all trailers together. Java and Python clients take twice as much. */
const CLIENT_BYTES_MAX = 4 * 1024;
const LONGEST = ["a", "\u00e9", "\u6f22", "\u{1f600}", " "].map((character) => {
  const name = character.repeat(Math.floor(248 / Buffer.byteLength(character)));
  return Array(8)
    .fill(name)
    .join("/")
    .padEnd(2048 - 8 * 4, "x");
});
const OPERATION = "01JFZ0000000000000000000AB.123456789";
const REQUEST = "r".repeat(128);
const path = "/test.Errors/Fail";
const asTheyAre = (bytes: Buffer): Buffer => bytes;

let server: grpc.Server;
let address: string;
/** The error with which the next call ends, and whether headers were sent before. */
let next: { readonly error: SafeOperationError; readonly begun: boolean };

before(async () => {
  server = new grpc.Server();
  const plain = { requestDeserialize: asTheyAre, requestSerialize: asTheyAre, responseDeserialize: asTheyAre };
  const definition = { ...plain, path, requestStream: false, responseStream: false, responseSerialize: asTheyAre };
  server.addService(
    { fail: definition },
    {
      fail: (call: grpc.ServerUnaryCall<Buffer, Buffer>, done: grpc.sendUnaryData<Buffer>) => {
        if (next.begun) call.sendMetadata(new grpc.Metadata());
        const facts = { volume: "v".repeat(63), path: LONGEST[1] ?? "", operation_id: OPERATION, request_id: REQUEST };
        done(toServiceError(next.error, new Map(Object.entries({ ...facts, trace_id: "0".repeat(32) }))), null);
      },
    },
  );
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", grpc.ServerCredentials.createInsecure(), (error, bound) =>
      error ? reject(error) : resolve(bound),
    ),
  );
  address = `127.0.0.1:${port}`;
});
after(() => server.forceShutdown());

async function failWith(
  error: SafeOperationError,
  begun = false,
): Promise<{ info: ErrorInfo; sizeBytes: number; message: string }> {
  next = { error, begun };
  const { headers, sizeBytes } = await bareCall(address, path, Buffer.alloc(0));
  assert.equal(headers["grpc-status"], String(grpc.status[error.status]), error.message.slice(0, 100));
  const status = fromBinary(StatusSchema, Buffer.from(String(headers["grpc-status-details-bin"]), "base64"));
  assert.equal(decodeURI(String(headers["grpc-message"])), status.message);
  const info = status.details.map((any) => anyUnpack(any, ErrorInfoSchema)).find((each) => each !== undefined);
  assert.ok(info);
  return { info, sizeBytes, message: status.message };
}

/** Makes every error of the catalogue, with `text` for each unbounded text in it. */
function allErrors(text: string): SafeOperationError[] {
  const step = { party: text, holder: text, waiter: text, path: text, name: text, scope: "path", owner: text };
  const known = { operationId: OPERATION, requestId: REQUEST, lockId: "l".repeat(64), waitedMs: 1, limit: 1 };
  const values = [
    "path",
    "name",
    "problem",
    "field",
    "what",
    "where",
    "volume",
    "holder",
    "wanted",
    "restoreId",
    "obstacle",
  ];
  const details = {
    ...Object.fromEntries(values.map((key) => [key, text])),
    ...known,
    circle: [step, step],
    paths: [text, text],
    found: { etag: '"e"', revision: 1 },
  };
  return Object.values(errors as Record<string, unknown>).flatMap((each) => {
    if (typeof each !== "function" || !(each.prototype instanceof SafeOperationError)) return [];
    const second = each === errors.CallerLimitError ? 200 : "NOT_FOUND";
    const first =
      each === errors.OpenForWritingError ? [{ path: text, written: `${text}-wal`, writers: "open" }] : details;
    const error = Reflect.construct(each, [first, second]) as SafeOperationError;
    // The base classes of the families have no reason of their own.
    return typeof error.reason === "string" && grpc.status[error.status] !== undefined ? [error] : [];
  });
}

test("the trailers of every error fit into the limits of nginx and all clients, whatever paths they contain", async () => {
  const reasons = new Set<string>();
  for (const text of LONGEST) {
    for (const error of allErrors(text))
      for (const begun of [false, true]) {
        const { info, sizeBytes } = await failWith(error, begun);
        assert.ok(sizeBytes < CLIENT_BYTES_MAX, `${error.name}: ${sizeBytes} bytes`);
        assert.equal(info.reason, error.reason);
        assert.equal(info.metadata.outcome, error.outcome);
        assert.equal(info.metadata.operation_id, OPERATION);
        assert.equal(info.metadata.request_id, REQUEST);
        reasons.add(error.reason);
      }
  }
  assert.ok(reasons.size >= 20, [...reasons].join(" "));
});

test("an error has a path of 1,000 bytes once as a whole, and shortens it where the message repeats it", async () => {
  for (const longest of LONGEST) {
    const text = longest.split("/").slice(0, 4).join("/");
    const { info, message } = await failWith(new errors.PathNotFoundError({ path: text }));
    assert.equal(info.metadata.path, text);
    assert.ok(Buffer.byteLength(message) < 300, message);
    assert.ok(message.includes(`${text.slice(0, 10)}`) && message.includes(text.slice(-10)), message);
    assert.ok(!message.includes("\ufffd"));
  }
});

test("an error that fits is sent in full", async () => {
  const text = "x/".repeat(200);
  const { message } = await failWith(new errors.PathNotFoundError({ path: text }));
  assert.ok(message.includes(text));
});

test("unbounded text from the caller does not break the connection either", async () => {
  const { info, sizeBytes } = await failWith(new errors.VolumeUnknownError({ volume: "\u6f22".repeat(1_000_000) }));
  assert.ok(sizeBytes < CLIENT_BYTES_MAX);
  assert.match(info.metadata.volume ?? "", /^\u6f22+\.\.\.\u6f22+$/);
});
