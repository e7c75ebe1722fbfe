import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { createReadStream, existsSync, writeFileSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { connect, createServer, type Socket } from "node:net";
import path from "node:path";
import { after, test } from "node:test";
import { SafefileClient, type UploadOptions } from "@safefile/client";
import { Cluster } from "../crash/cluster.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, safefile, tempDir } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { keptFiles, received, uploadNames } from "./upload-stream.js";

const MIB = 1024 * 1024;
const BYTES = randomBytes(24 * MIB);
const timeout = 120_000;
const CONFIG = { incarnationDeadMs: 600_000, uploadSyncBytes: MIB };
const cluster = await Cluster.start(Cleanup.of({ after }), 1, CONFIG);

/**
 * A proxy to `address` that cuts the connection after `afterBytes`, up to `cuts` times. `onReached` runs at that byte.
 */
async function flaky(cleanup: Cleanup, address: string, afterBytes: number, cuts: number, onReached?: () => void) {
  const [host = "", port = ""] = address.split(":");
  const sockets = new Set<Socket>();
  const counts = { cut: 0 };
  const server = createServer((near) => {
    const far = connect(Number(port), host);
    let through = 0;
    for (const each of [near, far]) {
      sockets.add(each);
      each.on("error", () => undefined);
      // Passes on everything received so far. Otherwise the amount would depend on the kernel's buffers.
      each.on("close", () => (each === near ? far.end() : near.destroy()));
    }
    near.on("data", (data) => {
      if (through < afterBytes && through + data.length >= afterBytes) onReached?.();
      through += data.length;
      if (!far.write(data)) {
        near.pause();
        far.once("drain", () => near.resume());
      }
      if (through < afterBytes || counts.cut >= cuts) return;
      counts.cut += 1;
      near.destroy();
    });
    far.on("data", (data) => void near.write(data));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cleanup.defer(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { address: `127.0.0.1:${(server.address() as { port: number }).port}`, counts };
}

for (const [what, source, sizeBytes] of [
  ["bytes in memory", BYTES, undefined],
  ["a source that can be read again", () => [BYTES], BYTES.length],
  ["a source of unknown size", () => [BYTES], undefined],
] as const) {
  test(`an upload of ${what} continues after each of three broken connections`, { timeout }, async (t) => {
    const cleanup = Cleanup.of(t);
    const { address, counts } = await flaky(cleanup, cluster.running[0]!.replica.address, 5 * MIB, 3);
    const client = cleanup.closing(new SafefileClient({ address, retry: { attemptsMax: 3, backoffMsMin: 10 } }));
    const resumed: number[] = [];
    const onResumed = (offset: number) => void resumed.push(offset);
    const size = sizeBytes === undefined ? {} : { sizeBytes };
    const { revision, replayed } = await client.upload(what, source, { ...size, onResumed });
    assert.deepEqual([counts.cut, revision?.revision, replayed], [3, 1n, false]);
    assert.ok(resumed.length >= 3 && resumed.every((offset, at) => at === 0 || offset >= resumed[at - 1]!));
    // How much arrived depends on buffers along the way, but it grows with each connection.
    assert.ok(resumed.at(-1)! > MIB, `resumed at ${resumed}`);
    assert.ok((await readFile(path.join(cluster.volume, what))).equals(BYTES));
    await until(async () => ((await uploadNames(cluster.volume)).length === 0 ? true : undefined));
  });
}

test("I7: an upload continues through another replica when the first one is killed", { timeout }, async (t) => {
  const cleanup = Cleanup.of(t);
  const own = await Cluster.start(cleanup, 2, CONFIG);
  const addresses = own.running.map(({ replica }) => replica.address).join(",");
  const client = cleanup.closing(new SafefileClient({ address: `ipv4:${addresses}`, retry: { backoffMsMin: 10 } }));
  const stoodAt: number[] = [];
  const { promise: killed, resolve: kill } = Promise.withResolvers<void>();
  async function* source() {
    yield BYTES.subarray(0, 10 * MIB);
    await killed;
    yield BYTES.subarray(10 * MIB);
  }
  const done = client.upload("a.bin", () => source(), { onProgress: (sentBytes) => void stoodAt.push(sentBytes) });
  await received(own.volume, 8 * MIB);
  await own.running[0]!.replica.kill();
  const before = stoodAt.length;
  kill();
  await done;
  const [lowest] = stoodAt.slice(before).sort((left, right) => left - right);
  assert.ok(lowest !== undefined && lowest >= 8 * MIB, `went on from ${lowest}`);
  assert.ok((await readFile(path.join(own.volume, "a.bin"))).equals(BYTES));
});

test("a repeated `put` continues where an earlier run was interrupted, and reports that", { timeout }, async (t) => {
  const cleanup = Cleanup.of(t);
  const dir = await tempDir(cleanup);
  await writeFile(path.join(dir, "large"), BYTES);
  const { replica } = cluster.running[0]!;
  const way = await flaky(cleanup, replica.address, 8 * MIB, 1_000);
  // Every connection is cut. The command gives up only when it makes no more progress.
  const running = safefile(["put", "large", "a.bin"], { address: way.address, cwd: dir });
  const kept = await received(cluster.volume, 4 * MIB);
  assert.ok(kept.sizeBytes > 0);
  const first = await running;
  const says = /resumed at [\d.]+ MiB of 24/;
  assert.equal(first.code, 0, first.stderr);
  assert.match(first.stderr, says);
  assert.ok((await readFile(path.join(cluster.volume, "a.bin"))).equals(BYTES));

  const client = cleanup.closing(new SafefileClient({ address: replica.address }));
  const aborted = new AbortController();
  const sha256 = createHash("sha256").update(BYTES).digest();
  const source = () => createReadStream(path.join(dir, "large"));
  const options = { uploadId: "mine", sizeBytes: BYTES.length, sha256 };
  const onProgress = (sent: number) => void (sent > 12 * MIB && aborted.abort());
  await assert.rejects(client.upload("b.bin", source, { ...options, onProgress, signal: aborted.signal }));
  await until(async () => (await keptFiles(cluster.volume)).at(0));
  const offsets: number[] = [];
  await client.upload("b.bin", source, { ...options, onResumed: (offset) => void offsets.push(offset) });
  assert.ok(offsets.length === 1 && offsets[0]! > MIB, `resumed at ${offsets}`);
  assert.ok((await readFile(path.join(cluster.volume, "b.bin"))).equals(BYTES));

  const cut = await flaky(cleanup, replica.address, 10 * MIB, 1);
  const json = await exitsWith(0, ["--json", "put", "large", "c.bin"], { address: cut.address, cwd: dir });
  assert.ok(JSON.parse(json.stdout).resumedAtBytes > 0);
  const again = await flaky(cleanup, replica.address, 10 * MIB, 1);
  const plain = await exitsWith(0, ["put", "large", "d.bin"], { address: again.address, cwd: dir });
  assert.match(plain.stderr, says);
});

test("a digest on demand is computed only to resume and to repeat", { timeout }, async (t) => {
  const cleanup = Cleanup.of(t);
  const client = cleanup.closing(new SafefileClient({ address: cluster.running[0]!.replica.address }));
  const one = BYTES.subarray(0, 2 * MIB);
  const other = BYTES.subarray(2 * MIB, 4 * MIB);
  let digests = 0;
  const upload = (name: string, bytes: Buffer, options: UploadOptions) =>
    client.upload(name, () => [bytes], {
      ...options,
      sizeBytes: bytes.length,
      sha256OnDemand: async () => {
        digests += 1;
        return createHash("sha256").update(bytes).digest();
      },
    });
  await upload("a", one, { requestId: "first" });
  assert.equal(digests, 0);
  assert.equal((await upload("a", one, { requestId: "first" })).replayed, true);
  await assert.rejects(upload("a", other, { requestId: "first" }), { reason: "REQUEST_ID_REUSED" });

  // A precondition that fails leaves all bytes with the service.
  for (const name of ["b", "c"]) await assert.rejects(upload(name, one, { uploadId: "kept", ifRevision: 7 }));
  await assert.rejects(upload("b", other, { uploadId: "kept" }), { reason: "CHECKSUM_MISMATCH" });
  await upload("c", one, { uploadId: "kept", onProgress: () => assert.fail("bytes were sent again") });
  assert.ok((await readFile(path.join(cluster.volume, "c"))).equals(one));
});

test("`put` writes nothing of a file that changes while it is sent", { timeout }, async (t) => {
  const cleanup = Cleanup.of(t);
  const cwd = await tempDir(cleanup);
  const local = path.join(cwd, "large");
  for (const cuts of [0, 1]) {
    await writeFile(local, BYTES);
    // Flow control keeps the command a few MiB ahead of the proxy at most, so it has not read the end yet.
    const change = () => writeFileSync(local, "other bytes", { flag: "r+" });
    const { address } = await flaky(cleanup, cluster.running[0]!.replica.address, 2 * MIB, cuts, change);
    const { stderr } = await exitsWith(1, ["put", "large", `${cuts}.bin`], { address, cwd });
    assert.match(stderr, /large changed while it was sent/);
    assert.ok(!existsSync(path.join(cluster.volume, `${cuts}.bin`)));
  }
});

test("a second `put` uses the bytes that the first left, unless the file has changed", { timeout }, async (t) => {
  const cleanup = Cleanup.of(t);
  const cwd = await tempDir(cleanup);
  const one = BYTES.subarray(0, 2 * MIB);
  const other = BYTES.subarray(2 * MIB, 4 * MIB);
  let sent = 0;
  const { address } = await flaky(cleanup, cluster.running[0]!.replica.address, MIB, 0, () => sent++);
  const put = async (...args: string[]) => (await safefile(["put", "large", ...args], { address, cwd })).code;
  await writeFile(path.join(cwd, "large"), one);
  // A precondition that fails leaves all bytes with the service.
  for (const name of ["same", "changed"]) assert.equal(await put(name, "--if-revision", "7"), 4);
  assert.deepEqual([await put("same"), sent], [0, 2]);
  assert.ok((await readFile(path.join(cluster.volume, "same"))).equals(one));
  await writeFile(path.join(cwd, "large"), other);
  assert.deepEqual([await put("changed"), sent], [0, 3]);
  assert.ok((await readFile(path.join(cluster.volume, "changed"))).equals(other));
});
