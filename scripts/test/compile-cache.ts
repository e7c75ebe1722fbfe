import { tmpdir } from "node:os";
import { Cleanup } from "../../test/support/cleanup.js";
import { startWorld } from "../../test/support/world.js";
import { scratchIn } from "./scratch.js";

/** The tests start thousands of processes, which would each compile the same modules. */
export function shareCompileCache(): void {
  process.env.NODE_COMPILE_CACHE ??= scratchIn(tmpdir());
}

/** Node writes the cache when a process exits, but tests kill their replicas. So one replica is stopped in order. */
export async function fillCompileCache(): Promise<void> {
  const cleanup = new Cleanup();
  try {
    const { client, replica } = await startWorld(cleanup);
    await client.write("a", Buffer.from("a"));
    await replica.stop();
  } catch (error) {
    // The tests run all the same, and show what is broken.
    console.error(`A first replica failed: ${error}`);
  } finally {
    await cleanup.end();
  }
}
