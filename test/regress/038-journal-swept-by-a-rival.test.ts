import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { ulid } from "ulid";
import type { IncarnationId } from "../../services/model/operation.js";
import { Stop } from "../history/cold/fixture.js";
import { type Tamper, World } from "../support/core.js";

test("a compaction reports no damage when another replica has just packed and removed an empty journal", async (t) => {
  const world = await World.start(t);
  const stop = new Stop();
  const ended = ulid() as IncarnationId;
  const tamper: Tamper = {
    stat: async (real, name) => {
      if (name.at.endsWith(`closed/${ended}`)) await stop.pass();
      return await real.stat(name);
    },
  };
  const slow = await world.core({ tamper });
  const rival = await world.core();
  await rival.write("a", "one");
  const control = (name: string): string => path.join(world.root, ".safefile", name);
  mkdirSync(control(`journal/${ended}`));
  await rival.checkpoints.write(ended, {
    at: { sequence: 0, segment: 1, offset: 0 },
    isFinal: true,
    foreignAborts: [],
  });
  writeFileSync(control(`closed/${ended}`), "");

  stop.isArmed = true;
  const compacting = slow.history.compact();
  await stop.untilReached();
  await rival.history.compact();
  assert.equal(existsSync(control(`journal/${ended}`)), false);
  stop.release();
  await compacting;
  assert.deepEqual([...slow.logged, ...rival.logged], []);
});
