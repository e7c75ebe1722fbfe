import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, type TestContext, test } from "node:test";
import { Cluster } from "../crash/cluster.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { type Header, keptFiles, received, UploadStream, uploadNames } from "./upload-stream.js";

const MIB = 1024 * 1024;
const BYTES = randomBytes(5 * MIB);
const HALF = 3 * MIB;
const NAME = { path: "dir/large.bin", uploadId: "mine" };
/** With a declared size, the server can tell a stream that ends early from a complete one. */
const SIZE = { sizeBytes: BigInt(BYTES.length) };
const UNSIZED = { sizeBytes: undefined as never };
/** For a stream that is cut after its last byte. Without the mark, the server may take that cut for its end. */
const MARKED = { explicitEnd: true };
const timeout = 120_000;

// Frequent flushes keep the test's data small. Only a process that is proven dead may be ended.
const CONFIG = { uploadSyncBytes: MIB, incarnationDeadMs: 600_000 };
const common = await Cluster.start(Cleanup.of({ after }), 2, CONFIG);

/** With a number of replicas, the test gets a cluster of its own. */
async function start(t: TestContext, replicas?: number, config: Readonly<Record<string, unknown>> = {}) {
  const cleanup = Cleanup.of(t);
  const cluster = replicas ? await Cluster.start(cleanup, replicas, { ...CONFIG, ...config }) : common;
  if (!replicas) cleanup.defer(() => common.clients[0]!.remove(NAME.path));
  const { volume } = cluster;
  const stream = (at: number, header: Header = {}) =>
    new UploadStream(cleanup, cluster.running[at]!.replica.address, { ...NAME, ...SIZE, ...header });
  /** A stream that was cut when the server had received `HALF` bytes. */
  const broken = async (at = 0, header: Header = {}) => {
    const first = await stream(at, header).send(BYTES.subarray(0, HALF));
    await received(volume, HALF);
    await first.cut();
    return first;
  };
  const live = () => readFile(path.join(volume, NAME.path)).catch(() => undefined);
  const isPublished = async () => {
    assert.ok((await live())?.equals(BYTES), "the published bytes are those sent");
    // The call is answered before the server removes the upload's files. None may stay.
    await until(async () => ((await uploadNames(volume)).length === 0 ? true : undefined));
  };
  return { cleanup, cluster, volume, stream, broken, live, isPublished };
}

/** The offset at which the server expects a stream to continue. */
async function heldBytes(stream: UploadStream): Promise<number> {
  await stream.send(Buffer.from("x"), 2 ** 50);
  const { code, info, fields } = await stream.answer;
  assert.deepEqual([code, info?.reason, fields], ["INVALID_ARGUMENT", "ARGUMENT_INVALID", ["chunk.offset"]]);
  return Number(info?.metadata.upload_offset);
}

async function commits(answer: UploadStream["answer"], replayed = false): Promise<void> {
  const { code, message, messages } = await answer;
  assert.equal(code, "OK", message);
  assert.equal(messages[0]?.result?.replayed, replayed);
}

test("an interrupted upload continues where it was, and leaves no files behind", {
  timeout,
}, async (t) => {
  const { stream, broken, live, isPublished } = await start(t);
  await broken();
  assert.equal(await live(), undefined);
  assert.equal(await heldBytes(stream(0)), HALF);
  const sha256 = createHash("sha256").update(BYTES).digest();
  const next = stream(0, { sizeBytes: BigInt(BYTES.length), sha256 });
  await next.send(BYTES.subarray(HALF), HALF);
  await commits(next.end());
  await isPublished();
  assert.equal(await heldBytes(stream(0)), 0);
});

for (const ends of ["kill", "stop"] as const) {
  test(`an upload continues through another replica when the first gets ${ends === "kill" ? "SIGKILL" : "SIGTERM"}`, {
    timeout,
  }, async (t) => {
    const { cluster, volume, stream, isPublished } = await start(t, 2);
    const first = await stream(0).send(BYTES.subarray(0, HALF));
    await received(volume, HALF);
    const ended = cluster.running[0]!.replica[ends]();
    const { code, info } = await first.answer;
    assert.equal(code, "UNAVAILABLE");
    // The client is told at once, so that it has time to go to another replica.
    if (ends === "stop") assert.equal(info?.reason, "REPLICA_DRAINING");
    await ended;
    // The survivor removes this mark when it has ended the dead replica. The bytes must outlive that.
    const marks = path.join(volume, ".safefile/incarnations");
    if (ends === "kill") await until(async () => ((await readdir(marks)).length === 1 ? true : undefined));
    const held = await heldBytes(stream(1));
    assert.equal(held, HALF);
    const next = await stream(1).send(BYTES.subarray(held), held);
    await commits(next.end());
    await isPublished();
  });
}

