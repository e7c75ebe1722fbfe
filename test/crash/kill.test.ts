import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cleanup } from "../support/cleanup.js";
import { Cluster } from "./cluster.js";
import { nameIn } from "./content.js";
import { Caller, Ledger } from "./ledger.js";
import { RETIRING, Resting } from "./resting.js";

const ROUNDS = Number(process.env.SAFEFILE_TEST_KILLS ?? 2);
/**
 * A replica that lives for seconds may finish no compaction. After so many kills, one gets the time to retire a baton.
 */
const ROUNDS_IN_A_ROW = 25;
/**
 * Between the writes of a caller while a replica starts. The survivor then has time to retire batons before its own
 * kill.
 */
const EASY_MS = 400;
const PRIVATE_WRITERS = 4;
const SHARED_WRITERS = 4;
/** Small contents are in the journal, large ones are objects. */
const SIZES = [200, 4_096, 30_000, 100_000];

test(`I1/I2/I7: ${ROUNDS} replicas killed at random under load lose no acknowledged change and tear no file, and the survivor goes on`, {
  timeout: 60_000 + ROUNDS * 15_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const cluster = await Cluster.start(cleanup, 2, RETIRING);
  const ledger = new Ledger();
  const done = new AbortController();
  cleanup.defer(() => done.abort());

  const paths = [...Array(PRIVATE_WRITERS).keys()].map((writer) => `own/${writer}.dat`);
  const resting = new Resting(cluster.volume, [...paths, "shared.dat"]);
  let isStarting = false;
  const write = async (writer: number, target: string): Promise<void> => {
    const caller = new Caller(() => cluster.clients, writer);
    for (let n = 1; !done.signal.aborted; n++) {
      const sizeBytes = SIZES[n % SIZES.length] as number;
      for (let waitedMs = 0; isStarting && waitedMs < EASY_MS; waitedMs += 20) await sleep(20);
      if (resting.has(target)) await sleep(5);
      else await ledger.write(caller, { path: target, name: `w${writer}-${n}`, sizeBytes });
    }
  };
  const writers = paths.map((target, writer) => write(writer, target));
  for (let writer = 0; writer < SHARED_WRITERS; writer++) writers.push(write(PRIVATE_WRITERS + writer, "shared.dat"));

  let looks = 0;
  const look = async (): Promise<void> => {
    while (!done.signal.aborted) {
      for (const target of [...paths, "shared.dat"]) {
        // Read the ledger before the file: a write that is acknowledged in between may be missing from the file read.
        const isThere = ledger.entries.some(({ path, outcome }) => path === target && outcome === "COMMITTED");
        const content = await readFile(path.join(cluster.volume, target)).catch(missing);
        if (content) nameIn(content);
        else assert(!isThere, `${target} is missing`);
        looks += 1;
      }
      await sleep(isStarting ? 50 : 2);
    }
  };
  const work = Promise.all([...writers, look(), resting.run(done.signal)]);
  work.catch(() => done.abort());

  for (let round = 0; round < ROUNDS && !done.signal.aborted; round++) {
    await sleep(50 + Math.random() * 350);
    const victim = round % 2;
    await cluster.running[victim]?.replica.kill();
    const before = ledger.committed;
    const deadline = performance.now() + 20_000;
    // The survivor must acknowledge more writes, on the contended path and on its own, before the killed replica is
    // back.
    while (ledger.committed < before + 10 && !done.signal.aborted) {
      assert(
        performance.now() < deadline,
        `after kill ${round} the survivor acknowledged ${ledger.committed - before} in 20 s`,
      );
      await sleep(10);
    }
    isStarting = true;
    await cluster.add(victim);
    isStarting = false;
    if ((round + 1) % ROUNDS_IN_A_ROW === 0) await resting.warmedAgain(resting.warmed, done.signal);
  }
  await resting.warmedAgain(0, done.signal);
  done.abort();
  await work;
  const client = cluster.clients[0];
  assert(client);
  const { revisions } = await ledger.check(client);
  assert(looks > ROUNDS && ledger.committed > ROUNDS * 10);
  assert(cluster.onFastPath > ledger.committed / 4, `only ${cluster.onFastPath} changes went through the lane`);
  t.diagnostic(
    `${ROUNDS} kills, ${ledger.entries.length} writes, ${ledger.committed} acknowledged, ${cluster.onFastPath} on the lane, ${revisions} revisions read back, ` +
      `${resting.warmed} times cold and hot again, ${looks} looks at live files, answers: ${JSON.stringify(Object.fromEntries(ledger.reasons))}`,
  );
});

function missing(error: unknown): undefined {
  if (!(error instanceof Error && "code" in error && error.code === "ENOENT")) throw error;
  return undefined;
}
