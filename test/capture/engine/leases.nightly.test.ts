import assert from "node:assert/strict";
import { test } from "node:test";
import { leaseTrees } from "../../../services/locks/leases/tree-lease.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import { capture, plant } from "./fixture.js";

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
