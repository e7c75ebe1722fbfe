/** Obstacles that no look foresees, and that show only after the commit point. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import type { SafeOperationError } from "../../../services/errors/index.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { findingsOf, revisionOf } from "../../integrity/verify/store.js";
import { beforeCut } from "../../storage/recovery/after-cut.js";
import { type Core, ioError, refusal, type Tamper, toRemove, toWrite, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";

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
    await until(() => !existsSync(`${world.root}/source`));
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
