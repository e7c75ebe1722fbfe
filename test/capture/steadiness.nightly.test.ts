/** The passes of a snapshot's capture, with a program that acts between the walk and the reads of each. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { FilePath } from "../../services/model/paths/path.js";
import { toAppend } from "../support/core.js";
import { alarmFixture } from "./alarms/fixture.js";
import { bytesOf, settle } from "./engine/fixture.js";

test("a snapshot's capture repeats only while other programs change the tree", async (t) => {
  const { root, core, captureGuard, shell, capture } = await alarmFixture(t, 1_000);
  const { estimate } = core.captures;

  async function passes(tree: string, before: string, meanwhile: (pass: number) => unknown, passMs = 0) {
    await capture(tree, "mkdir a z; echo 0 | tee a/data z/index z/log > z/db");
    shell(tree, before);
    await settle(root);
    let count = 0;
    const now = performance.now.bind(performance);
    const clock = t.mock.method(performance, "now", () => now() + count * passMs);
    const walk = t.mock.method(core.captures, "estimate", async (...args: Parameters<typeof estimate>) => {
      const found = await estimate.apply(core.captures, args);
      const script = await meanwhile(++count);
      if (typeof script === "string") shell(tree, script);
      await settle(root);
      return found;
    });
    const scope = { tree: tree as FilePath, exclude: ["*.tmp"] };
    using steadiness = captureGuard.steadinessOf(scope);
    await captureGuard.capture({ ...scope, steadiness });
    walk.mock.restore();
    clock.mock.restore();
    return [count, await steadiness.directories()];
  }

  await t.test("one pass is enough if nothing has changed since it began", async () => {
    assert.deepEqual(await passes("idle", ":", () => "touch a/x.tmp"), [1, undefined]);
    assert.deepEqual(await passes("earlier", "echo 1 > a/data; rm z/index; echo > a/new", () => 0), [1, undefined]);
  });

  await t.test("a file that has changed behind the walk is stored with the one that depends on it", async () => {
    const once = (pass: number) => pass === 1 && "echo 2 > a/data; echo 2 > z/index";
    assert.deepEqual(await passes("once", "echo 1 > z/index", once), [2, undefined]);
    assert.equal(String(await bytesOf(core, "once/a/data")), "2\n");
  });

  await t.test("so is a new file that has moved behind the walk", async () => {
    const once = (pass: number) => pass === 1 && "mv z/new a/new";
    assert.deepEqual(await passes("moved", "echo 1 > z/new; echo 1 > z/index", once), [2, undefined]);
    assert.equal(String(await bytesOf(core, "moved/a/new")), "1\n");
  });

  await t.test("a tree that never rests is named after a few passes, and a slow one after the first", async () => {
    const always = (pass: number) => `echo x${pass} > z/index`;
    // Each walk finds a new file, which changes again before it is read.
    const next = (pass: number) => `echo 1 > z/${pass}; echo > z/${pass + 1}`;
    assert.deepEqual(await passes("busy", "echo > z/1", next), [4, ["busy/z"]]);
    assert.deepEqual(await passes("slow", "echo 1 > z/index", always, 60_000), [1, ["slow/z"]]);
  });

  await t.test("a log does not count, but a file that grows and changes does", async () => {
    assert.deepEqual(await passes("log", "echo 1 >> z/log", () => "echo 2 >> z/log", 60_000), [1, undefined]);
    assert.deepEqual(await passes("db", "echo 1 >> z/db", () => "seq 9 > z/db", 60_000), [1, ["db/z"]]);
  });

  await t.test("changes through the service do not count", async () => {
    const write = async () => {
      for (const path of ["own/z/index", "own/z/more/new"]) await core.write(path, "own");
      await core.changeAll([{ ...toAppend("own/z/more/new", "line"), inPlace: true }]);
      await core.remove("own/a/data");
    };
    assert.deepEqual(await passes("own", "echo 1 > z/index; echo > z/new; echo > a/new", write, 60_000), [
      1,
      undefined,
    ]);
  });

  await t.test("they hide no new file that another program moves away from beside them", async () => {
    const before = "echo 1 > z/new; echo 1 > z/index";
    const write = async () => {
      await core.write("beside/z/own", "own");
      // Within a few ticks, both changes would count as one.
      await sleep(100);
      return "mv z/new a/new";
    };
    assert.deepEqual(await passes("beside", before, write, 60_000), [1, ["beside/z"]]);
    const append = async () => {
      shell("logged", "mv z/new a/new");
      await core.changeAll([{ ...toAppend("logged/z/log", "line"), inPlace: true }]);
    };
    assert.deepEqual(await passes("logged", before, append, 60_000), [1, ["logged/z"]]);
  });

  await t.test("what another capture stores before the snapshot is made counts", async () => {
    await capture("rival", "mkdir a; echo 0 > a/data");
    const scope = { tree: "rival" as FilePath };
    using steadiness = captureGuard.steadinessOf(scope);
    await captureGuard.capture({ ...scope, steadiness });
    await capture("rival/a", "echo 1 > data");
    assert.deepEqual(await steadiness.directories(), ["rival/a"]);
  });
});
