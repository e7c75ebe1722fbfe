/** What a capture does to save time. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { World } from "../../support/core.js";
import { capture, historyOf, plant, settle, statusOf } from "./scene.js";

test("a capture takes what its estimate has found, and records no state that the service has replaced since", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  plant(world.root, { same: "1", changed: "1", gone: "1", raced: "1" });
  await settle(world.root);
  await capture(core);
  plant(world.root, { changed: "22", raced: "22", fresh: "1" });
  fs.rmSync(`${world.root}/gone`);
  const { found } = await core.captures.estimate({ tree: "" });
  await core.write("raced", "own");
  plant(world.root, { late: "1" });
  const { added, changed, deleted, unchanged } = await core.captures.capture({ tree: "", found });
  assert.deepEqual({ added, changed, deleted, unchanged }, { added: 1, changed: 1, deleted: 1, unchanged: 2 });
  assert.deepEqual(await historyOf(core, "raced"), ["EXTERNAL 1", "EXTERNAL 22", "WRITE own"]);
  assert.deepEqual(await statusOf(core), ["new late"], "there was no second walk");
});

test("background merges let a waiting capture go first, and go on in the next run", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const { history } = core;
  for (let at = 0; at < 8; at++) {
    plant(world.root, { [at]: randomBytes(at < 4 ? 10 : 300_000) });
    await settle(world.root);
    await capture(core);
  }
  const packs = async () => (await history.manifests.current()).manifest.packs.length;
  const gate = Promise.withResolvers<void>();
  const before = [history.maintain(undefined, () => gate.promise), history.tend()];
  while (Reflect.get(history, "turns").size < before.length) await turn();
  const waiting = history.maintain(undefined, packs);
  gate.resolve();
  await Promise.all(before);
  assert.equal(await waiting, 5);
  await history.tend();
  assert.equal(await packs(), 2);
});
