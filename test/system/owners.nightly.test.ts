import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { after, before, test } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import { isReason, RestoreState, SafefileClient } from "@safefile/client";
import { Authority } from "../support/authority.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { received, UploadStream } from "./upload-stream.js";

const cleanup = Cleanup.of({ after });

const sha256 = (token: string): string => createHash("sha256").update(token).digest("hex");

let alice: SafefileClient;
let bob: SafefileClient;
/** Alice at another replica. */
let aliceElsewhere: SafefileClient;
let volume: string;
let socket: string;

before(async () => {
  const directory = mkdtempSync(path.join(tmpdir(), "safefile-owners-"));
  cleanup.defer(async () => rmSync(directory, { recursive: true, force: true }));
  const identities = path.join(directory, "identities.yaml");
  const tokens = ["alice", "bob"].map((name) => ({ name, sha256: sha256(`${name}'s`) }));
  writeFileSync(identities, JSON.stringify({ tokens }));
  const authority = new Authority(cleanup);
  const { cert, key } = authority.issueForServer();
  socket = `unix:${directory}/api.sock`;
  const env = {
    SAFEFILE_TLS_CERT_FILE: cert,
    SAFEFILE_TLS_KEY_FILE: key,
    SAFEFILE_IDENTITY_FILE: identities,
    SAFEFILE_LEASE_MS: "1000",
  };
  volume = await tempVolume(cleanup);
  const options = { cleanup, volume, redis: [(await startRedis({ cleanup })).url] };
  const replicas = await Promise.all([
    startReplica({ ...options, env: { ...env, SAFEFILE_LISTEN: `127.0.0.1:0,${socket}` } }),
    startReplica({ ...options, env }),
  ]);
  const clientOf = (name: string, { address }: { readonly address: string }): SafefileClient => {
    const client = new SafefileClient({ address: address.split(",")[0] ?? "", ca: authority.ca, token: `${name}'s` });
    cleanup.defer(() => client.close());
    return client;
  };
  [alice, bob, aliceElsewhere] = [
    clientOf("alice", replicas[0]),
    clientOf("bob", replicas[0]),
    clientOf("alice", replicas[1]),
  ];
});

test("a request id belongs to its caller, at every replica", async () => {
  const append = (client: SafefileClient) => client.append("log.txt", Buffer.from("line\n"), { requestId: "once" });
  const first = await append(alice);
  const other = await append(bob);
  assert.notEqual(other.result?.operationId, first.result?.operationId);
  assert.equal(other.result?.requestId, "once");
  for (const client of [alice, aliceElsewhere])
    assert.equal((await append(client)).result?.operationId, first.result?.operationId);
  assert.equal((await append(bob)).result?.operationId, other.result?.operationId);
  const { bytes } = await bob.read("log.txt");
  assert.equal(Buffer.from(bytes).toString(), "line\nline\n");

  // With other contents, only the caller's own earlier use counts.
  await bob.write("b.txt", Buffer.from("b"), { requestId: "twice" });
  await alice.write("a.txt", Buffer.from("a"), { requestId: "twice" });
  const reused = bob.write("c.txt", Buffer.from("c"), { requestId: "twice" });
  await assert.rejects(reused, (error) => isReason(error, "REQUEST_ID_REUSED"));
});

test("revisions say who made them", async () => {
  await alice.write("made.txt", Buffer.from("1"));
  await bob.write("made.txt", Buffer.from("2"));
  const makers: string[] = [];
  for await (const { identity } of alice.revisions("made.txt")) makers.push(identity);
  assert.deepEqual(makers, ["token:bob", "token:alice"]);
});

test("nobody renews, releases or uses somebody else's lock", async () => {
  const { lockId } = await alice.locks.acquire({ path: "locked.txt" }, { requestId: "lock", ttlMs: 60_000 });
  const isLost = (error: unknown): boolean => isReason(error, "LOCK_LOST");
  await assert.rejects(bob.locks.renew(lockId), isLost);
  await assert.rejects(bob.write("locked.txt", Buffer.from("b"), { lockId }), isLost);
  await assert.rejects(bob.write("locked.txt", Buffer.from("b"), { lockId, validateOnly: true }), isLost);
  assert.equal(await bob.locks.release(lockId), false);
  const again = bob.locks.acquire({ path: "locked.txt" }, { requestId: "lock", lockWaitMs: 0 });
  await assert.rejects(again, (error) => isReason(error, "LOCK_TIMEOUT"));

  await aliceElsewhere.locks.renew(lockId);
  await aliceElsewhere.write("locked.txt", Buffer.from("a"), { lockId });
  assert.equal(await alice.locks.release(lockId), true);
});

test("nobody follows somebody else's restore", async () => {
  await alice.write("lost.txt", Buffer.from("found"));
  const asOf = new Date();
  await alice.remove("lost.txt");
  const { restoreId } = await alice.startRestore("lost.txt", { asOf, requestId: "restore" });
  const statesFor = async (client: SafefileClient): Promise<RestoreState[]> => {
    const states: RestoreState[] = [];
    for await (const { event } of client.watchRestore(restoreId))
      if (event.case === "progress") states.push(event.value.state);
    return states;
  };
  await assert.rejects(statesFor(bob), (error) => isReason(error, "RECOVERY_RESTORE"));
  assert.equal((await statesFor(alice)).at(-1), RestoreState.SUCCEEDED);
  const other = await bob.startRestore("lost.txt", { asOf, requestId: "restore" });
  assert.notEqual(other.restoreId, restoreId);
});

test("nobody resumes somebody else's upload", async () => {
  const bytes = Buffer.alloc(300_000, "a");
  const stream = (name: string): UploadStream => {
    const metadata = new Metadata();
    metadata.set("authorization", `Bearer ${name}'s`);
    return new UploadStream(cleanup, socket, { path: "upload.bin", uploadId: "mine", sizeBytes: 2n ** 20n }, metadata);
  };
  const first = await stream("alice").send(bytes);
  await received(volume, bytes.length);
  await first.cut();
  for (const [name, heldBytes] of [
    ["bob", 0],
    ["alice", bytes.length],
  ] as const) {
    // Without a size, the stream that was cut could count as complete. The refusal of a chunk that leaves a gap says
    // how many bytes are held.
    const { info } = await (await stream(name).send(Buffer.from("x"), 2 ** 50)).answer;
    assert.equal(Number(info?.metadata.upload_offset), heldBytes, name);
  }
});
