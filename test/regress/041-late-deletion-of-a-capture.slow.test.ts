import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { ColdCommit } from "../../services/capture/engine/cold-commit.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { settle } from "../capture/engine/fixture.js";
import { World } from "../support/core.js";

test("a slow capture does not delete a directory that a later capture has found again", async (t) => {
  const world = await World.start(t);
  const { root } = world;
  const core = await world.core();
  const capture = () => settle(root).then(() => core.captures.capture({ tree: "top" as FilePath }));
  fs.mkdirSync(`${root}/top/empty`, { recursive: true });
  await capture();
  fs.renameSync(`${root}/top/empty`, `${root}/away`);
  const { commit } = ColdCommit.prototype;
  async function overtaken(this: ColdCommit, ...given: Parameters<typeof commit>) {
    fs.renameSync(`${root}/away`, `${root}/top/empty`);
    await capture();
    return await commit.apply(this, given);
  }
  t.mock.method(ColdCommit.prototype, "commit", overtaken, { times: 1 });
  await capture();
  assert.equal((await core.revisions.head("top/empty" as FilePath))?.change.kind, "MAKE_DIRECTORY");
});
