import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { refusal, toWrite, World } from "../../support/core.js";

test("a transaction is refused for an immutable file among new ones", {
  skip: process.geteuid?.() !== 0 && "needs root",
}, async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  await core.write("d/b", "frozen");
  const file = path.join(world.root, "d/b");
  if (spawnSync("chattr", ["+i", file]).status !== 0) return t.skip("this file system has no immutable files");
  try {
    const { outcome } = await refusal(core.changeAll(["a", "b", "c"].map((name) => toWrite(`d/${name}`, name))));
    assert.deepEqual([outcome, readdirSync(path.dirname(file))], ["NOT_COMMITTED", ["b"]]);
  } finally {
    spawnSync("chattr", ["-i", file]);
  }
});
