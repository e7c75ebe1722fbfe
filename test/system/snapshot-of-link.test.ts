import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import test from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

test("a snapshot of a link that no deploy has made says that it lacks the target", async (t) => {
  const { client, volume } = await startWorld(Cleanup.of(t));
  await client.write("release/a", "x");
  symlinkSync("release", `${volume}/current`);
  assert.match((await client.snapshots.create("current", "link")).warnings.join(), /only the link/);
  assert.deepEqual((await client.snapshots.create("release", "target")).warnings, []);
});
