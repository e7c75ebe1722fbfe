import { readFile } from "node:fs/promises";
import path from "node:path";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

/** Starts a replica on an empty volume, with a client and the command for it. */
export async function served(
  t: Parameters<typeof Cleanup.of>[0],
  config: Parameters<typeof startReplica>[0]["config"] = {},
) {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], config });
  const { address } = replica;
  const client = cleanup.closing(new SafefileClient({ address }));
  const run = (...args: string[]) => safefile(args, { address });
  const text = (name: string) => readFile(path.join(volume, name), "utf8");
  return { cleanup, volume, redis, replica, address, client, run, text };
}
