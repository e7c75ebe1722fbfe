/** Real Redis servers behind sentinels and in a cluster. */

import { Redis as RedisClient } from "ioredis";
import type { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { freePort, type Redis, type RedisOptions, startRedis } from "../support/redis.js";

export interface Node extends Redis {
  readonly admin: RedisClient;
}

/** A first replica gets its data at once, and not after five seconds. */
const QUICK_SYNC = ["--repl-diskless-sync-delay", "0"];

export async function startNode(options: RedisOptions): Promise<Node> {
  const redis = await startRedis(options);
  const admin = new RedisClient(redis.url, { enableReadyCheck: false }).on("error", () => undefined);
  options.cleanup.defer(() => admin.disconnect());
  return { ...redis, admin };
}

export const hostsOf = (nodes: readonly Redis[]): string => nodes.map(({ port }) => `127.0.0.1:${port}`).join(",");

export const inSync = (replica: Node): Promise<unknown> =>
  until("the replica has its data", async () => (await replica.admin.info()).includes("master_link_status:up"));

/** Cuts a replica off, so that it misses all writes from here on. It keeps trying, as after a fault of the network. */
export async function cutOff(replica: Node): Promise<void> {
  await replica.admin.call("CONFIG", "SET", "masterauth", "wrong");
  await replica.admin.call("CLIENT", "KILL", "TYPE", "master");
}

export async function startPair(cleanup: Cleanup): Promise<[primary: Node, replica: Node]> {
  const primary = await startNode({ cleanup, args: QUICK_SYNC });
  const replica = await startNode({ cleanup, args: [...QUICK_SYNC, "--replicaof", "127.0.0.1", `${primary.port}`] });
  await inSync(replica);
  return [primary, replica];
}

/** A sentinel that knows the server on `port` as `main`, and decides alone. */
export const startSentinel = (cleanup: Cleanup, port: number, ...more: string[]): Promise<Node> =>
  startNode({ cleanup, sentinel: [`sentinel monitor main 127.0.0.1 ${port} 1`, ...more] });

/** Starts `count` nodes that know each other. The first has all slots. */
export async function startCluster(cleanup: Cleanup, count: number): Promise<Node[]> {
  const nodes: Node[] = [];
  let firstBus = 0;
  for (let at = 0; at < count; at++) {
    const bus = await freePort();
    const cluster = ["--cluster-enabled", "yes", "--cluster-port", `${bus}`, "--cluster-allow-replica-migration", "no"];
    const node = await startNode({ cleanup, args: [...QUICK_SYNC, ...cluster] });
    await node.admin.call("CLUSTER", "SET-CONFIG-EPOCH", at + 1);
    if (nodes[0]) await node.admin.call("CLUSTER", "MEET", "127.0.0.1", nodes[0].port, firstBus);
    else await node.admin.call("CLUSTER", "ADDSLOTSRANGE", 0, 16_383);
    firstBus ||= bus;
    nodes.push(node);
  }
  for (const { admin } of nodes)
    await until("the cluster is up", async () => {
      const info = await admin.call("CLUSTER", "INFO");
      const known = String(await admin.call("CLUSTER", "NODES"));
      return String(info).includes("cluster_state:ok") && known.match(/master/g)?.length === count;
    });
  return nodes;
}

export const idOf = async ({ admin }: Node): Promise<string> => String(await admin.call("CLUSTER", "MYID"));

/** The keys of volumes. The key that names the volume of a directory has a slot of its own. */
export const volumeKeysAt = async ({ admin }: Node): Promise<string[]> =>
  (await admin.keys("*")).filter((key) => !key.startsWith("safefile:{directory-"));

/** Moves the slot of the volume on `from`, as `redis-cli --cluster reshard` does. Calls `halfway` after half of them. */
export async function moveSlot(from: Node, to: Node, all: readonly Node[], halfway: () => Promise<void>) {
  const slot = Number(await from.admin.call("CLUSTER", "KEYSLOT", (await volumeKeysAt(from))[0] ?? ""));
  await to.admin.call("CLUSTER", "SETSLOT", slot, "IMPORTING", await idOf(from));
  await from.admin.call("CLUSTER", "SETSLOT", slot, "MIGRATING", await idOf(to));
  const move = async (count: number): Promise<number> => {
    const keys = (await from.admin.call("CLUSTER", "GETKEYSINSLOT", slot, count)) as string[];
    if (keys.length > 0) await from.admin.call("MIGRATE", "127.0.0.1", to.port, "", 0, 30_000, "KEYS", ...keys);
    return keys.length;
  };
  await move(Math.floor((await volumeKeysAt(from)).length / 2));
  await halfway();
  while ((await move(100)) > 0);
  for (const node of new Set([to, from, ...all]))
    await node.admin.call("CLUSTER", "SETSLOT", slot, "NODE", await idOf(to));
}
