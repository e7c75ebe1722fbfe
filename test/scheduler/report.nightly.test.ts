import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../services/model/async/waiting.js";
import { beside } from "../history/forget/fixture.js";
import { safefile } from "../support/cli.js";
import { World } from "../support/core.js";
import { startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";

test("beside a replica that hangs, the report names what a snapshot waits for, and a prune says what it lacks", async (t) => {
  const world = await World.start(t);
  const { cleanup, root, redis } = world;
  // Its process runs, so it never counts as dead. It notes no barrier by itself.
  const other = await world.core();
  await other.write("other", "text");
  const config = { heartbeatMs: 200, incarnationDeadMs: 1_000 };
  const replica = await startReplica({ cleanup, volume: root, redis: [redis.url], config });
  const { client } = connect(cleanup, replica);
  const run = (...args: string[]) => safefile(args, { address: replica.address });
  await client.write("tree/file", "text");

  const snapshot = client.snapshots.create("tree", "late", { skipCapture: true });
  const report = await until({ pauseMs: 50 }, async () => {
    const { stdout } = await run("report");
    return stdout.includes(`(${other.incarnation.id})`) && stdout;
  });
  assert.match(report, /snapshot +[\d.]+ s +has waited [\d.]+ s for its instant/);
  assert.match(report, /instant +[\d.]+ s +has waited [\d.]+ s for a replica to confirm/);

  const prune = await run("prune");
  assert.equal(prune.code, 7);
  assert.match(prune.stderr, new RegExp(`${other.incarnation.id} has not handed over its latest changes`));

  await beside([other], snapshot);
  assert.equal((await beside([other], run("prune"))).code, 0);
});
