import { mkdtemp } from "node:fs/promises";
import path from "node:path";
import { startRedis } from "../../test/support/redis.js";
import { startReplica } from "../../test/support/replica.js";
import type { Environment } from "../contender.js";
import type { Store } from "./callers.js";

/** Starts `count` replicas on a new volume below `mount`, and as many Redis servers that flush, as deploy/ has them. */
export async function startReplicas(
  { cleanup, directory }: Environment,
  count: number,
  mount = directory,
): Promise<Omit<Store, "files">> {
  const times = <T>(start: () => Promise<T>): Promise<T[]> => Promise.all(Array.from({ length: count }, start));
  const volume = await mkdtemp(path.join(mount, "volume-"));
  const servers = await times(async () =>
    startRedis({ cleanup, appendonly: true, dir: await mkdtemp(path.join(directory, "redis-")) }),
  );
  const env = { SAFEFILE_LOG_LEVEL: "info", ...(mount !== directory && { SAFEFILE_VOLUME_KIND: "network" }) };
  const replicas = await times(() => startReplica({ cleanup, volume, redis: servers.map(({ url }) => url), env }));
  const pids = [...replicas, ...servers].map(({ pid }) => pid);
  return { peer: "safefile", addresses: replicas.map(({ address }) => address), pids };
}
