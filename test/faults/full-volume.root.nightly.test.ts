/** Real replicas on real file systems that are full to the last block or the last inode. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { type FileSystem, whyNoDisk } from "./disk.js";
import { SmallDisk } from "./small-disk.js";

/** A replica notices within one or two heartbeats that there is free space again. */
const NOTICED_MS = 10_000;
const SMALL = Buffer.from("small");
const LARGE = Buffer.alloc(200_000, "large");

interface Refusal {
  readonly reason: string;
  readonly outcome: string;
  readonly message: string;
}

/** Tries every kind of change. Each must be made completely or be refused. Returns the names of those made. */
async function checkChanges(client: SafefileClient, live: string, round: number): Promise<string[]> {
  const made: string[] = [];
  const attempt = async (name: string, change: () => Promise<unknown>, holds: () => boolean): Promise<void> => {
    const before = holds();
    try {
      await change();
      assert.equal(holds(), true, `${name} was acknowledged`);
      made.push(name);
    } catch (error) {
      const { reason, outcome, message } = error as Refusal;
      assert.deepEqual([reason, outcome], ["VOLUME_FULL", "NOT_COMMITTED"], `${name}: ${message}`);
      // The second is for the moments in which a checkpoint, or the recovery of a dead replica, uses the reserve.
      assert.match(message, /free some space|space is being freed/, name);
      assert.equal(holds(), before, `${name} was refused`);
    }
  };
  const text = (name: string): string => readFileSync(path.join(live, name), "utf8");
  for (let at = 0; at < 3; at++) {
    const file = `d/${round}-${at}`;
    await attempt(
      `write ${file}`,
      () => client.write("kept", Buffer.from(file)),
      () => text("kept") === file,
    );
    await attempt(
      `delete ${file}`,
      () => client.remove(file),
      () => !existsSync(path.join(live, file)),
    );
  }
  const large = `large-${round}`;
  await attempt(
    `delete ${large}`,
    () => client.remove(large),
    () => !existsSync(path.join(live, large)),
  );
  const tree = `tree-${round}`;
  await attempt(
    `delete ${tree}`,
    () => client.remove(tree, { recursive: true }),
    () => !existsSync(path.join(live, tree)),
  );
  return made;
}

async function checkReads(client: SafefileClient): Promise<void> {
  assert.equal((await client.read("untouched")).bytes.length, SMALL.length);
  assert.equal((await client.readRevision("large-0", 1)).bytes.length, LARGE.length);
  const names: string[] = [];
  for await (const { path } of client.list("")) names.push(path);
  assert(names.includes("untouched"));
}

/** A volume that can be filled up. */
interface Environment {
  readonly live: string;
  fill(): void;
  empty(): void;
}

async function checkFull(
  t: TestContext,
  fileSystem: FileSystem,
  lay: (cleanup: Cleanup) => Environment,
): Promise<void> {
  const missing = whyNoDisk(fileSystem);
  if (missing) return t.skip(missing);
  const cleanup = Cleanup.of(t);
  const environment = lay(cleanup);
  const { live: volume } = environment;
  const redis = await startRedis({ cleanup });
  const serve = async (): Promise<{ replica: Replica; client: SafefileClient }> => {
    const replica = await startReplica({ cleanup, volume, redis: [redis.url], readyMsMax: 60_000 });
    const client = cleanup.closing(new SafefileClient({ address: replica.address, retry: { attemptsMax: 1 } }));
    return { replica, client };
  };
  const first = await serve();
  const files = [0, 1, 2].flatMap((round) => [0, 1, 2].map((at) => `d/${round}-${at}`));
  for (const file of ["kept", "untouched", ...files, "tree-0/in/f", "tree-1/in/f", "tree-2/in/f"])
    await first.client.write(file, SMALL);
  for (const round of [0, 1, 2]) await first.client.write(`large-${round}`, LARGE);
  environment.fill();
  await checkReads(first.client);
  t.diagnostic(`made: ${await checkChanges(first.client, volume, 0)}`);
  await checkReads(first.client);

  await first.replica.kill();
  environment.fill();
  const second = await serve();
  await checkReads(second.client);
  t.diagnostic(`made after a kill: ${await checkChanges(second.client, volume, 1)}`);
  await checkReads(second.client);

  environment.empty();
  const untilMs = performance.now() + NOTICED_MS;
  for (let isMade = false; !isMade; await sleep(100)) {
    isMade = await second.client.write("again", SMALL).then(
      () => true,
      (error: Refusal) => {
        assert(error.reason === "VOLUME_FULL" && performance.now() < untilMs, error.message);
        return false;
      },
    );
  }
  assert.equal((await checkChanges(second.client, volume, 2)).length, 8);
}

const disk = (made: SmallDisk, what: "blocks" | "inodes"): Environment => ({
  live: made.live,
  fill: () => made.fill(what),
  empty: () => made.empty(),
});

for (const fileSystem of ["ext4", "xfs", "btrfs"] as const)
  test(`I11: a volume on ${fileSystem} that is full to the last block can be read, and changed once there is room`, (t) =>
    checkFull(t, fileSystem, (cleanup) => disk(SmallDisk.make(cleanup, fileSystem), "blocks")));

test("I11: a volume without free inodes can be read, and changed once there are some", (t) =>
  checkFull(t, "ext4", (cleanup) => disk(SmallDisk.make(cleanup, "ext4", { mkfs: ["-N", "1000"] }), "inodes")));

test("I11: a volume whose quota is used up can be read, and changed once the quota is raised", (t) =>
  checkFull(t, "btrfs", (cleanup) => {
    const { live: top } = SmallDisk.make(cleanup, "btrfs");
    const live = path.join(top, "volume");
    const btrfs = (...options: string[]) => execFileSync("btrfs", options, { stdio: "pipe" });
    btrfs("quota", "enable", top);
    btrfs("subvolume", "create", live);
    // A limit below the present use.
    const limit = (most: string) => btrfs("qgroup", "limit", most, "0/256", top);
    return { live, fill: () => limit("64K"), empty: () => limit("none") };
  }));
