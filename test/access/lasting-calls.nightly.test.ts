/** Calls that are under way when their callers lose a right. One change of the files serves all tests. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { after, before, test } from "node:test";
import {
  create,
  type DescMethod,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { LockScope } from "#gen/lock_service_pb.js";
import { clientOf, eventsOf } from "../monitoring/audit/events.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { answerOf } from "../support/raw.js";
import type { Replica } from "../support/replica.js";
import { file, locking, recovery } from "../system/bad-case.js";
import { type Caller, Guarded } from "../system/guarded.js";

const rules = (place: string) => `
permit (principal in Safefile::Group::"staff", action, resource);
permit (principal == Safefile::Identity::"token:ruled", action, resource in Safefile::Path::"${place}");`;
const STAFF = { groups: ["staff"] };
const data = Buffer.from("x");
const LONG = { seconds: 60n };
/** How each caller loses its rights: its token is taken out, a policy changes, or it leaves its group. */
const ENDINGS = {
  revoked: "UNAVAILABLE UNAUTHENTICATED",
  ruled: "PERMISSION_DENIED PERMISSION_DENIED",
  demoted: "PERMISSION_DENIED PERMISSION_DENIED",
};

const cleanup = Cleanup.of({ after });
let guarded: Guarded;
let replica: Replica;
let ops: Caller;

