import type { Redis } from "ioredis";

/** Ends every lease on a lock server at once, as time would. Returns how many there were. */
export async function endLeases(redis: Redis): Promise<number> {
  let ended = 0;
  for (const ends of await redis.keys("safefile:*:lock:until")) {
    // Expired keys do not end a lease, because Redis may have evicted them. The entry in `until` does.
    for (const id of await redis.zrange(ends, "0", "-1")) {
      await redis.zadd(ends, "XX", 0, id);
      await redis.del(ends.replace(/until$/, `i:${id}`));
      ended += 1;
    }
  }
  return ended;
}
