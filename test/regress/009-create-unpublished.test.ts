import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { refusal, World } from "../support/core.js";
import { endLeases } from "../support/leases.js";
import { redisClient } from "../support/redis.js";

test("I5: a create is not acknowledged when an outside program removed its file and a rival fenced it", async (t) => {
  const world = await World.start(t);
  const redis = redisClient(world.cleanup, world.redis.url);
  const rival = await world.core();
  let paused = false;
  const core = await world.core({
    tamper: {
      unlink: async (real, name) => {
        if (!paused && name.at.includes("/staging/")) {
          paused = true; // Paused between its link and its unlink for longer than its lease.
          assert.equal(await endLeases(redis), 1);
          await rm(path.join(world.root, "f")); // An outside program removes the file.
          await rival.write("f", "by the rival");
        }
        return real.unlink(name);
      },
    },
  });
  const { reason, outcome } = await refusal(core.write("f", "mine", "request", { ifRevision: 0 }));
  assert(paused);
  assert.deepEqual([reason, outcome], ["LOCK_FENCED", "NOT_COMMITTED"]);
  const { revisions } = await rival.revisions.page("f" as FilePath, 0, 10);
  assert.deepEqual(
    revisions.map(({ revision }) => revision),
    [1],
  );
});
