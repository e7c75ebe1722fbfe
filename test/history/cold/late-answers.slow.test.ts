/** Calls whose answer comes late or twice, beside the upgrade and retirement. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { Site } from "../each-step.js";
import { keptOf } from "../kept.js";
import { write } from "../scenario.js";

for (const format of [1, 2])
  test(`the upgrade from format ${format} succeeds, whichever reply to a rename or link is lost`, async () => {
    using _alive = setInterval(() => undefined, 1000);
    for (let lost = 1; ; lost++) {
      using site = new Site(format);
      let calls = Number.NEGATIVE_INFINITY;
      const losesReply = (call: string) => (call === "rename" || call === "link") && ++calls === lost;
      const engine = await site.start({ losesReply }, "network");
      await write(engine, 1);
      calls = 0;
      await assert.doesNotReject(engine.history.upgrade(), `reply ${lost} was lost`);
      assert(engine.batons.cold.isOn);
      if (calls < lost) return assert(lost > 8, `only ${calls} calls were made`);
      await write(engine, 2);
      assert.deepEqual(await keptOf(engine, "a"), [1, 2]);
    }
  });

test("I3: a replica is declared dead before it has flushed a token, and the baton is retired meanwhile", async () => {
  using _alive = setInterval(() => undefined, 1000);
  using site = new Site(3);
  const reached = Promise.withResolvers<void>();
  const woken = Promise.withResolvers<void>();
  let isRaising = false;
  const late = await site.start({
    turn: async (call, at) => {
      if (!isRaising || call !== "open" || !at.startsWith("batons/")) return;
      reached.resolve();
      await woken.promise;
    },
  });
  await write(late, 1);
  isRaising = true;
  const raising = late.fence.raise(["locked" as FilePath]);
  await reached.promise;
  const next = await site.survivor();
  await next.history.compact();
  assert(next.history.retirement.retired >= 2);
  woken.resolve();
  const [token = 0] = (await raising).tokens;
  site.cut(1);
  const [later = 0] = (await (await site.survivor()).fence.raise(["locked" as FilePath])).tokens;
  assert(token > 0 && later > token, `${later} after ${token}`);
});
