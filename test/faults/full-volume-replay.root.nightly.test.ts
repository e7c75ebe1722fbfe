/** Replicas start after a power cut on volumes that are full or read-only, on real ext4. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient } from "@safefile/client";
import { REPLICA_MAIN } from "../../services/node-arguments.js";
import { pretendReboot } from "../storage/recovery/copy.js";
import { Cleanup } from "../support/cleanup.js";
import { ORDINARY_USER } from "../support/ordinary-user.js";
import { freePort, type Redis, startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { whyNoDisk } from "./disk.js";
import { SmallDisk } from "./small-disk.js";

/** With this option the file system makes names durable only when it is asked to. */
const LAZY = ["-o", "commit=3600"];
const WAIT_MS_MAX = 60_000;
const OLD = Buffer.alloc(3_000, "old");
const NEW = Buffer.alloc(3_000, "new");
const LARGE = Buffer.alloc(6_000_000, "large");
const CHANGED = ["a", "b", "c"];

const run = (command: string, ...options: string[]): string =>
  execFileSync(command, options, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] }).trim();

/** Replaces the disk by what it holds at this instant, as the next start of its host would find it. */
async function cutPower(live: string): Promise<void> {
  const image = path.join(live, "../image");
  run("cp", image, `${image}-cut`);
  run("umount", live);
  // On a device of its own: a mount namespace of another test may still hold the old one, with all that it has cached.
  run("mount", "-o", "loop", ...LAZY, `${image}-cut`, live);
  await pretendReboot(live);
}

async function untilTrue(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const untilMs = performance.now() + WAIT_MS_MAX; !(await holds()); await sleep(50))
    assert(performance.now() < untilMs, what);
}

interface Fixture {
  readonly disk: SmallDisk;
  readonly client: SafefileClient;
  holds(name: string): Buffer | undefined;
  start(): Promise<Replica>;
}

/** A disk whose power failed right after a replica had written `change`. */
async function afterCut(t: TestContext, change: (client: SafefileClient) => Promise<unknown>): Promise<Fixture> {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4", { mount: LAZY });
  const redis: Redis = await startRedis({ cleanup });
  const address = `127.0.0.1:${await freePort()}`;
  const times = { SAFEFILE_CHECKPOINT_MS: "3600000", SAFEFILE_HEARTBEAT_MS: "250" };
  // As when the reserve is used up.
  const env = { SAFEFILE_LISTEN: address, ...times, SAFEFILE_RESERVE_BYTES: "0" };
  const start = (): Promise<Replica> =>
    startReplica({ cleanup, volume: disk.live, redis: [redis.url], env, readyMsMax: WAIT_MS_MAX });
  const first = await start();
  const client = cleanup.closing(new SafefileClient({ address, retry: { attemptsMax: 1 } }));
  for (const name of [...CHANGED, "large", "removed", "untouched"]) await client.write(name, OLD);
  run("sync", "-f", disk.live);
  await change(client);
  for (const name of CHANGED) await client.write(name, NEW);
  await client.write("d/created", NEW);
  await client.remove("removed");
  await first.kill();
  await cutPower(disk.live);
  const holds = (name: string): Buffer | undefined => {
    const at = path.join(disk.live, name);
    return existsSync(at) ? readFileSync(at) : undefined;
  };
  assert.deepEqual([...CHANGED, "removed"].map(holds), [OLD, OLD, OLD, OLD], "the disk forgot nothing");
  return { disk, client, holds, start };
}

/**
 * Waits until a change is accepted. Until then each is refused with `refusal`, or because the index is not complete.
 */
const untilTaken = (client: SafefileClient, refusal: string): Promise<void> =>
  untilTrue("changes are taken again", () =>
    client.write("a", OLD).then(
      () => true,
      ({ reason }) => {
        assert([refusal, "INDEX_UNAVAILABLE"].includes(reason), reason);
        return false;
      },
    ),
  );

async function checkRead(client: SafefileClient): Promise<void> {
  for (const name of [...CHANGED, "d/created"]) assert.deepEqual((await client.read(name)).bytes, NEW, name);
  assert.deepEqual((await client.read("untouched")).bytes, OLD);
  await assert.rejects(client.read("removed"), { reason: "PATH_NOT_FOUND" });
}

const skip = whyNoDisk("ext4") ?? false;

test("I1/I11: an ext4 volume that is full to the last block is recovered after a power cut, and its files can be read", {
  skip,
}, async (t) => {
  const { disk, client, start } = await afterCut(t, async () => undefined);
  disk.fill("blocks");
  await start();
  await checkRead(client);
  disk.empty();
  await untilTaken(client, "VOLUME_FULL");
});

test("I1/I11: a file for which there is no room after a power cut is never served in an old version", {
  skip,
}, async (t) => {
  const { disk, client, holds, start } = await afterCut(t, (before) => before.upload("large", LARGE));
  // The upload may have survived the cut. Its bytes could be used without allocating space, so it is removed.
  for (const name of ["staging", "uploads"])
    run("find", path.join(disk.live, ".safefile", name), "-type", "f", "-delete");
  disk.fill("blocks");
  const env = { PATH: process.env.PATH, SAFEFILE_VOLUME_ROOT: disk.live };
  const recovery = spawnSync(process.execPath, [REPLICA_MAIN, "recover"], { env, ...ORDINARY_USER, encoding: "utf8" });
  assert.equal(recovery.status, 70);
  assert.match(recovery.stderr, /is full \(ENOSPC\): free space on it, so that "\w+" and 1 more can be brought back/);

  await start();
  const isFull = { reason: "VOLUME_FULL", outcome: "NOT_COMMITTED" };
  const names = async (directory: string): Promise<string[]> => {
    const found: string[] = [];
    for await (const entry of client.list(directory)) found.push(entry.path);
    return found;
  };
  for (const name of [...CHANGED, "d/created"]) assert.deepEqual((await client.read(name)).bytes, NEW, name);
  assert.deepEqual(await names("d"), ["d/created"]);
  assert.deepEqual(holds("large"), OLD);
  await assert.rejects(client.read("large"), { ...isFull, message: /"large" back, .*\(ENOSPC\).*free some space/ });
  const calls = [client.stat("large"), client.readRevision("large", 1), names(""), client.remove("a")];
  await Promise.all([...calls, client.history.usage("")].map((call) => assert.rejects(call, isFull)));
  assert.equal((await client.history.usage("d")).usages[0]?.liveFiles, 1n);
  disk.empty();
  await untilTaken(client, "VOLUME_FULL");
  await client.write("a", NEW);
  assert.deepEqual((await client.read("large")).bytes, LARGE);
  await checkRead(client);
  assert.equal(Number((await client.write("large", NEW)).revision?.revision), 3);
});

test("I11: a volume that is read-only after a restart of its host can be read, and changed once it is writable", {
  skip,
}, async (t) => {
  const { disk, client, start } = await afterCut(t, async () => undefined);
  const before = await start();
  await before.kill();
  await pretendReboot(disk.live);
  run("mount", "-o", "remount,ro", disk.live);
  await start();
  await checkRead(client);
  await assert.rejects(client.write("a", OLD), { reason: "VOLUME_READ_ONLY", outcome: "NOT_COMMITTED" });
  run("mount", "-o", "remount,rw", disk.live);
  await untilTaken(client, "VOLUME_READ_ONLY");
});
