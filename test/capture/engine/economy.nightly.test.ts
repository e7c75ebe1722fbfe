/** What a capture does to save time. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { type Tamper, World } from "../../support/core.js";
import { capture, historyOf, plant, settle, statusOf } from "./fixture.js";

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

test("on a network volume, a capture asks for no directory once for each of its files", async (t) => {
  const world = await World.start(t);
  const files = Array.from({ length: 60 }, (_, at) => [`a/b/c/${at}`, `${at}`]);
  plant(world.root, Object.fromEntries(files));
  let calls = 0;
  let underWay = 0;
  let underWayMax = 0;
  const counted = <T>(call: Promise<T>): Promise<T> => {
    calls += 1;
    return call;
  };
  const tamper: Tamper = {
    locate: (real, path) => counted(real.locate(path)),
    refresh: (real, path) => counted(real.refresh(path)),
    extended: (real, name) => counted(real.extended(name)),
    find(real, path) {
      underWayMax = Math.max(underWayMax, ++underWay);
      return real.find(path).finally(() => (underWay -= 1));
    },
  };
  const core = await world.core({ tamper, config: { volumeKind: "network", baseSettleMs: 0 } });
  assert.equal((await capture(core)).length, files.length + 3);
  assert(calls < files.length / 4, `${calls} calls`);
  assert.equal(underWayMax, 16);
});

test("a short capture does not wait long for a pack that a living replica has left", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const other = await world.core();
  await core.batons.cold.waiting();
  await other.write("own", "1");
  plant(world.root, { fresh: "1" });
  await settle(world.root);
  const { generation } = (await core.history.manifests.current()).manifest;
  plant(world.root, { [`.safefile/history/packs/${generation}.${other.incarnation.nextOperation()}.heads`]: "" });
  // The longest wait is twice as long.
  assert.deepEqual(await capture(core, "", { signal: AbortSignal.timeout(30_000) }), ["new fresh"]);
});
