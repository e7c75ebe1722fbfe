import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { ANYTHING } from "../../services/trees/expansion.js";
import { TreeSurvey } from "../../services/trees/survey.js";
import { type Core, ioError, toRemove, toWrite, World } from "../support/core.js";
import { startRedis } from "../support/redis.js";
import { shown } from "../trees/fixture.js";
import { submit } from "../trees/scenario.js";

function change(core: Core, action: "move" | "delete") {
  const ends = { path: "from" as FilePath, target: "to" as FilePath, overwrite: false };
  const whole = { action, ...ends, precondition: ANYTHING, targetPrecondition: ANYTHING } as const;
  return submit(core, { intents: [], large: { intents: [], wholes: [whole] } }, "");
}

test("I17: a directory is moved with what another replica has committed in it, and not yet published", async (t) => {
  const world = await World.start(t);
  let isStuck = false;
  const slow = await world.core({
    tamper: {
      rename: (real, source, target) =>
        isStuck && /committed\/.*\//.test(`${source.at}\n${target.at}`)
          ? Promise.reject(ioError("EMFILE"))
          : real.rename(source, target),
    },
  });
  const core = await world.core();
  await slow.write("from/old/a", "old");
  isStuck = true;
  await slow.changeAll([toRemove("from/old/a"), toRemove("from/old", "REMOVE_DIRECTORY"), toWrite("from/new", "new")]);
  assert.deepEqual(await shown(world.root, "from"), { old: "/", "old/a": "old" });
  const polling = setInterval(() => slow.history.barrier.note().catch(() => undefined), 100);
  await change(core, "move").finally(() => clearInterval(polling));
  assert.deepEqual([await shown(world.root, "from"), await shown(world.root, "to")], [{}, { new: "new" }]);
});

test("a transaction that was given up for dead does not blame another program", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  await core.write("from/a", "old");
  const { prefetch } = TreeSurvey.prototype;
  t.mock.method(
    TreeSurvey.prototype,
    "prefetch",
    async function (this: TreeSurvey, ...given: Parameters<typeof prefetch>) {
      // With a lock server of its own, the survivor acts as after the end of the transaction's lease.
      const survivor = await world.core({ lockUrl });
      await survivor.claims.endAll(async () => true);
      await survivor.remove("from/a");
      await survivor.write("from/a/b", "new");
      return await prefetch.apply(this, given);
    },
    { times: 1 },
  );
  const { url: lockUrl } = await startRedis({ cleanup: world.cleanup });
  await assert.rejects(change(core, "delete"), { reason: "LOCK_FENCED" });
});
