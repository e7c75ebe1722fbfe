import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import type { TestContext } from "node:test";
import type { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { type ReplicaOptions, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

/** A volume with three independent Redis servers. */
export async function threeServers(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const servers = await Promise.all([startRedis({ cleanup }), startRedis({ cleanup }), startRedis({ cleanup })]);
  const urls = servers.map(({ url }) => url);
  const start = async (options: Partial<ReplicaOptions> = {}) => {
    const replica = await startReplica({ cleanup, volume, redis: urls, ...options });
    return { replica, client: connect(cleanup, replica).client };
  };
  const epochs = () => readdirSync(`${volume}/.safefile/redis`).filter((name) => name.startsWith("index."));
  return { cleanup, volume, servers, urls, start, epochs };
}

/** Only the index shows an id that was used for another path. The precondition keeps an early try from committing. */
export const assertIndexed = (client: SafefileClient, requestId: string): Promise<void> =>
  eventually(() =>
    assert.rejects(client.write("other", "x", { requestId, ifRevision: 99 }), { reason: "REQUEST_ID_REUSED" }),
  );
