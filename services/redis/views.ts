/** Asks a sentinel or a node of a cluster where the keys of a volume are. */
import { Command, type Redis } from "ioredis";
import type { RedisAddress } from "../errors/index.js";

/** What one sentinel or node knows. */
export interface View {
  readonly primary: RedisAddress;
  /** Grows with each failover. A partitioned sentinel or node has a lower epoch, and names the old primary. */
  readonly epoch: number;
  /** The other sentinels or nodes. */
  readonly peers: readonly RedisAddress[];
}

/** Creates an error with one of the codes that errors/redis.ts translates into advice for the operator. */
const refusal = (code: string): Error => Object.assign(new Error(code), { code });

const isLoginRefused = (error: unknown): boolean => /\b(NOAUTH|WRONGPASS|NOPERM) /.test(String(error));

/**
 * Gives a failed login at a sentinel its own error code. Sentinels have separate users, so the operator needs different
 * advice than for a data server.
 */
export const sentinelError = (error: unknown): unknown => (isLoginRefused(error) ? refusal("SENTINEL_LOGIN") : error);

function fieldsOf(pairs: unknown): Map<string, string> {
  const flat = Array.isArray(pairs) ? pairs.map(String) : [];
  return new Map(flat.flatMap((name, at) => (at % 2 === 0 ? [[name, flat[at + 1] ?? ""] as const] : [])));
}

export async function sentinelView(client: Redis, name: string): Promise<View> {
  // Take the epoch from `MASTER`, but the primary's address from `GET-MASTER-ADDR-BY-NAME`, which is sent after it.
  // During a failover, `MASTER` can return the new epoch together with the old address.
  const [state, address, others] = await Promise.all(
    ["MASTER", "GET-MASTER-ADDR-BY-NAME", "SENTINELS"].map((what) => client.call("SENTINEL", what, name)),
  ).catch((error: unknown) => {
    if (/unknown command/i.test(String(error))) throw refusal("NO_SENTINEL");
    throw /No such master/i.test(String(error)) ? refusal("NO_SUCH_PRIMARY") : error;
  });
  if (!Array.isArray(address)) throw refusal("NO_SUCH_PRIMARY");
  return {
    primary: { host: String(address[0]), port: Number(address[1]) },
    epoch: Number(fieldsOf(state).get("config-epoch") ?? 0),
    peers: (others as unknown[])
      .map(fieldsOf)
      .map((fields) => ({ host: fields.get("ip") ?? "", port: Number(fields.get("port")) })),
  };
}

type Node = [host: string | null, port: number];
type Range = [first: number, last: number, primary: Node, ...replicas: Node[]];

/**
 * Asks a cluster node which primary has the volume's keys. `key` may be any of them, since all are in the same slot.
 */
export async function clusterView(client: Redis, asked: RedisAddress, key: string): Promise<View> {
  const [info, slots] = await Promise.all(["INFO", "SLOTS"].map((what) => client.call("CLUSTER", what))).catch(
    (error: unknown) => {
      if (/cluster support disabled|unknown command/i.test(String(error))) throw refusal("NO_CLUSTER");
      throw /\bNOPERM /.test(String(error)) ? refusal("CLUSTER_RIGHTS") : error;
    },
  );
  const ranges = slots as Range[];
  // If the reply gives no host for a node, use the host of the node that was asked.
  const addressOf = ([host, port]: Node): RedisAddress => ({ host: host || asked.host, port });
  const slot = Number(new Command("get", [key]).getSlot());
  const range = ranges.find(([first, last]) => first <= slot && slot <= last);
  if (!range) throw refusal("CLUSTERDOWN");
  return {
    primary: addressOf(range[2]),
    epoch: Number(/^cluster_current_epoch:(\d+)/m.exec(String(info))?.[1] ?? 0),
    peers: ranges.flatMap(([, , ...nodes]) => nodes.map(addressOf)),
  };
}
