/** Obstacles that no look foresees, and that show only after the commit point. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { SafeOperationError } from "../../../services/errors/index.js";
import type { FilePath } from "../../../services/model/path.js";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { listOf } from "../../history/packs/shelf.js";
import { findingsOf, revisionOf } from "../../history/verify/store.js";
import { beforeCut } from "../../storage/recovery/after-cut.js";
import { Cleanup } from "../../support/cleanup.js";
import { safefile } from "../../support/cli.js";
import { type Core, ioError, refusal, type Tamper, toRemove, toWrite, World } from "../../support/core.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { connect } from "../../support/world.js";

const MOVE = [toRemove("source"), toWrite("target", "only copy")];

/** A volume that refuses renames onto the live name `target` while `obstacle.code` is set. */
function obstructed(code: string) {
  const obstacle: { code: string | undefined } = { code };
  const tamper: Tamper = {
    rename: (real, source, target) =>
      obstacle.code && target.at.endsWith("/target")
        ? Promise.reject(ioError(obstacle.code))
        : real.rename(source, target),
  };
  return { obstacle, tamper };
}

const missingIn = async (core: Core) =>
  (await findingsOf(core)).map(({ problem, path, revision }) => `${problem} ${path} ${revision}`).sort();

async function until(t: TestContext, isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await sleep(20, undefined, { signal: t.signal });
}

for (const code of ["EXDEV", "ENOSPC", "EPERM"])
  test(`I2/I5: a move that meets ${code} after its commit point says so, keeps its file, and ends by itself`, async (t) => {
    const world = await World.start(t);
    const { obstacle, tamper } = obstructed(code);
    const core = await world.core({ tamper });
    await core.write("source", "only copy");
    const first = await core.changeAll(MOVE, "move");
    const again = await core.changeAll(MOVE, "move");
    assert.deepEqual([again.operation, again.replayed], [first.operation, true]);
    for (const { unpublished } of [first, again]) {
      const { reason, outcome, metadata } = unpublished as SafeOperationError;
      assert.deepEqual(
        [reason, outcome, metadata.path, metadata.errno],
        ["NOT_PUBLISHED", "COMMITTED", "target", code],
      );
    }
    assert.equal(readFileSync(`${world.root}/source`, "utf8"), "only copy");
    assert.equal(String(await revisionOf(core, "target", 1)), "only copy");
    assert.deepEqual(await missingIn(core), ["MISSING source 2", "MISSING target 1"]);
    assert.equal((await refusal(core.write("target", "another request"))).outcome, "NOT_COMMITTED");

    obstacle.code = undefined;
    await until(t, () => !existsSync(`${world.root}/source`));
    assert.equal(readFileSync(`${world.root}/target`, "utf8"), "only copy");
    assert.equal((await core.changeAll(MOVE, "move")).unpublished, undefined);
    assert.deepEqual(await missingIn(core), []);
  });

test("I1: a move that a replay cannot publish keeps its revision and its file, and verification names it", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  await core.write("source", "only copy");
  disk.sync();
  await core.changeAll(MOVE);
  const root = await disk.cut();
  const { obstacle, tamper } = obstructed("EXDEV");
  const next = await found(root, { tamper });
  assert.deepEqual((await next.replay.runIfNeeded())?.refused, ["target"]);
  assert.equal(readFileSync(`${root}/source`, "utf8"), "only copy");
  assert.equal((await next.revisions.page("target" as FilePath, 0, 10)).revisions.length, 1);
  assert.deepEqual(await missingIn(next), ["MISSING source 2", "MISSING target 1"]);
  obstacle.code = undefined;
  const { record } = await next.write("target", "later");
  assert.deepEqual([record?.changes[0]?.revision, record?.changes[0]?.external], [2, undefined]);
  assert.equal(String(await revisionOf(next, "target", 1)), "only copy");
});

test("a quota that only the file server knows fails the command, and is an incident until it is removed", {
  skip: whyNoDisk("xfs"),
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "xfs").live;
  mkdirSync(`${volume}/team`);
  const xfs = (command: string) => execFileSync("xfs_io", ["-c", command, `${volume}/team`]);
  const redis = await startRedis({ cleanup });
  // On a network volume the replica cannot read the projects of the server's file system.
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], config: { volumeKind: "network" } });
  const { client } = connect(cleanup, replica);
  await client.write("a", Buffer.from("only copy"));
  for (const command of ["chproj 42", "chattr +P"]) xfs(command);
  const moved = await safefile(["mv", "a", "team/a"], replica);
  assert.equal(moved.code, 1);
  assert.match(moved.stderr, /committed and in the history, but not visible at "team\/a".*EXDEV/);
  assert.equal(readFileSync(`${volume}/a`, "utf8"), "only copy");
  const open = async () => (await listOf(client.incidents({ unresolvedOnly: true }))).map(({ path }) => path);
  await until(t, async () => (await open()).includes("team/a"));
  assert.equal((await safefile(["verify"], replica)).code, 1);
  xfs("chattr -P");
  await until(t, async () => (await open()).length === 0);
  assert.equal(readFileSync(`${volume}/team/a`, "utf8"), "only copy");
});