test("repeated bytes are compared and skipped, but different bytes, a gap or an early end are refused", {
  timeout,
}, async (t) => {
  const { stream, broken, live, isPublished } = await start(t);
  await broken();
  const changed = Buffer.from(BYTES);
  changed[HALF - 1]! ^= 1;
  const different = stream(0);
  await different.send(changed, 0);
  const { code, info, fields } = await different.end();
  assert.deepEqual([code, info?.reason, fields], ["INVALID_ARGUMENT", "CHECKSUM_MISMATCH", ["chunk.data"]]);
  assert.equal(await heldBytes(stream(0)), HALF, "what was held stays");

  const short = await stream(0, UNSIZED).send(BYTES.subarray(0, MIB));
  assert.equal((await short.end()).info?.metadata.upload_offset, String(HALF), "a shorter file is not the longer one");

  const early = stream(0, { sizeBytes: BigInt(BYTES.length) });
  const ended = await early.end();
  assert.deepEqual([ended.code, ended.info?.reason], ["INVALID_ARGUMENT", "CHECKSUM_MISMATCH"]);
  assert.equal(ended.info?.metadata.upload_offset, String(HALF));
  const unsized = await stream(0, UNSIZED).end();
  assert.deepEqual([unsized.code, unsized.info?.metadata.upload_offset], ["INVALID_ARGUMENT", String(HALF)]);
  assert.equal(await live(), undefined);

  const next = await stream(0).send(BYTES.subarray(MIB + 5), MIB + 5);
  await commits(next.end());
  await isPublished();
});

test("I6: a stream that is cancelled before its size_bytes never counts as complete", {
  timeout,
}, async (t) => {
  const { cluster, volume, stream } = await start(t, 1);
  // Half of the contents are small enough to stay in memory. All streams run at the same time.
  const cut = Array.from({ length: 60 }, async (_, at) => {
    const sizeBytes = at % 2 ? 1_000 : 300_000;
    const uploadId = at % 4 < 2 ? "" : `round-${at}`;
    const before = await stream(0, { path: `${at}.bin`, uploadId }).send(BYTES.subarray(0, sizeBytes));
    return { before, name: `${at}.bin` };
  });
  const streams = await Promise.all(cut);
  await until(async () => ((await uploadNames(volume)).length >= 45 ? true : undefined));
  const whole = async () => (await keptFiles(volume)).filter(({ sizeBytes }) => sizeBytes === 300_000).length;
  await until(async () => ((await whole()) === 15 ? true : undefined));
  const idle = async () => (await uploadNames(volume)).filter((name) => name.endsWith(".idle")).length;
  await Promise.all(streams.map(({ before }) => before.cut()));
  const { client } = cluster.running[0]!;
  // An upload that starts later completes only after the server has handled the cancelled ones.
  await client.upload("last.bin", BYTES);
  // Each kept upload has its bytes, its state, and the mark that its stream has ended.
  await until(async () => ((await uploadNames(volume)).length === 45 && (await idle()) === 15 ? true : undefined));
  const found = (await readdir(volume)).sort();
  assert.deepEqual(found, [".safefile", "last.bin"]);
  assert.deepEqual(
    (await keptFiles(volume)).map(({ sizeBytes }) => sizeBytes),
    Array(15).fill(300_000),
  );
});

test("a stream that is cut again and again keeps all received bytes", { timeout }, async (t) => {
  const { volume, stream, isPublished } = await start(t);
  // If a cut counted as the end, the upload would be committed, and its bytes removed because the caller is gone.
  for (let held = 0; held < BYTES.length; held += MIB / 4) {
    const next = await stream(0, MARKED).send(BYTES.subarray(held, held + MIB / 4), held);
    await received(volume, held + MIB / 4);
    await next.cut();
    assert.equal(await heldBytes(stream(0)), held + MIB / 4);
  }
  await commits(stream(0, { sizeBytes: BigInt(BYTES.length) }).end());
  await isPublished();
});

test("a complete upload can be committed without sending another chunk", { timeout }, async (t) => {
  const { volume, stream, isPublished } = await start(t);
  const first = await stream(0, MARKED).send(BYTES);
  await received(volume, BYTES.length);
  await first.cut();
  await commits(stream(0, { sizeBytes: BigInt(BYTES.length) }).end());
  await isPublished();
});

test("of two streams with the same upload_id, one commits and the other gets an error", { timeout }, async (t) => {
  const { stream, isPublished } = await start(t);
  for (let round = 0; round < 5; round++) {
    const both = [0, 1].map((at) => stream(at, { options: { requestId: `round-${round}-${at}` } as never }));
    const answers = await Promise.all(
      both.map(async (each) => {
        await each.send(BYTES);
        return each.end();
      }),
    );
    const refused = answers.filter(({ code }) => code !== "OK");
    // Both may commit if the first one had finished before the second began to be stored.
    assert.ok(refused.length <= 1, JSON.stringify(answers.map(({ code, message }) => [code, message])));
    for (const { code, info, message } of refused) {
      assert.deepEqual([code, info?.reason, info?.metadata.upload_id], ["ABORTED", "LOCK_FENCED", "mine"], message);
    }
    await isPublished();
  }
});

