import assert from "node:assert/strict";
import { test } from "node:test";
import { subtreeTarget } from "../../../services/locks/leases/target.js";
import { leaseTrees } from "../../../services/locks/leases/tree-lease.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { freeze, lead, outcomeOf } from "../../locks/client-locks/deposed.js";
import { type Tamper, toWrite, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import { capture, historyOf, plant } from "./fixture.js";

test("a capture waits for a call that has leased a changed path, however slow, but not for a job", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const paths = ["call/file", "job/file"];
  for (const path of paths) await core.write(path, "own");
  const request = { waitMs: 60_000, priority: 0, traceId: "", signal: t.signal };
  using call = await leaseTrees(core.leases, ["call" as FilePath], request);
  using _job = await leaseTrees(core.leases, ["job" as FilePath], { ...request, isJob: true });
  plant(world.root, Object.fromEntries(paths.map((path) => [path, "outside"])));
  let isOver = false;
  const capturing = capture(core).finally(() => (isOver = true));
  await until(() => isOver || [...core.leases.waiting()].some(({ waitedMs }) => waitedMs > 3_500));
  call[Symbol.dispose]();
  const lines = await capturing;
  assert.deepEqual(
    lines.filter((line) => line.startsWith("locked")),
    ["locked job/file"],
  );
});

test("a client's lock keeps no file out of a capture, and a transaction under it is never stored in part", async (t) => {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const [holder, core] = [await world.core({ tamper }), await world.core()];
  for (const path of ["t/a", "t/b", "t/edited"]) await holder.write(path, "old");
  await capture(core);
  const { entry } = await lead(holder, subtreeTarget("t" as FilePath));
  plant(world.root, { "t/edited": "outside" });
  // The transaction has committed, and has published only its first file.
  let renames = 0;
  using frozen = freeze(tamper, (call) => /^rename \S+\/committed\//.test(call) && ++renames === 2);
  const intents = [toWrite("t/a", "new"), toWrite("t/b", "new")];
  const changing = outcomeOf(holder, { intents, underLock: entry.id });
  await frozen.at;
  let isOver = false;
  const capturing = capture(core).finally(() => (isOver = true));
  await until(() => isOver || core.leases.counts.waiting > 0);
  frozen[Symbol.dispose]();
  assert.deepEqual([await changing, await capturing], ["OK", ["changed t/edited"]]);
  for (const path of ["t/a", "t/b"]) assert.deepEqual(await historyOf(core, path), ["WRITE old", "WRITE new"]);
  assert.deepEqual(await historyOf(core, "t/edited"), ["WRITE old", "EXTERNAL outside"]);
});
