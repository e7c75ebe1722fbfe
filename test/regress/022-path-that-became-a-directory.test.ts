import assert from "node:assert/strict";
import { mkdir, readdir, rm, symlink } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { World } from "../support/core.js";

for (const [what, swap] of [
  ["a directory", (at: string) => mkdir(at)],
  ["a symlink", (at: string) => symlink("/etc", at)],
] as const)
  test(`I5: a repeated request gives its first outcome even if its path has become ${what}`, async (t) => {
    const world = await World.start(t);
    const core = await world.core();
    const first = await core.write("d/f", "one", "first");
    const file = path.join(world.root, "d/f");
    await rm(file);
    await swap(file);
    const again = await core.write("d/f", "one", "first");
    assert.deepEqual([again.operation, again.replayed], [first.operation, true]);
    await assert.rejects(core.write("d/f", "two", "second"), { reason: "PATH_INVALID", outcome: "NOT_COMMITTED" });
    assert.deepEqual(await readdir(path.join(world.root, "d")), ["f"]);
    await rm(file, { recursive: true });
    assert.equal(
      (await core.write("d/f", "three")).record?.changes[0]?.revision,
      3,
      "the outside delete counts as revision 2",
    );
  });