test("I3: a replica that was paused during an upload changes nothing after another one has committed it", {
  timeout,
}, async (t) => {
  const { cluster, volume, stream, live, isPublished } = await start(t, 2);
  const zombie = stream(0);
  await zombie.send(BYTES.subarray(0, HALF));
  await received(volume, HALF);
  const { replica } = cluster.running[0]!;
  replica.signal("SIGSTOP");
  // These bytes are on their way to the paused replica, which will write them when it wakes up.
  const late = zombie.send(Buffer.alloc(2 * MIB, 0xee), HALF).then(() => zombie.end());
  const held = await heldBytes(stream(1));
  assert.equal(held, HALF);
  const next = await stream(1).send(BYTES.subarray(held), held);
  // The two replicas must not share a file, neither before the commit nor after it.
  await received(volume, BYTES.length);
  await commits(next.end());
  assert.ok((await live())?.equals(BYTES));
  replica.signal("SIGCONT");
  const { code, info, message } = await late;
  assert.deepEqual([code, info?.reason], ["ABORTED", "LOCK_FENCED"], message);
  await isPublished();
});

test("I3: a replica that was paused during an upload changes nothing while another one receives the rest", {
  timeout,
}, async (t) => {
  const { cluster, volume, stream, isPublished } = await start(t, 2);
  const zombie = stream(0);
  await zombie.send(BYTES.subarray(0, HALF));
  await received(volume, HALF);
  const { replica } = cluster.running[0]!;
  replica.signal("SIGSTOP");
  const late = zombie.send(Buffer.alloc(2 * MIB, 0xee), HALF).then(() => zombie.end());
  const next = await stream(1).send(BYTES.subarray(HALF, 4 * MIB), HALF);
  await received(volume, 4 * MIB);
  replica.signal("SIGCONT");
  const { code, info, message } = await late;
  assert.deepEqual([code, info?.reason], ["ABORTED", "LOCK_FENCED"], message);
  await next.send(BYTES.subarray(4 * MIB), 4 * MIB);
  await commits(next.end());
  await isPublished();
});

test("I1: after a reboot, only flushed bytes of an upload count, and a torn state file counts for none", {
  timeout,
}, async (t) => {
  const { cluster, volume, stream, isPublished } = await start(t, 1, { uploadSyncBytes: 2 * MIB });
  const unfinished = await stream(0).send(BYTES.subarray(0, HALF));
  const { state } = await received(volume, HALF);
  // The flush runs while more bytes are received.
  const flushed = async () => JSON.parse((await readFile(state, "utf8").catch(() => "")) || "{}").syncedBytes ?? 0;
  await until(async () => ((await flushed()) >= 2 * MIB ? true : undefined));
  await cluster.running[0]!.replica.kill();
  await unfinished.answer;
  await cluster.add(0);
  const { bootId, syncedBytes } = JSON.parse(await readFile(state, "utf8"));
  assert.ok(syncedBytes >= 2 * MIB && syncedBytes < HALF);
  assert.equal(await heldBytes(stream(0)), HALF);
  await writeFile(state, JSON.stringify({ bootId: "another", syncedBytes }));
  assert.equal(await heldBytes(stream(0)), syncedBytes);
  for (const torn of ["", JSON.stringify({ bootId, syncedBytes }).slice(0, -2), "\0".repeat(60)]) {
    await writeFile(state, torn);
    assert.equal(await heldBytes(stream(0)), 0);
  }
  await rm(state);
  assert.equal(await heldBytes(stream(0)), 0);
  // Bytes that the disk has lost must not come back, because the client now sends different ones.
  await writeFile(state, JSON.stringify({ bootId: "another", syncedBytes }));
  const [kept] = await keptFiles(volume);
  const lost = await readFile(kept!.file);
  await writeFile(kept!.file, Buffer.concat([lost.subarray(0, syncedBytes), Buffer.alloc(HALF - syncedBytes)]));
  const next = await stream(0).send(BYTES.subarray(syncedBytes), syncedBytes);
  await commits(next.end());
  await isPublished();
});

test("on a network volume, another replica accepts flushed bytes, and an orderly interruption flushes all", {
  timeout,
}, async (t) => {
  const { cluster, volume, stream, broken, isPublished } = await start(t, 2, {
    volumeKind: "network",
    uploadSyncBytes: 2 * MIB,
    baseSettleMs: 0,
  });
  const unfinished = await stream(0).send(BYTES.subarray(0, HALF));
  await received(volume, HALF);
  assert.ok((await heldBytes(stream(1))) < HALF);
  await unfinished.cut();
  await until(async () => ((await heldBytes(stream(1))) === HALF ? true : undefined));
  await cluster.running[0]!.replica.kill();
  await broken(1);
  const next = await stream(1).send(BYTES.subarray(HALF), HALF);
  await commits(next.end());
  await isPublished();
});
