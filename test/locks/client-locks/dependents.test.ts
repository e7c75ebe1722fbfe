import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdir, readFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { getLease } from "../../../services/locks/client-locks/lease-queries.js";
import { pathTarget, subtreeTarget } from "../../../services/locks/leases/target.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ioError, type Tamper, toWrite, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";
import { tempVolume } from "../../support/volume.js";
import { groupsOf, LOG, queued } from "../../write/pipeline/queued.js";
import { depose, ENDS, freeze, intercept, lead, outcomeOf, WAYS } from "./deposed.js";

const FILE = "d/file" as FilePath;
const isCommit = (call: string): boolean => /^rename \S+\/staging\/\S+ \S+\/file$/.test(call);

async function start(t: TestContext) {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const one = await world.core({ tamper });
  const other = await world.core();
  const text = () => readFile(`${world.root}/${FILE}`, "utf8");
  return { world, one, other, tamper, root: world.root, text };
}

/** A write of `one` that names a new lock, and has frozen right before its commit point. */
async function frozenWrite(
  { one, tamper }: Awaited<ReturnType<typeof start>>,
  lock = pathTarget("leader" as FilePath),
) {
  await one.write(FILE, "old");
  const old = await lead(one, lock);
  const frozen = freeze(tamper, isCommit);
  const writing = outcomeOf(one, { intents: [toWrite(FILE, "new")], fencingLocks: [old.entry.id] });
  await frozen.at;
  const thaw = (): Promise<string> => {
    frozen[Symbol.dispose]();
    return writing;
  };
  return { old, thaw, [Symbol.dispose]: frozen[Symbol.dispose] };
}

for (const [name, way] of Object.entries(WAYS))
  test(`I3: a ${name} that freezes at any call does not land in the next holder's term`, async (t) => {
    const replicas = await start(t);
    const ends = Object.keys(ENDS) as (keyof typeof ENDS)[];
    const outcomes = new Set<string>();
    for (let at = 0; ; at++) {
      let calls = 0;
      const outcome = await depose(replicas, `d${at}`, way, ends[at % ends.length]!, () => calls++ === at);
      if (!outcome) break;
      outcomes.add(outcome);
    }
    assert.deepEqual([...outcomes], ["LOCK_LOST", "OK"]);
    const markers = `${replicas.root}/.safefile/dependents`;
    await until("no marker is left", async () => (await readdir(markers)).length === 0);
  });

test("I3: a shared lock, and one on a tree above, stop the changes of the lock before, too", async (t) => {
  const replicas = await start(t);
  const held = pathTarget("locks/leader" as FilePath);
  for (const target of [{ ...held, mode: "shared" as const }, subtreeTarget("locks" as FilePath)]) {
    using write = await frozenWrite(replicas, held);
    await ENDS.expiry(replicas.other, write.old);
    const next = await lead(replicas.other, target);
    assert.equal(await write.thaw(), "LOCK_LOST");
    await ENDS.release(replicas.other, next);
  }
});

test("I3: the next grant completes one that has ended at any of its calls", async (t) => {
  const replicas = await start(t);
  const tamper: Tamper = {};
  const dying = await replicas.world.core({ tamper });
  for (let at = 0; ; at++) {
    using write = await frozenWrite(replicas);
    await ENDS.expiry(replicas.other, write.old);
    let calls = 0;
    intercept(tamper, () => (calls++ >= at ? Promise.reject(ioError("EIO")) : undefined));
    const granted = await lead(dying).catch(() => undefined);
    intercept(tamper, () => undefined);
    const next = granted ?? (await lead(replicas.other));
    assert.equal(await write.thaw(), "LOCK_LOST", `after ${at} calls`);
    await ENDS.release(replicas.other, next);
    if (granted) return assert.ok(at > 3, `a grant of only ${at} calls`);
  }
});

test("I3: a power cut does not bring back a change that a grant has stopped", async (t) => {
  const replicas = await start(t);
  const { world, other, root } = replicas;
  using write = await frozenWrite(replicas);
  await ENDS.expiry(other, write.old);
  await lead(other);
  const copy = await tempVolume(world.cleanup);
  execFileSync("cp", ["-a", `${root}/.`, copy]);
  await write.thaw();
  const restarted = await world.on(copy).core({ bootId: "another boot" });
  assert.ok(await restarted.replay.runIfNeeded());
  assert.equal(await readFile(`${copy}/${FILE}`, "utf8"), "old");
});

