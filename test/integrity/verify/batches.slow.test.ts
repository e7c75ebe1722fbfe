import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { capture, plant } from "../../capture/engine/fixture.js";
import { World } from "../../support/core.js";
import { findingsOf } from "./store.js";

test("a verification looks up a head by itself only to confirm a difference", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  plant(world.root, Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`tree/${at}`, `${at}`])));
  await capture(core, "tree");
  await core.write("tree/written", "by the service");
  await core.history.compact();
  plant(world.root, { "tree/written": "from outside" });
  const { mock } = t.mock.method(core.revisions, "head");
  for (const tree of ["", "tree"] as FilePath[]) {
    mock.resetCalls();
    const found = (await findingsOf(core, { tree })).map(({ problem, path }) => `${problem} ${path}`);
    assert.deepEqual(found, ["LIVE_DIFFERS tree/written"]);
    assert(mock.callCount() <= 2, `${mock.callCount()} single lookups`);
  }
});
