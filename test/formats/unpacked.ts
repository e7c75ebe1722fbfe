import type { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";
import { storedAs, unpack } from "./stored.js";

export async function unpacked(cleanup: Cleanup, name: string) {
  const volume = unpack(storedAs(name), await tempVolume(cleanup));
  return { cleanup, volume, redis: [(await startRedis({ cleanup })).url] };
}