/** A call that stays open in both directions. A download is read only once `end` is asked for. */
function open<M extends DescMethod>(token: string, method: M, ...requests: MessageInitShape<M["input"]>[]) {
  const client = new grpc.Client(replica.address, grpc.credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
  cleanup.defer(() => client.close());
  const call = client.makeBidiStreamRequest(
    `/${method.parent.typeName}/${method.name}`,
    (request: MessageInitShape<M["input"]>) => Buffer.from(toBinary(method.input, create(method.input, request))),
    (bytes) => fromBinary(method.output, bytes) as MessageShape<M["output"]>,
    grpc.Metadata.fromHttp2Headers({ authorization: `Bearer ${token}` }),
  );
  const status = new Promise<grpc.StatusObject>((resolve) => call.on("status", resolve).on("error", () => undefined));
  for (const request of requests) call.write(request);
  if (method.methodKind === "unary" || method.methodKind === "server_streaming") call.end();
  const messages: MessageShape<M["output"]>[] = [];
  const isBidi = method.methodKind === "bidi_streaming";
  if (isBidi) call.on("data", (message) => messages.push(message));
  const end = async (): Promise<string> => {
    call.resume();
    const { code, info } = answerOf(await status, []);
    return `${code} ${info?.reason ?? ""}`.trim();
  };
  return {
    call,
    messages,
    end,
    answered: () => once(call, isBidi ? "data" : "readable", { signal: AbortSignal.timeout(20_000) }),
  };
}

const write = (path: string) => ({
  write: { path, data, options: { requestId: path.replaceAll("/", "-"), lockWait: LONG } },
});
const ends = new Map<string, Record<string, ReturnType<typeof open<DescMethod>>>>();
const writes = new Map<string, typeof promoted>();
const lockIds = new Map<string, string>();
let promoted: ReturnType<typeof open<typeof file.writeFiles>>;

before(async () => {
  guarded = await Guarded.prepare(cleanup, rules("a"), {});
  await guarded.writeTokens({ ops: STAFF, revoked: STAFF, ruled: {}, demoted: STAFF, promoted: STAFF });
  replica = await guarded.start();
  ops = guarded.as(replica, "ops");
  await ops.call(file.makeDirectory, { path: "a/tree" });
  // More than the windows of a connection hold, so that a download stays under way.
  await writeFile(`${guarded.volume}/a/tree/large`, Buffer.alloc(48 * 1024 * 1024));
  const { lock } = await ops.call(locking.acquireLock, {
    targets: [{ path: "a/busy", scope: LockScope.SUBTREE }],
    ttl: LONG,
  });
  for (const name of Object.keys(ENDINGS)) {
    const own = await guarded
      .as(replica, name)
      .call(locking.acquireLock, { targets: [{ path: `a/${name}` }], ttl: LONG });
    lockIds.set(name, own.lock?.lockId ?? "");
    const answering = {
      download: open(name, file.readFile, { path: "a/tree/large" }),
      export: open(name, recovery.exportTree, { path: "a/tree" }),
      watch: open(name, file.watchFiles, { path: "a" }),
    };
    await Promise.all(Object.values(answering).map(({ answered }) => answered()));
    const silent = {
      upload: open(name, file.uploadFile, {
        part: { case: "header", value: { path: `a/upload-${name}`, explicitEnd: true } },
      }),
      import: open(name, recovery.importTree, { part: { case: "header", value: { path: `a/import-${name}` } } }),
      lockWait: open(name, locking.acquireLock, { targets: [{ path: `a/busy/lock-${name}` }], lockWait: LONG }),
      write: open(name, file.writeFile, { path: `a/busy/one-${name}`, data, options: { lockWait: LONG } }),
    };
    writes.set(name, open(name, file.writeFiles, write(`a/busy/many-${name}`)));
    ends.set(name, { ...answering, ...silent } as never);
  }
  // All these calls share one connection, so they have arrived when a later one is answered.
  promoted = open("promoted", file.writeFiles, write("a/promoted-before"));
  await promoted.answered();

  await guarded.write(rules("b"));
  await guarded.writeTokens({ ops: STAFF, ruled: {}, demoted: {}, promoted: { groups: ["staff", "more"] } });
  for (const name of Object.keys(ENDINGS))
    await eventually(() => guarded.as(replica, name).refusal(file.statFile, { path: "a" }));
  await ops.call(locking.releaseLock, { lockId: lock?.lockId ?? "" });
});

for (const [name, ending] of Object.entries(ENDINGS))
  test(`transfers, watches and waits of a caller end when it is ${name}`, async () => {
    const calls = ends.get(name) ?? assert.fail();
    for (const [what, { end }] of Object.entries(calls)) assert.equal(await end(), ending, what);
    assert(!existsSync(`${guarded.volume}/a/busy`));
  });

test("a stream of writes answers each write that it has begun, and commits none without the right", async () => {
  for (const name of Object.keys(ENDINGS)) {
    const { call, messages, end } = writes.get(name) as typeof promoted;
    if (name !== "revoked") call.end(write(`a/late-${name}`));
    assert.equal(await end(), name === "revoked" ? ENDINGS.revoked : "OK");
    const codes = messages.map(({ answer }) => answer.case === "error" && grpc.status[answer.value.code]);
    assert.deepEqual(codes, name === "revoked" ? ["UNAVAILABLE"] : ["PERMISSION_DENIED", "PERMISSION_DENIED"]);
  }
  assert(!existsSync(`${guarded.volume}/a/busy`));
});

test("a call goes on when its caller keeps the right", async () => {
  promoted.call.end(write("a/promoted-after"));
  assert.equal(await promoted.end(), "OK");
  assert(existsSync(`${guarded.volume}/a/promoted-after`));
});

test("a lock is not renewed without the right to lock, and can still be released", async () => {
  for (const name of ["ruled", "demoted"]) {
    const [caller, lockId = ""] = [guarded.as(replica, name), lockIds.get(name)];
    assert.equal(await caller.refusal(locking.renewLock, { lockId }), "PERMISSION_DENIED");
    assert.equal((await caller.call(locking.releaseLock, { lockId })).released, true);
  }
});

test("the audit trail has each call that was ended, with its path", async () => {
  const events = await eventsOf(clientOf(cleanup, replica, "ops"), { identity: "token:revoked" });
  const ended = events.filter(({ code }) => code !== 0).map(({ method, paths }) => `${method.split("/")[1]} ${paths}`);
  assert.deepEqual(ended.sort(), [
    "AcquireLock a/busy/lock-revoked",
    "ExportTree a/tree",
    "ImportTree a/import-revoked",
    "ReadFile a/tree/large",
    "UploadFile a/upload-revoked",
    "WatchFiles a",
    "WriteFile a/busy/one-revoked",
    "WriteFiles ",
    "WriteFiles a/busy/many-revoked",
  ]);
});
