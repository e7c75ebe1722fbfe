import { readdir } from "node:fs/promises";
import path from "node:path";
import { SafefileClient } from "@safefile/client";
import { Redis as RedisClient } from "ioredis";
import type { Cleanup } from "./cleanup.js";
import { RawClient } from "./raw.js";
import { type Redis, startRedis } from "./redis.js";
import { type Replica, type ReplicaOptions, startReplica } from "./replica.js";
import { type Entry, snapshotTree, tempVolume } from "./volume.js";

/** One replica on a real directory with a real Redis, and two ways to call it. */
export interface World {
  readonly cleanup: Cleanup;
  readonly volume: string;
  readonly redis: Redis;
  readonly replica: Replica;
  /** The published client, for what a user would do. */
  readonly client: SafefileClient;
  /** Sends any bytes, including requests that the published client refuses. */
  readonly raw: RawClient;
}

export async function startWorld(cleanup: Cleanup, env: Readonly<Record<string, string>> = {}): Promise<World> {
  return await worldOn(cleanup, await tempVolume(cleanup), { env });
}

/** Starts a Redis and a replica for a volume that the test has made. */
export async function worldOn(
  cleanup: Cleanup,
  volume: string,
  options: Omit<ReplicaOptions, "cleanup" | "volume" | "redis"> = {},
): Promise<World> {
  const redis = await startRedis({ cleanup });
  const replica = await startReplica({ ...options, cleanup, volume, redis: [redis.url] });
  return { cleanup, volume, redis, replica, ...connect(cleanup, replica) };
}

/** Clients of `replica` that close with the test. They do not retry, so that the tests see the first answer. */
export function connect(cleanup: Cleanup, replica: Replica): Pick<World, "client" | "raw"> {
  const client = new SafefileClient({ address: replica.address, retry: { attemptsMax: 1 } });
  const raw = new RawClient(replica.address);
  cleanup.defer(() => client.close());
  cleanup.defer(() => raw.close());
  return { client, raw };
}

/** The state of a volume, to compare before and after a refused change. */
export interface State {
  /** Everything that users see, with its times. */
  readonly live: ReadonlyMap<string, Entry>;
  /** The names of unfinished changes. Their directories' times are left out, because they also change otherwise. */
  readonly underWay: readonly string[];
}

/** Checkpoints are written from time to time, so their drafts do not count. */
const DRAFT = /^staging\/[^/]+\/checkpoint\.\d+$/;

const ON_THE_WAY = ["staging", "uploads", "committed"];

export async function stateOf(volume: string): Promise<State> {
  const control = path.join(volume, ".safefile");
  // Only names are read, because a draft may vanish meanwhile.
  const names = ON_THE_WAY.map(async (directory) => {
    const found = await readdir(path.join(control, directory), { recursive: true });
    return found.map((name) => `${directory}/${name}`).sort();
  });
  return {
    live: await snapshotTree(volume, { ignore: [".safefile"] }),
    underWay: (await Promise.all(names)).flat().filter((name) => !DRAFT.test(name)),
  };
}

/** Deletes all data in Redis. */
export async function flush(redis: Redis): Promise<void> {
  const client = new RedisClient(redis.url, { lazyConnect: true });
  await client.connect();
  try {
    await client.flushall();
  } finally {
    client.disconnect();
  }
}
