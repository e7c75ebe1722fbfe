/** Real file systems that history has filled come back through the command alone (I20). */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient, type SafefileError } from "@safefile/client";
import { startProgram } from "../demo/program.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { whyNoDisk } from "./disk.js";
import { SmallDisk } from "./small-disk.js";

const MIB = 1024 * 1024;
const BACK_MS_MAX = 30_000;

/** Writes revisions that do not compress, whatever is refused, until it is stopped. */
class Caller {
  made = 0;
  refused = 0;
  /** It rests once it has made so many changes. */
  madeMax = Number.POSITIVE_INFINITY;
  private last: Buffer | undefined;
  private isStopped = false;
  private readonly running: Promise<void>;

  constructor(
    private readonly client: SafefileClient,
    private readonly file: string,
    private readonly sizeBytes: number,
  ) {
    this.running = this.run();
    this.running.catch(() => undefined); // `stop` reports it
  }

  private async run(): Promise<void> {
    while (!this.isStopped) {
      if (this.made >= this.madeMax) {
        await sleep(20);
        continue;
      }
      const bytes = randomBytes(this.sizeBytes);
      try {
        await this.client.write(this.file, bytes);
        this.last = bytes;
        this.made += 1;
      } catch (error) {
        const { reason, outcome, message } = error as SafefileError;
        assert.deepEqual([reason, outcome], ["VOLUME_FULL", "NOT_COMMITTED"], message);
        this.refused += 1;
        await sleep(50);
      }
    }
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await this.running;
  }

  async check(): Promise<void> {
    assert(this.last?.equals((await this.client.read(this.file)).bytes), this.file);
  }
}

async function serve(cleanup: Cleanup, volume: string, redis: string, heartbeatMs = 200) {
  const config = { audit: "on", heartbeatMs };
  const replica = await startReplica({ cleanup, volume, redis: [redis], config });
  const client = cleanup.closing(new SafefileClient({ address: replica.address, retry: { attemptsMax: 1 } }));
  const command = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await safefile(words, { address: replica.address });
    assert.equal(code, 0, `${words.join(" ")}: ${stderr}\n${replica.logs().slice(-3000)}`);
  };
  return { replica, client, command };
}

const freeBytesOf = (volume: string): number => statfsSync(volume).bavail * statfsSync(volume).bsize;

for (const [fileSystem, largeBytes] of [
  ["ext4", MIB],
  ["xfs", 6 * MIB],
] as const)
  test(`I20: ${fileSystem}, filled by history to the last block while callers write, comes back by retention and prune`, {
    skip: whyNoDisk(fileSystem),
  }, async (t) => {
    const cleanup = Cleanup.of(t);
    const disk = SmallDisk.make(cleanup, fileSystem);
    disk.prepare();
    const redis = await startRedis({ cleanup });
    // A prune waits three heartbeats for the other replica to seal its journal, which may be slow on a loaded machine.
    const [one, other] = await Promise.all([0, 1].map(() => serve(cleanup, disk.live, redis.url, 1_000)));
    assert(one && other);
    const callers = [new Caller(one.client, "large", largeBytes), new Caller(other.client, "small", 60_000)];
    cleanup.defer(() => Promise.allSettled(callers.map((caller) => caller.stop())).then(() => undefined));
    await until("the volume does not fill up", () => callers.every(({ refused }) => refused > 2), 120_000);
    disk.fill("blocks");

    await one.command("retention", ".", "--keep-last", "2");
    // Without a limit, one caller may fill the volume again before the other has had its turn.
    for (const caller of callers) caller.madeMax = caller.made + 1;
    const madeBefore = callers[1]?.made ?? 0;
    await one.command("prune");
    // It has exited with 0, so it has seen all that the other replica had written.
    await assert.rejects(other.client.readRevision("small", madeBefore - 2), { reason: "BACKUP_VERSION" });
    for (const caller of callers) caller.madeMax = caller.made + 1;
    await until("changes stay refused", () => callers.every(({ made, madeMax }) => made >= madeMax), BACK_MS_MAX);
    for (const caller of callers) await caller.stop();
    // The callers have used some of the free space meanwhile.
    for (const each of [other, one]) await each.command("prune");
    // XFS frees the blocks of a removed file in the background.
    await until("prune has freed too little", () => freeBytesOf(disk.live) > 20 * largeBytes, BACK_MS_MAX);
    for (const caller of callers) await caller.check();
    await other.command("verify");
    await other.command("audit", "verify");
  });

