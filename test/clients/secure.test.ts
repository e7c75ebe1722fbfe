import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import test, { type TestContext } from "node:test";
import { fromBinary } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { type ClientOptions, CredentialError, SafefileClient } from "@safefile/client";
import type { WriteFilesRequest } from "#gen/file_ops_service_pb.js";
import { StatusSchema } from "#rpc/status_pb.js";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { failure } from "../support/failure.js";
import { CallerFiles, serverCredentials } from "./certificates.js";
import { startDeafServer } from "./deaf-server.js";
import { collect, FakeServer } from "./fake-server.js";
import { fault } from "./fault.js";

const SERVER_NAME = "safefile.test";
type WritesCall = grpc.ServerDuplexStream<WriteFilesRequest, object>;
const REFUSED = fault(grpc.status.UNAUTHENTICATED, "UNAUTHENTICATED", "The token has expired.");

test("TLS: of several addresses the first that answers, and a renewed certificate without a new client", async (t) => {
  const { cleanup, dir, authority, fake } = await secure(t);
  const caller = new CallerFiles(authority, dir);
  const client = open(cleanup, {
    addresses: [await startDeafServer(cleanup), fake.address],
    ca: authority.ca,
    ...caller.renew("first"),
    serverName: SERVER_NAME,
  });
  await client.stat("a");
  caller.renew("second");
  await client.stat("a");
  fake.disconnect();
  await client.stat("a");
  assert.deepEqual(
    fake.seen.map(({ caller }) => caller),
    ["first", "first", "second"],
  );
  // While the files do not fit together, no connection is made; the next attempt reads them again.
  writeFileSync(caller.certificate, "");
  fake.disconnect();
  const reading = client.stat("a");
  caller.renew("third");
  await reading;
  assert.equal(fake.seen.at(-1)?.caller, "third");
});

test("TLS: the server's certificate must have the right name and authority", async (t) => {
  const { cleanup, dir, authority, fake } = await secure(t);
  const port = fake.address.split(":")[1];
  await open(cleanup, { addresses: [`dns:///localhost:${port}`], ca: authority.ca }).stat("a");
  const retry = { attemptsMax: 1 };
  const unnamed = open(cleanup, { address: fake.address, ca: authority.ca, retry });
  const foreign = open(cleanup, { address: fake.address, serverName: SERVER_NAME, retry });
  for (const [client, says] of [
    [unnamed, /127\.0\.0\.1/],
    [foreign, /certificate/],
  ] as const) {
    const error = await failure(client.write("b", Buffer.from("x")));
    assert.equal(error.code, grpc.status.UNAVAILABLE);
    assert.equal(error.outcome, "NOT_COMMITTED");
    assert.match(error.message, says);
  }
  assert.equal(fake.calls("WriteFile").length, 0);
  const missing = path.join(dir, "missing.pem");
  for (const [options, says] of [
    [{ ca: missing }, /`ca` cannot be read.*missing\.pem/],
    [{ certificate: authority.ca }, /needs its key/],
    [{ certificate: authority.ca, key: authority.issue({}).key }, /cannot be used for TLS/],
  ] as const) {
    const make = () => new SafefileClient({ address: fake.address, ...options });
    assert.throws(make, (error) => error instanceof CredentialError && says.test(error.message));
  }
});

