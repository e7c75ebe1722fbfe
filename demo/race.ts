import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileClient } from "@safefile/client";
import { eachParallel } from "@safefile/client/internal/sync/pool";
import { all } from "./all.js";
import { type Cluster, LEASE_MS } from "./cluster.js";
import { count, duration, many, type Story } from "./story.js";

export const COUNTER = "race/counter.txt";
const WRITERS_EACH = 4;
const INCREMENTS_EACH = 30;
const INCREMENTS = 2 * WRITERS_EACH * INCREMENTS_EACH;
const READS_PARALLEL_MAX = 16;
const ENDED_MS_MAX = 15_000;

/** The answers that the writers got. */
class Tally {
  acknowledged = 0;
  conflicts = 0;
  /** The times of all acknowledgements. The longest pause between two of them shows the effect of the kill. */
  readonly atMs: number[] = [];
  readonly byWriter = new Map<string, number>();

  acknowledge(writer: string): void {
    this.acknowledged += 1;
    this.atMs.push(performance.now());
    this.byWriter.set(writer, (this.byWriter.get(writer) ?? 0) + 1);
  }

  longestPauseAfterMs(ms: number): number {
    const later = [ms, ...this.atMs.filter((atMs) => atMs > ms)];
    return Math.max(...later.slice(1).map((atMs, at) => atMs - later[at]!));
  }
}

/** Writers at both replicas increment one number, and one replica is killed in the middle. */
export async function race(story: Story, cluster: Cluster): Promise<void> {
  const { a, b } = cluster;
  const survivor = cluster.client(a);
  await survivor.write(COUNTER, Buffer.from("0"));
  story.say(`${2 * WRITERS_EACH} writers, half of them at each replica, add 1 to the number in ${COUNTER}:`);
  story.say("they read it, write it plus 1 if the file has not changed since, and otherwise start again.");

  const tally = new Tally();
  const writers = Array.from({ length: WRITERS_EACH }, (_, at) => [
    { name: `a${at + 1}`, client: cluster.client(a) },
    { name: `b${at + 1}`, client: cluster.client(b, a) },
  ]).flat();
  const work = Promise.all(writers.map(({ name, client }) => increment(client, name, tally)));
  // The await below reports a failure.
  work.catch(() => undefined);
  while (tally.acknowledged < INCREMENTS / 2) await Promise.race([work, sleep(2)]);
  const killedMs = performance.now();
  const before = tally.acknowledged;
  await b.kill();
  story.say(`kill -9 of replica B (process ${b.pid}) after ${many(before, "acknowledged increment")}.`);
  await work;
  const tookMs = performance.now() - killedMs;

  const pause = duration(tally.longestPauseAfterMs(killedMs));
  story.say(`B's writers continued at A with the same request ids. The longest pause was ${pause}`);
  story.say(
    `(the leases of a dead replica last ${duration(LEASE_MS)} here). All writers were done after ${duration(tookMs)}.`,
  );
  await report(story, survivor, tally);

  story.check(await ends(cluster), `replica A has cleaned up after B and closed its run ${b.incarnation}`);
  await cluster.startAgain("b");
  story.say("B starts again, with a new id. From now on it exports its traces.");
  story.figure(
    `${many(INCREMENTS, "increment")} by competing writers at two replicas, one of which was killed: none lost, longest pause ${pause}`,
  );
}

async function increment(client: SafefileClient, writer: string, tally: Tally): Promise<void> {
  for (let done = 0; done < INCREMENTS_EACH; ) {
    const { bytes, file } = await client.read(COUNTER);
    const next = Number(Buffer.from(bytes).toString()) + 1;
    try {
      // If the replica dies after the commit, a retry with this request id returns the first outcome instead of adding
      // again.
      const options = { etag: file.etag, requestId: randomUUID(), labels: { writer } };
      await client.write(COUNTER, Buffer.from(String(next)), options);
      tally.acknowledge(writer);
      done += 1;
    } catch (error) {
      // On a busy machine a change may outlast its short lease, and another writer takes over.
      if (!isReason(error, "PRECONDITION_FAILED") && !isReason(error, "LOCK_FENCED")) throw error;
      tally.conflicts += 1;
    }
  }
}

async function report(story: Story, client: SafefileClient, tally: Tally): Promise<void> {
  const { bytes } = await client.read(COUNTER);
  const value = Number(Buffer.from(bytes).toString());
  story.check(
    value === INCREMENTS && tally.acknowledged === INCREMENTS,
    `${many(tally.acknowledged, "increment")} acknowledged, the number is ${value}; ` +
      `${many(tally.conflicts, "attempt")} found that another writer was faster`,
  );
  const revisions = await all(client.revisions(COUNTER));
  const wrong: bigint[] = [];
  const labelled = new Map<string, number>();
  await eachParallel(revisions, READS_PARALLEL_MAX, async ({ revision }) => {
    const stored = await client.readRevision(COUNTER, revision);
    if (Number(Buffer.from(stored.bytes).toString()) !== Number(revision) - 1) wrong.push(revision);
    const { writer } = stored.revision.labels;
    if (writer !== undefined) labelled.set(writer, (labelled.get(writer) ?? 0) + 1);
  });
  story.check(
    revisions.length === INCREMENTS + 1 && wrong.length === 0,
    `each of the ${count(revisions.length)} revisions holds one more than the one before`,
  );
  const same = [...tally.byWriter].every(([writer, own]) => labelled.get(writer) === own);
  story.check(same, `the revisions contain exactly ${many(INCREMENTS_EACH, "increment")} of each writer`);
}

/** Whether the surviving replica has noticed the dead incarnation and closed it. */
async function ends({ a, b }: Cluster): Promise<boolean> {
  const untilMs = performance.now() + ENDED_MS_MAX;
  const isEnded = () => a.logs().includes(`"cleaned up after dead replicas"`) && a.logs().includes(b.incarnation);
  while (!isEnded() && performance.now() < untilMs) await sleep(50);
  return isEnded();
}
