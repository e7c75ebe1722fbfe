import { fileURLToPath } from "node:url";
import type { Cleanup } from "../support/cleanup.js";
import { giveToOrdinaryUser, IS_ROOT, ORDINARY_USER } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import type { Service } from "./run.js";

export const CONTENT_RULES = fileURLToPath(new URL("../../../test/conformance/content-rules.yaml", import.meta.url));

/** Starts two replicas of one volume. */
export async function startService(cleanup: Cleanup, settings: object = {}): Promise<Service> {
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const config = { contentRulesFile: CONTENT_RULES, ...settings };
  if (IS_ROOT) giveToOrdinaryUser(volume);
  const uid = IS_ROOT ? ORDINARY_USER.uid : undefined;
  // One after the other, because the first one creates the format of the volume.
  const a = await startReplica({ cleanup, volume, redis: [redis.url], config, uid });
  const b = await startReplica({ cleanup, volume, redis: [redis.url], config, uid });
  return { volume, a: a.address, b: b.address };
}
