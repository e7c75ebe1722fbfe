import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { jumpsAfter } from "../../../services/history/time/jumps.js";
import { ownedId } from "../../../services/model/owned-id.js";
import { type Core, type CoreOptions, ioError, World } from "../../support/core.js";
import { keptOf, policy, textOf, upTo } from "../kept.js";

const HOUR_MS = 3_600_000;
const MONTH_MS = 30 * 24 * HOUR_MS;

/** Four revisions that are kept for a day, on a host whose clock the test sets for processes and files alike. */
async function start(t: TestContext) {
  const world = await World.start(t);
  const clock = { aheadMs: 0 };
  const { now } = Date;
  Date.now = () => now() + clock.aheadMs;
  t.after(() => {
    Date.now = now;
  });
  const tamper: CoreOptions["tamper"] = {
    stat: async (real, name) => {
      const stats = await real.stat(name);
      // A touch sets the modification time by `Date.now`.
      return stats && /\/(incarnations|members)\//.test(name.at) ? { ...stats, ctimeNs: stats.mtimeNs } : stats;
    },
  };
  const open = (options: CoreOptions = {}) => world.core({ tamper, notesTime: true, ...options });
  const core = await open();
  await core.history.setPolicies(() => [policy({ withinMs: 24 * HOUR_MS })]);
  for (const revision of upTo(4)) await core.write("a", textOf("a", revision));
  await core.announced();
  await core.history.compact();
  return { world, clock, open, core };
}

const removedBy = async ({ history }: Core, options = {}): Promise<number> =>
  (await history.applyRetention({ path: "", dryRun: false, ...options })).revisionsRemoved;

const monthsHeld = ({ time }: Core): number => Math.round((100 * time.heldMs) / MONTH_MS) / 100;

test("I19: a jump of the clock expires nothing, also after a restart, and is forgotten when it is undone", async (t) => {
  const { clock, open, core } = await start(t);
  clock.aheadMs = 12 * MONTH_MS;
  assert(Date.now() - core.time.nowMs > 11 * MONTH_MS, "before any look");
  const cores = [await open(), core, await open({ bootId: "next" })];
  for (const each of cores) assert.deepEqual([await removedBy(each), monthsHeld(each)], [0, 12]);
  clock.aheadMs = 0;
  cores.push(await open({ bootId: "third" }));
  for (const each of cores) assert.deepEqual([await removedBy(each), each.time.heldMs], [0, 0]);
});

test("I19: a month without a replica holds expiry back until an administrator agrees, for all replicas", async (t) => {
  const { clock, open } = await start(t);
  clock.aheadMs = HOUR_MS / 2;
  assert.equal((await open({ bootId: "after a restart" })).time.heldMs, 0);
  clock.aheadMs = MONTH_MS;
  const one = await open({ bootId: "later" });
  const other = await open({ bootId: "later" });
  assert.equal(await removedBy(one, { dryRun: true, trustsClock: true }), 2);
  assert.deepEqual([await removedBy(one), monthsHeld(one), monthsHeld(other)], [0, 1, 1]);
  assert.equal(await removedBy(one, { trustsClock: true }), 2);
  assert.deepEqual(await keptOf(one, "a"), [3, 4]);
  await other.time.check();
  assert.deepEqual([other.time.heldMs, (await open({ bootId: "later" })).time.heldMs], [0, 0]);
  clock.aheadMs = 3 * MONTH_MS;
  await other.time.check();
  assert.equal(monthsHeld(other), 2, "the agreement covers no later jump");
});

test("I19: without a note, the last heartbeat shows the jump", async (t) => {
  const { world, clock, open } = await start(t);
  await rm(join(world.root, ".safefile/clock"), { recursive: true });
  clock.aheadMs = MONTH_MS;
  const next = await open();
  assert.deepEqual([await removedBy(next), monthsHeld(next)], [0, 1]);
});

test("I19: a start that cannot read the note is refused, and the next one knows the jump", async (t) => {
  const { clock, open, core } = await start(t);
  clock.aheadMs = MONTH_MS;
  await core.time.check();
  const tamper: CoreOptions["tamper"] = {
    openRead: (real, name) => (name.at.endsWith("/trusted") ? Promise.reject(ioError("EIO")) : real.openRead(name)),
  };
  await assert.rejects(open({ tamper }), /clock\/trusted cannot be read \(EIO\)/);
  const next = await open();
  assert.deepEqual([await removedBy(next), monthsHeld(next)], [0, 1]);
});

test("I19: a jump is believed once as much time has really passed", () => {
  const one = jumpsAfter([], 5, 105, 10);
  assert.deepEqual(one, [{ sizeMs: 100, leftMs: 100 }]);
  assert.deepEqual(jumpsAfter([], 5, 15, 10), []);
  assert.deepEqual(jumpsAfter(one, 99, 99, 10), [{ sizeMs: 100, leftMs: 1 }]);
  assert.deepEqual(jumpsAfter(one, 100, 100, 10), []);
  const two = jumpsAfter(one, 10, 60, 10);
  assert.deepEqual(jumpsAfter(two, 50, 50, 10), [{ sizeMs: 100, leftMs: 40 }]);
  assert.deepEqual(jumpsAfter(two, 0, -80, 10), [{ sizeMs: 70, leftMs: 70 }]);
  assert.deepEqual(jumpsAfter(two, 0, -1000, 10), []);
});

test("I19: Redis expires no request id before the trusted time", async (t) => {
  const world = await World.start(t);
  // With this term, the clock of Redis is an hour beyond the end of each request id.
  const core = await world.core({ config: { requestIdKeepMs: -HOUR_MS } });
  const isKnown = async (requestId: string): Promise<boolean> => {
    await core.write(requestId, "text", requestId);
    await core.announced();
    return (await core.index.lookUp(ownedId("", requestId), [])).earlier !== undefined;
  };
  assert.equal(await isKnown("unheld"), false);
  await core.index.membership.trust(Date.now() - MONTH_MS);
  assert.equal(await isKnown("held"), true);
});
