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
