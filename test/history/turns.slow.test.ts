/** Calls that meet at the history of one replica. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Core, World } from "../support/core.js";
import { until } from "../support/eventually.js";
import { submit, writing } from "../trees/scenario.js";
import { beside, FAST, purge } from "./forget/fixture.js";
import { snap, textIn } from "./snapshots/fixture.js";

const CALLS: Record<string, (core: Core) => Promise<unknown>> = {
  "a large transaction": (core) => submit(core, { intents: [], large: writing({ hot: "synced" }) }, ""),
  "a purge": (core) => purge(core, "hot", { revision: 1 }),
};

for (const [what, call] of Object.entries(CALLS))
  test(`${what} that waits for a barrier lets a snapshot end its instant`, async (t) => {
    const world = await World.start(t);
    const core = await world.core({ ...FAST, deadMs: 5_000 });
    const other = await world.core(FAST);
    const { manifests } = core.history;
    await core.write("data", "before");
    // The snapshot has marked its consistent cut, and waits for `other` to note that.
    const making = snap(core, "s");
    await until(() => manifests.known.manifest.instant !== undefined);
    await other.history.barrier.note();
    await until(async () => (await core.checkpoints.read(core.incarnation.id))?.instant !== undefined);
    for (const text of ["1", "2"]) await core.write("hot", text);
    const { barrier } = manifests.known.manifest;
    const calling = call(core);
    await until(() => manifests.known.manifest.barrier !== barrier);
    const [snapshot] = await beside([other], Promise.all([making, calling]));
    assert.equal(await textIn(core, snapshot, "data"), "before");
  });

test("the timer of a younger replica leaves its purge and its prune alone", async (t) => {
  const world = await World.start(t);
  const oldest = await world.core(FAST);
  const younger = await world.core(FAST);
  await younger.write("secret", "password");
  await younger.remove("secret");
  const { barrier } = younger.history;
  const note = barrier.note.bind(barrier);
  t.mock.method(barrier, "note", () => younger.history.runPeriodic().then(note));
  assert.deepEqual((await beside([oldest], purge(younger, "secret"))).remaining, []);
  await younger.write("other", "1");
  await beside([oldest], younger.history.applyRetention({ path: "", dryRun: false }));
});
