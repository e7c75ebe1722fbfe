import assert from "node:assert/strict";
import { test } from "node:test";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { batonAt } from "../support/batons.js";
import { ioError, World } from "../support/core.js";
import { redisClient } from "../support/redis.js";

for (const believed of ["as it is", "far ahead", "missing"] as const) {
  test(`I1: an acknowledged change outlives its replica, with the watermark in Redis ${believed}`, async (t) => {
    const world = await World.start(t);
    const hash = pathHash("a" as FilePath);
    const dead = await world.core({
      tamper: {
        // The replica publishes and answers, but never passes the baton on.
        rename: async (real, source, target) => {
          if (target.at.includes(hash) && isFinishedName(target.at)) throw ioError("EIO");
          return real.rename(source, target);
        },
      },
    });
    const first = await dead.write("a", "one", "request", { ifRevision: 0 });
    await dead.write("b", "other");
    await dead.announced();
    const redis = redisClient(world.cleanup, world.redis.url);
    const key = `safefile:{${dead.volumeId}}:watermarks`;
    if (believed === "far ahead") await redis.hset(key, dead.incarnation.id, 1_000_000);
    if (believed === "missing") await redis.del(key);
    const next = await world.core();
    await next.survivor.end(dead.incarnation.id);
    const again = await next.write("a", "one", "request", { ifRevision: 0 });
    assert.deepEqual([again.operation, again.replayed], [first.operation, true]);
  });
}

/** Whether a baton's name says that its owner has finished. */
function isFinishedName(name: string): boolean {
  const baton = batonAt(name);
  return baton !== undefined && baton.owner !== "-" && baton.owner === baton.last;
}
