import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { isFinished } from "../../../services/storage/protocol/batons.js";
import { batonAt } from "../../support/batons.js";
import { ioError, World } from "../../support/core.js";
import { startRedis } from "../../support/redis.js";

test("I4: a live file read beside a stale guess of its baton does not become the base of a change", async (t) => {
  const world = await World.start(t);
  // The rival has a lock server of its own, which does not know the other replica's leases.
  const { url } = await startRedis({ cleanup: world.cleanup });
  const rival = await world.core({ lockUrl: url });
  let between: (() => Promise<unknown>) | undefined;
  const core = await world.core({
    tamper: {
      rename: async (real, source, target) => {
        const first = target.at.includes("/batons/") ? between : undefined;
        between = undefined;
        await first?.();
        return await real.rename(source, target);
      },
    },
  });
  await core.write("f", "one");
  // The rival writes just before the replica renames the baton from the state that it remembers.
  between = () => rival.write("f", "two, which is longer");
  // A file that was read too early would look like the write of another program, and so fail the precondition.
  const { record } = await core.write("f", "three", "", { ifRevision: 2 });
  assert.deepEqual(
    record?.changes.map(({ revision, backupRevision, external }) => [revision, backupRevision, external]),
    [[3, 2, undefined]],
  );
  const { revisions } = await core.revisions.page("f" as FilePath, 0, 10);
  assert.deepEqual(
    revisions.map(({ revision, kind }) => [revision, kind]),
    [
      [3, "WRITE"],
      [2, "WRITE"],
      [1, "WRITE"],
    ],
  );
});

test("I5: a committed change succeeds even if the first attempt to pass its baton on fails", async (t) => {
  const world = await World.start(t);
  let isFailing = false;
  let failures = 0;
  const core = await world.core({
    tamper: {
      rename: async (real, source, target) => {
        // Renaming a baton to a finished state passes it on.
        const baton = batonAt(target.at);
        if (isFailing && baton && isFinished(baton)) {
          isFailing = false;
          failures += 1;
          throw ioError("EIO");
        }
        return await real.rename(source, target);
      },
    },
  });
  await core.write("f", "one");
  isFailing = true;
  const { record } = await core.write("f", "two");
  assert.equal(failures, 1);
  assert.equal(record?.changes[0]?.revision, 2);
  const baton = await core.batons.probe("f" as FilePath);
  assert.equal(baton && isFinished(baton) && baton.last, record?.operation);
  const { record: next } = await core.write("f", "three");
  assert.deepEqual([next?.changes[0]?.revision, next?.changes[0]?.external], [3, undefined]);
});
