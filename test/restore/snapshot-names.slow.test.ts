import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Snapshot } from "../../services/model/snapshot.js";
import { PastTree } from "../../services/past/past-tree.js";
import { Selection } from "../../services/restore/plan/selection.js";
import { capture, plant, settle } from "../capture/engine/fixture.js";
import { snap } from "../history/snapshots/fixture.js";
import { type Core, World } from "../support/core.js";

/** The live entries that a restore of `d` with --delete-extra would delete. */
async function extraOf(core: Core, snapshot: Snapshot): Promise<string[]> {
  const past = new PastTree(core, { timeMs: snapshot.timeMs, askedMs: Date.now(), snapshot }, true);
  const request = { path: "d" as FilePath, tree: true, include: [], exclude: [], deleteExtra: true };
  const extra: string[] = [];
  for await (const batch of new Selection(past, request as never).run())
    for (const { target, source, left, problem } of batch) if (!source && !left && !problem) extra.push(target);
  return extra.sort();
}

test("a snapshot of version 0.3.0 takes no name for absent that this version passed over", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  plant(world.root, { "d/a": "1" });
  await settle(world.root);
  await capture(core, "d");
  const exact = await snap(core, "exact");
  const { hasAllNames: _, ...old } = exact;
  plant(world.root, { "d/later": "4", "d/o\u0301": "5" });
  await core.announced();
  assert.deepEqual(await extraOf(core, old), ["d/later"]);
  assert.deepEqual(await extraOf(core, exact), ["d/later", "d/o�CC81�"]);
});
