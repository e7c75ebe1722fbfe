import assert from "node:assert/strict";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import type { Redis } from "ioredis";

/**
 * Counts the deltas that replicas compute while `work` runs. Each delta reads the watermarks of the index once. It does
 * without the monitor of ioredis, which throws if the first command arrives together with the answer to MONITOR.
 */
export async function deltasComputedBy(redis: Redis, work: () => Promise<unknown>): Promise<number> {
  const socket = connect(redis.options.port as number, redis.options.host);
  try {
    const lines = createInterface(socket)[Symbol.asyncIterator]();
    socket.write("MONITOR\r\n");
    assert.equal((await lines.next()).value, "+OK");
    await work();
    await redis.echo("end");
    let count = 0;
    for await (const line of lines) {
      if (line.includes('] "echo" "end"')) return count;
      if (/\] "hgetall" "[^"]*:watermarks"/.test(line)) count++;
    }
    return assert.fail("Redis has closed the connection");
  } finally {
    socket.destroy();
  }
}
