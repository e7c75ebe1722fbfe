import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { ulid } from "ulid";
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

test("beside version 0.3.0 no record gets a name that it would misread, and no snapshot takes one for absent", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true, features: [] });
  await core.write("written", "needs no feature");
  const members = `${world.root}/.safefile/incarnations`;
  const { features: _, ...identity } = JSON.parse(fs.readFileSync(`${members}/${fs.readdirSync(members)[0]}`, "utf8"));
  const older = `${members}/${ulid()}`;
  fs.writeFileSync(older, JSON.stringify(identity));
  for (const path of ["caf�E9�", ".Trash-1000/a"]) await assert.rejects(core.write(path, ""), /upgrade or stop/);
  plant(world.root, { "d/a": "1", "d/e\u0301": "2", "d/.snapshots/b": "3" });
  await settle(world.root);
  assert.deepEqual(await capture(core, "d"), ["name d/.snapshots", "name d/e�CC81�", "new d", "new d/a"]);
  fs.rmSync(older);
  // The volume lacks the feature still. Like a snapshot of that version, it does not list what it has passed over.
  const old = await snap(core, "old");
  assert.deepEqual(await capture(core, "d"), ["new d/.snapshots", "new d/.snapshots/b", "new d/e�CC81�"]);
  const exact = await snap(core, "exact");
  plant(world.root, { "d/later": "4", "d/o\u0301": "5" });
  await core.announced();
  assert.deepEqual(await extraOf(core, old), ["d/later"]);
  assert.deepEqual(await extraOf(core, exact), ["d/later", "d/o�CC81�"]);
});
