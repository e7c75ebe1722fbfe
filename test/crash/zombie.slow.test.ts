import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { Cluster } from "./cluster.js";
import { Caller, Ledger } from "./ledger.js";

const ROUNDS = Number(process.env.SAFEFILE_TEST_ZOMBIES ?? 10);
const LEASE_MS = 500;
const TARGETS = ["counter-0.dat", "counter-1.dat", "counter-2.dat"];
/** Large enough that a writer is mostly between taking its baton and publishing, where a pause is most dangerous. */
const HELD_UP_BYTES = 400_000;

const isStopped = (pid: number): boolean =>
  globSync(`/proc/${pid}/task/*/status`).every((file) => /^State:\tT/m.test(readFileSync(file, "utf8")));

test(`I3: in ${ROUNDS} rounds a replica stopped for longer than its lease never overwrites what another one wrote meanwhile`, {
  timeout: 60_000 + ROUNDS * 40_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  // No replica is declared dead here. The stopped one would otherwise learn of its end in another way.
  const cluster = await Cluster.start(cleanup, 2, { leaseMs: LEASE_MS, incarnationDeadMs: 600_000 });
  const [zombie, rival] = cluster.running;
  assert(zombie && rival);
  const ledger = new Ledger();
  let fencedRounds = 0;

  const first = new Caller(() => [rival.client], 0);
  for (let at = 0; at < 3; at++)
    await ledger.write(first, { path: `counter-${at}.dat`, name: `first-${at}`, sizeBytes: 300 });

  // On a busy machine there are more rounds, until enough of them have stopped a writer at a dangerous moment.
  let round = 0;
  for (; round < ROUNDS || (fencedRounds < ROUNDS / 4 && round < ROUNDS * 4); round++) {
    const stop = new AbortController();
    const fenced = ledger.reasons.get("LOCK_FENCED") ?? 0;
    const heldUp = TARGETS.map(async (target) => {
      const caller = new Caller(() => [zombie.client], 0);
      for (let n = 0; !stop.signal.aborted; n++) {
        const { etag } = await zombie.client.stat(target);
        if (stop.signal.aborted) return; // an etag read after the pause would be a valid base for one more write
        await ledger.write(caller, { path: target, name: `z${round}-${target}-${n}`, sizeBytes: HELD_UP_BYTES, etag });
      }
    });
    await sleep(100 + Math.random() * 200);
    zombie.replica.signal("SIGSTOP");
    stop.abort();
    // A thread that is still in its rename would commit between the stat and the write below, and rightly so.
    await until(() => isStopped(zombie.replica.pid));
    // The second replica reads the files and writes on top of them. The stopped one must never overwrite these
    // revisions.
    const reported = await Promise.all(
      TARGETS.map(async (target) => {
        const { etag } = await rival.client.stat(target);
        const caller = new Caller(() => [rival.client], 0);
        const entry = await ledger.write(caller, { path: target, name: `r${round}-${target}`, sizeBytes: 300, etag });
        assert.equal(entry.outcome, "COMMITTED", `the rival was refused: ${JSON.stringify([...ledger.reasons])}`);
        return entry.revision;
      }),
    );
    zombie.replica.signal("SIGCONT");
    await Promise.all(heldUp);
    // The stopped writers carry an etag from before. None of their revisions may come after that of the second replica.
    for (const [at, target] of TARGETS.entries()) {
      const head: number = Number((await rival.client.stat(target)).revision);
      assert.equal(head, reported[at], "a zombie published over a revision it was not based on");
    }
    if ((ledger.reasons.get("LOCK_FENCED") ?? 0) > fenced) fencedRounds += 1;
  }
  const { revisions } = await ledger.check(rival.client);
  const reasons = JSON.stringify(Object.fromEntries(ledger.reasons));
  t.diagnostic(`${round} rounds, ${fencedRounds} with a writer fenced, ${revisions} revisions, answers: ${reasons}`);
  assert(fencedRounds >= ROUNDS / 4, `only ${fencedRounds} rounds met a writer between baton and publish: ${reasons}`);
});
