import { tmpdir } from "node:os";
import { Cleanup } from "../../test/support/cleanup.js";
import { giveToOrdinaryUser, ORDINARY_USER } from "../../test/support/ordinary-user.js";
import { startRedis } from "../../test/support/redis.js";
import { startReplica } from "../../test/support/replica.js";
import { tempVolume } from "../../test/support/volume.js";
import { connect } from "../../test/support/world.js";
import { scratchIn } from "./scratch.js";

/** The tests start thousands of processes, which would each compile the same modules. */
export function shareCompileCache(): void {
  process.env.NODE_COMPILE_CACHE ??= scratchIn(tmpdir());
}

/** Node writes the cache when a process exits, but tests kill their replicas. So one replica is stopped in order. */
export async function fillCompileCache(): Promise<void> {
  const cleanup = new Cleanup();
  try {
    const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
    // Each user has a cache of its own.
    giveToOrdinaryUser(volume);
    const replica = await startReplica({ cleanup, volume, redis: [redis.url], uid: ORDINARY_USER.uid });
    await connect(cleanup, replica).client.write("a", Buffer.from("a"));
    await replica.stop();
  } catch (error) {
    // The tests run all the same, and show what is broken.
    console.error(`A first replica failed: ${error}`);
  } finally {
    await cleanup.end();
  }
}
