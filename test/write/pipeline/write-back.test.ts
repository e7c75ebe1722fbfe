import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { DurabilityError, type Handle } from "../../../services/volume/volume.js";
import { type CoreOptions, ioError, refusal, toRemove, toWrite, World } from "../../support/core.js";

/** Makes a core note its write-backs and the renames of staged files in order. `fails` makes a write-back fail. */
function noting(notes: string[], fails: () => boolean = () => false): CoreOptions {
  const leafOf = (at: string): string => at.slice(at.lastIndexOf("/") + 1);
  const noted = (handle: Handle, name: string): Handle => {
    const { writeBack } = handle;
    handle.writeBack = async () => {
      if (fails()) throw new DurabilityError(ioError("EIO"));
      await writeBack.call(handle);
      notes.push(`${leafOf(name)} is written back`);
    };
    return handle;
  };
  const isStaged = (at: string): boolean => /\/staging\/\w+\/\w+\.\d+$/.test(at);
  return {
    tamper: {
      create: async (real, name) => noted(await real.create(name), name.at),
      rename: async (real, source, target) => {
        if (isStaged(source.at)) notes.push(`${leafOf(source.at)} is published`);
        await real.rename(source, target);
      },
      link: async (real, source, target) => {
        if (isStaged(source.at)) notes.push(`${leafOf(source.at)} is published`);
        await real.link(source, target);
      },
    },
  };
}

test("I2: a file gets its live name only after its bytes are written back, however it is published", async (t) => {
  const world = await World.start(t);
  const notes: string[] = [];
  const core = await world.core(noting(notes));
  const changes = {
    "a new file": () => core.write("a", "one"),
    "an overwrite": () => core.write("a", "two"),
    "a create that replaces nothing": () => core.write("b", "one", "", { ifRevision: 0 }),
  };
  for (const [what, change] of Object.entries(changes)) {
    const { operation } = await change();
    assert.deepEqual(notes.splice(0), [`${operation} is written back`, `${operation} is published`], what);
  }
  const { operation } = await core.changeAll([toWrite("a", "three"), toRemove("b"), toWrite("c", "one")]);
  assert.deepEqual(notes.splice(0), ["w0 is written back", "w2 is written back", `${operation} is published`]);
});

test("I6: a file whose write-back failed is not published, and the caller gets an error", async (t) => {
  const world = await World.start(t);
  let isFailing = false;
  const core = await world.core(noting([], () => isFailing));
  for (const name of ["a", "b"]) await core.write(name, "one");
  isFailing = true;
  const one = await refusal(core.write("a", "two"));
  const several = await refusal(core.changeAll([toWrite("a", "two"), toWrite("b", "two")]));
  for (const { reason, outcome } of [one, several])
    assert.deepEqual([reason, outcome], ["VOLUME_UNAVAILABLE", "NOT_COMMITTED"]);
  for (const name of ["a", "b"]) assert.equal(await readFile(path.join(world.root, name), "utf8"), "one");
});
