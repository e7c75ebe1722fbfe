import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import test from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

test("a snapshot of a link that no deploy has made says that it lacks the target", async (t) => {
  const { client, volume } = await startWorld(Cleanup.of(t));
  await client.write("release/a", "x");
  symlinkSync("release", `${volume}/current`);
  const create = () => client.snapshots.create("current", "link", { requestId: "once" });
  assert.match((await create()).warnings.join(), /only the link/);
  await client.remove("current");
  assert.match((await create()).warnings.join(), /only the link/, "a repeat");
  assert.match((await client.runRestore("current", { asOf: { snapshot: "link" } })).warnings.join(), /only the link/);
  assert.deepEqual((await client.snapshots.create("release", "target")).warnings, []);
});
