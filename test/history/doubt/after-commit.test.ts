/** An error after a manifest's commit point must not pass for a conflict, after which the work would count as not done. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { PendingNotifications } from "../../../services/index/redis/pending-notifications.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { plant } from "../../capture/engine/fixture.js";
import { ioError, World } from "../../support/core.js";

/** `failAfter` fails so many renames of the witness, once a condition holds. */
async function start(t: TestContext) {
  const world = await World.start(t);
  const fault = { holds: (): boolean => false, left: 0 };
  const core = await world.core({
    tamper: {
      rename: async (real, source, target) => {
        if (/witness\.\d+$/.test(target.at) && fault.holds() && fault.left-- > 0) throw ioError("EIO");
        await real.rename(source, target);
      },
    },
  });
  const manifest = () => core.archive.manifests.known.manifest;
  const failAfter = (holds: () => boolean, left: number) => Object.assign(fault, { holds, left });
  return { root: world.root, core, manifest, failAfter };
}

test("a purge reports what it has removed", async (t) => {
  const { core, manifest, failAfter } = await start(t);
  for (const text of ["one", "two", "three"]) await core.write("a", text);
  const { signal } = new AbortController();
  const purge = (revision: number) =>
    core.history.purge({ path: "a" as FilePath, revision, isRecursive: false, dryRun: false, signal });
  const fault = failAfter(() => manifest().erasures === 1, 1);
  assert.equal((await purge(1)).removed.revisions, 1);
  assert(fault.left <= 0, "no error has happened");
  failAfter(() => manifest().erasures === 2, Number.POSITIVE_INFINITY);
  await assert.rejects(purge(2), /The purge has removed some revisions/);
});

for (const failures of [1, Number.POSITIVE_INFINITY])
  test(`a capture reports what it has stored, and watches learn of it (${failures} errors)`, async (t) => {
    const { root, core, manifest, failAfter } = await start(t);
    plant(root, { a: "one" });
    const fault = failAfter(() => manifest().packs.length > 0, failures);
    const stored: string[] = [];
    const gaps = t.mock.method(PendingNotifications.prototype, "notifyGap");
    const captured = core.captures.capture({ tree: "", onItem: ({ path }) => void stored.push(path) });
    await (failures === 1 ? captured : assert.rejects(captured, /EIO/));
    assert.deepEqual(stored, ["a"]);
    assert(failures !== 1 || fault.left <= 0, "no error has happened");
    assert.equal(gaps.mock.callCount(), failures === 1 ? 0 : 1);
  });
