import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { DurabilityError } from "../../services/volume/volume.js";
import { refusal, World } from "../support/core.js";
import { failNext, failNoMore } from "../support/fs-faults.js";

for (const call of ["fdatasync", "fsync"] as const) {
  test(`I10: a failed ${call} of a copied outside file ends the incarnation`, async (t) => {
    const world = await World.start(t);
    t.after(failNoMore);
    const core = await world.core();
    await writeFile(path.join(world.root, "f"), Buffer.alloc(100_000, 1));
    const fault = failNext(call, call === "fsync" ? /\.safefile\/objects/ : /\.safefile\/objects\/.*\/.*x1$/);
    assert.notEqual((await refusal(core.write("f", "mine"))).outcome, "COMMITTED");
    assert.equal(fault.left, 0, "nothing failed, so nothing was tested");
    assert(core.left[0] instanceof DurabilityError, "the replica goes on after a failed flush");
  });
}

test("I5: a change whose file fails to close after the commit point is reported as committed", async (t) => {
  const world = await World.start(t);
  t.after(failNoMore);
  const core = await world.core();
  const live = path.join(world.root, "a");
  const fault = failNext("close", new RegExp(`^${live}$`));
  const { record } = await core.write("a", "committed");
  // The answer does not wait for the close.
  for (const untilMs = performance.now() + 20_000; core.left.length === 0 && performance.now() < untilMs; )
    await sleep(5);
  assert.equal(fault.left, 0, "nothing failed, so nothing was tested");
  assert.equal(record?.changes[0]?.revision, 1);
  assert.equal(await readFile(live, "utf8"), "committed");
  assert(core.left[0] instanceof DurabilityError, "the replica goes on after a failed close");
});