test("a grant leaves a change alone whose own lock is held", async (t) => {
  const replicas = await start(t);
  const { other, text } = replicas;
  using write = await frozenWrite(replicas, pathTarget("unrelated" as FilePath));
  for (const end of Object.values(ENDS)) await end(other, await lead(other));
  await lead(other);
  assert.equal(await write.thaw(), "OK");
  assert.equal(await text(), "new");
});

test("I3: an unpin that freezes before its swap does not land in the next holder's term", async (t) => {
  const { one, other, tamper } = await start(t);
  await one.write(FILE, "old");
  await one.history.pin(FILE, 1, true);
  const old = await lead(one);
  using frozen = freeze(tamper, (call) => /^rename \S+\/history\/baton\./.test(call));
  const named = { fencingLocks: [old.entry.id], identity: "" };
  const unpinning = one.clientLocks.aroundUpdate(
    named,
    () => one.incarnation.nextOperation(),
    FILE,
    (check) => one.history.pin(FILE, 1, false, undefined, undefined, check),
  );
  await frozen.at;
  await ENDS.expiry(other, old);
  await lead(other);
  frozen[Symbol.dispose]();
  await assert.rejects(unpinning, { reason: "LOCK_LOST" });
  assert.deepEqual([...(await other.history.pinsOf(FILE))], [1]);
});

test("breaking a lock does not stop a writer that has waited for it", async (t) => {
  const { world, one, tamper, text } = await start(t);
  const slow: Tamper = {};
  const breaker = await world.core({ tamper: slow });
  await one.write(FILE, "old");
  const { entry } = await lead(one, pathTarget(FILE));
  using frozen = freeze(tamper, isCommit);
  const writing = outcomeOf(one, { intents: [toWrite(FILE, "new")] });
  // Whatever the break does once the lock has left the lock servers, the writer has its baton by then.
  intercept(slow, async () => {
    if (!(await getLease(breaker.leases.quorum, entry.id, FILE))) await frozen.at;
  });
  await breaker.breaking.break(entry.id, "a test", "once");
  frozen[Symbol.dispose]();
  assert.equal(await writing, "OK");
  assert.equal(await text(), "new");
});

test("I3: a change that names a releasable lock outlasts its release, and fails at its loss", async (t) => {
  const { one, other, tamper, root } = await start(t);
  for (const [end, outcome] of [
    ["release", "OK"],
    ["expiry", "LOCK_LOST"],
    ["break", "LOCK_LOST"],
  ] as const)
    for (const isDue of [(call: string) => call.includes("/dependents/"), isCommit]) {
      await one.write(FILE, "old");
      const old = await lead(one, undefined, true);
      const change = (text: string) =>
        outcomeOf(one, { intents: [toWrite(FILE, text)], releasableLocks: [old.entry.id] });
      using frozen = freeze(tamper, isDue);
      const writing = change("new");
      await frozen.at;
      await ENDS[end](other, old);
      const next = await lead(other);
      frozen[Symbol.dispose]();
      assert.deepEqual([await writing, await change("new")], [outcome, outcome], end);
      assert.equal(await readFile(`${root}/${FILE}`, "utf8"), outcome === "OK" ? "new" : "old");
      await ENDS.release(other, next);
    }
  await until("no marker is left", async () => (await readdir(`${root}/.safefile/dependents`)).length === 0);
});

test("I3: changes that name the same releasable lock share a group commit, and its loss stops all of it", async (t) => {
  const { one, other, tamper, root } = await start(t);
  const old = await lead(one, undefined, true);
  const write = (text: string, named = {}) => ({ intents: [toWrite(LOG, text)], ...named });
  const block = { releasableLocks: [old.entry.id] };
  const mixed = [write("a", block), write("b", block), write("c"), write("d", block), write("e", block)];
  assert.deepEqual(groupsOf(await Promise.all(await queued(one, mixed))), [2, 1, 2]);

  using frozen = freeze(tamper, (call) => /^rename \S+\/staging\/\S+ \S+\/log$/.test(call));
  const receipts = await queued(one, [write("f", block), write("g", block), write("h", block)]);
  await frozen.at;
  await ENDS.expiry(other, old);
  await lead(other);
  frozen[Symbol.dispose]();
  for (const receipt of receipts) await assert.rejects(receipt, { reason: "LOCK_LOST" });
  assert.equal(await readFile(`${root}/${LOG}`, "utf8"), "e");
  assert.equal((await other.revisions.head(LOG))?.change.revision, mixed.length);
  await until("no marker is left", async () => (await readdir(`${root}/.safefile/dependents`)).length === 0);
});