test("a refused token: the function is asked once more, and the call repeated once with its request id", async (t) => {
  const { cleanup, authority, fake } = await secure(t);
  const asked: boolean[] = [];
  const token = async (isRefused: boolean) => `token-${asked.push(isRefused)}`;
  const client = open(cleanup, { address: fake.address, ca: authority.ca, serverName: SERVER_NAME, token });
  const refuse = () => {
    throw REFUSED;
  };
  fake.plant("WriteFile", refuse);
  await client.write("b", Buffer.from("x"));
  const [first, second] = fake.calls("WriteFile");
  assert.deepEqual([first?.authorization, second?.authorization], ["Bearer token-1", "Bearer token-2"]);
  assert.equal(first?.requestId, second?.requestId);
  assert.deepEqual(asked, [false, true]);

  fake.plant("WriteFile", refuse, refuse);
  const error = await failure(client.write("b", Buffer.from("x")));
  assert.equal(error.reason, "UNAUTHENTICATED");
  assert.equal(error.outcome, "NOT_COMMITTED");
  assert.equal(fake.calls("WriteFile").length, 4);

  // Streams carry the token, too.
  const answer = (call: WritesCall, kind: object) => {
    call.on("data", ({ write }) =>
      call.write({ answers: [{ requestId: write?.options?.requestId ?? "", answer: kind }] }),
    );
    call.on("end", () => call.end());
  };
  const refusal = fromBinary(StatusSchema, REFUSED.metadata.get("grpc-status-details-bin")[0] as Buffer);
  fake.plant("ReadFile", refuse).plant("UploadFile", refuse);
  fake.plant(
    "WriteFiles",
    refuse,
    (call) => answer(call, { case: "error", value: refusal }),
    (call) => answer(call, { case: "result", value: {} }),
  );
  await client.read("a");
  await client.upload("b", () => [Buffer.from("xy")]);
  const [written] = await collect(client.writeMany([{ path: "b", data: Buffer.from("z") }]));
  assert.equal(written?.error?.reason, undefined);
  for (const [method, calls] of [
    ["ReadFile", 2],
    // The third one resumes at the offset that the server names.
    ["UploadFile", 3],
    ["WriteFiles", 3],
  ] as const) {
    const tokens = fake.calls(method).map(({ authorization }) => authorization);
    assert.equal(tokens.length, calls, method);
    assert.equal(new Set(tokens).size, calls, method);
  }
  assert.deepEqual(fake.unhit, []);
});

test("a token that never changes is refused once, and a function that fails sends nothing", async (t) => {
  const { cleanup, authority, fake } = await secure(t);
  const options = { address: fake.address, ca: authority.ca, serverName: SERVER_NAME };
  fake.plant("StatFile", () => {
    throw REFUSED;
  });
  assert.equal((await failure(open(cleanup, { ...options, token: "fixed" }).stat("a"))).message, REFUSED.details);
  assert.equal(fake.seen.length, 1);
  const token = () => Promise.reject(new Error("the login is closed"));
  const error = await failure(open(cleanup, { ...options, token }).write("b", Buffer.from("x")));
  assert.equal(error.message, "No token for the call: the login is closed");
  assert.equal(error.outcome, "NOT_COMMITTED");
  assert.equal(fake.seen.length, 1);
});

test("a token is not sent as plain text to another machine", async (t) => {
  const cleanup = Cleanup.of(t);
  const fake = await FakeServer.start(cleanup);
  fake.put("a", "1");
  const token = "secret";
  await open(cleanup, { address: fake.address, token }).stat("a");
  assert.equal(fake.seen[0]?.authorization, "Bearer secret");
  // This leads to the same server, but is no loopback address.
  const outside = `0.0.0.0:${fake.address.split(":")[1]}`;
  for (const addresses of [[outside], [fake.address, outside]]) {
    assert.throws(
      () => new SafefileClient({ addresses, token }),
      (error) => error instanceof CredentialError && /plain text, so nothing was sent/.test(error.message),
    );
  }
  for (const wrong of ["", "two words", "line\n"]) {
    const make = () => new SafefileClient({ address: fake.address, token: wrong });
    assert.throws(make, (error) => error instanceof CredentialError && !error.message.includes("words"));
  }
  assert.equal(fake.seen.length, 1);
});

/** A server with TLS that holds the file "a". */
async function secure(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const dir = await tempDir(cleanup);
  const authority = new Authority(cleanup);
  const fake = await FakeServer.start(cleanup, serverCredentials(authority, SERVER_NAME, "localhost"));
  fake.put("a", "1");
  return { cleanup, dir, authority, fake };
}

function open(cleanup: Cleanup, options: ClientOptions): SafefileClient {
  return cleanup.closing(new SafefileClient(options));
}
