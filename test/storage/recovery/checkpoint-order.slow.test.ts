import assert from "node:assert/strict";
import { test } from "node:test";
import { World } from "../../support/core.js";

test("I1: a checkpoint gets its name only after a flush of the volume that began behind its last change", async (t) => {
  const events: string[] = [];
  const core = await (await World.start(t)).core({
    tamper: {
      syncAll: async (real) => {
        events.push("flush begins");
        await real.syncAll();
        events.push("flush ends");
      },
      rename: (real, source, target) => {
        if (target.at.includes("/checkpoints/")) events.push("checkpoint");
        return real.rename(source, target);
      },
    },
  });
  await core.write("f", "acknowledged");
  events.length = 0;
  await core.checkpointer.run();
  assert.deepEqual(events, ["flush begins", "flush ends", "checkpoint"], "I1: the checkpoint does not follow a flush");
});

test("I9: on a network volume a survivor flushes the journal of the dead before its checkpoint vouches for it", async (t) => {
  const world = await World.start(t);
  const config = { volumeKind: "network" } as const;
  const dead = await world.core({ config });
  await dead.write("f", "seen through the cache");
  const events: string[] = [];
  const survivor = await world.core({
    config,
    tamper: {
      openRead: async (real, name) => {
        const handle = await real.openRead(name);
        if (!name.at.includes(`/journal/${dead.incarnation.id}/`)) return handle;
        const sync = handle.sync.bind(handle);
        return Object.assign(handle, { sync: () => sync().then(() => void events.push("flush")) });
      },
      rename: (real, source, target) => {
        if (target.at.endsWith(`/checkpoints/${dead.incarnation.id}`)) events.push("checkpoint");
        return real.rename(source, target);
      },
    },
  });
  await survivor.survivor.end(dead.incarnation.id);
  assert.deepEqual(events, ["flush", "checkpoint"]);
});
