import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { toRemove, toWrite, World } from "../../support/core.js";

const SLOW_MS = 50;

test("I2: a moved file appears at its new path before it leaves the old one", async (t) => {
  const world = await World.start(t);
  const notes: string[] = [];
  const core = await world.core({
    tamper: {
      rename: async (real, source, target) => {
        const isNew = /\/committed\/.*\/w\d+$/.test(source.at);
        // Slow enough that a removal which does not wait for the new path would come first.
        if (isNew) await sleep(SLOW_MS);
        await real.rename(source, target);
        if (isNew) notes.push(`${target.at.slice(-3)} is there`);
        if (/\/committed\/.*\/d\d+\//.test(target.at)) notes.push(`${source.at.slice(-3)} is gone`);
      },
    },
  });
  for (const name of ["old", "one"]) await core.write(name, "one");
  await core.changeAll([toRemove("old"), toRemove("one"), toWrite("new", "one"), toWrite("two", "one")]);
  assert.deepEqual(notes.slice(0, 2).sort(), ["new is there", "two is there"]);
  assert.deepEqual(notes.slice(2).sort(), ["old is gone", "one is gone"]);
});
