import { execFileSync } from "node:child_process";
import path from "node:path";
import type { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";

export async function unpacked(cleanup: Cleanup, name: string) {
  const volume = await tempVolume(cleanup);
  execFileSync("tar", ["-xpzf", path.join(import.meta.dirname, `../../../test/formats/${name}.tar.gz`), "-C", volume]);
  return { cleanup, volume, redis: [(await startRedis({ cleanup })).url] };
}
