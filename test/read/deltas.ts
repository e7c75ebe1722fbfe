import type { Redis } from "ioredis";

/** Counts the deltas that replicas compute while `work` runs. Each delta reads the watermarks of the index once. */
export async function deltasComputedBy(redis: Redis, work: () => Promise<unknown>): Promise<number> {
  const monitor = await redis.monitor();
  try {
    let count = 0;
    const end = Promise.withResolvers<number>();
    monitor.on("monitor", (_time: string, [command, key]: string[]) => {
      if (command === "hgetall" && key?.endsWith(":watermarks")) count++;
      if (command === "echo") end.resolve(count);
    });
    await work();
    await redis.echo("end");
    return await end.promise;
  } finally {
    monitor.disconnect();
  }
}
