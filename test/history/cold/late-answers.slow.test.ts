/** Calls whose answer comes late or twice, beside retirement. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { Site } from "../each-step.js";
import { write } from "../scenario.js";

test("I3: a replica is declared dead before it has flushed a token, and the baton is retired meanwhile", async () => {
  using _alive = setInterval(() => undefined, 1000);
  using site = new Site();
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