for (const [fileSystem, what] of [
  ["ext4", "inodes"],
  ["xfs", "blocks"],
] as const)
  test(`I20: a replica that starts on ${fileSystem} without free ${what} deletes files and prunes packs`, {
    skip: whyNoDisk(fileSystem),
  }, async (t) => {
    const cleanup = Cleanup.of(t);
    const disk = SmallDisk.make(cleanup, fileSystem, what === "inodes" ? { mkfs: ["-N", "1000"] } : {});
    const redis = await startRedis({ cleanup });
    const first = await serve(cleanup, disk.live, redis.url);
    for (let revision = 1; revision <= 20; revision++) await first.client.write("a", randomBytes(MIB));
    await first.client.write("tree/cold", Buffer.from("cold"));
    const many = Array.from({ length: what === "inodes" ? 60 : 0 }, (_, at) => `many/${at}`);
    for await (const _ of first.client.writeMany(many.map((file) => ({ path: file, data: Buffer.from(file) }))));
    await first.command("prune");
    const outside = randomBytes(12 * MIB);
    writeFileSync(path.join(disk.live, "outside"), outside);
    // The kernel lets a replica link only a file that it may write. A copy would need free space.
    giveToOrdinaryUser(path.join(disk.live, "outside"));
    await first.replica.kill();
    disk.fill(what);

    const { client, command } = await serve(cleanup, disk.live, redis.url);
    for (const file of ["outside", "tree"]) {
      disk.fill(what);
      await client.remove(file, { recursive: true });
      assert.equal(existsSync(path.join(disk.live, file)), false);
    }
    // A delete that the reserve cannot hold leaves enough of it for smaller ones.
    if (many.length > 0) await assert.rejects(client.remove("many", { recursive: true }), { reason: "VOLUME_FULL" });
    for (const file of many) await client.remove(file);
    let count = 0;
    for await (const { message } of client.incidents()) if (/volume is full/.test(message)) count += 1;
    assert(count <= 1, `${count} incidents have taken what the deletes have freed`);
    disk.fill(what);
    await command("retention", ".", "--keep-last", "2");
    disk.fill(what);
    const before = freeBytesOf(disk.live);
    await command("prune");
    await until("prune has freed too little", () => freeBytesOf(disk.live) > before + 8 * MIB, BACK_MS_MAX);
    assert(outside.equals((await client.readRevision("outside", 1)).bytes));
    await command("verify");
  });

test("I20: a server with its own Redis reads and deletes on a full volume, starts there, and writes again by itself", {
  skip: whyNoDisk("ext4"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4");
  const env = { SAFEFILE_LISTEN: "127.0.0.1:0", SAFEFILE_LEASE_MS: "2000" };
  const start = async () => {
    const server = startProgram({ cleanup, main: "services/server/main.js", args: [disk.live], cwd: tmpdir(), env });
    const [, address = ""] = await server.waitFor(/ready at ([\d.]+:\d+)/);
    const client = cleanup.closing(new SafefileClient({ address, retry: { attemptsMax: 100 } }));
    return { server, client };
  };
  const bytes = Buffer.from("kept");
  const first = await start();
  for (const file of ["kept", "one", "two"]) await first.client.write(file, bytes);
  disk.fill("blocks");
  await first.client.remove("one");
  await first.server.waitFor(/Redis goes on without its files/);
  assert.deepEqual((await first.client.readRevision("one", 1)).bytes, bytes);
  first.server.signal("SIGTERM");
  await first.server.exited;

  disk.fill("blocks");
  const { client } = await start();
  assert.deepEqual((await client.read("kept")).bytes, bytes);
  await client.remove("two");
  disk.empty();
  assert.equal((await client.write("one", bytes)).revision?.revision, 3n);
});
