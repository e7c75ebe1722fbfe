import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, type Placement, type Running } from "../crash/cluster.js";
import { RETIRING, Resting } from "../crash/resting.js";
import type { Cleanup } from "../support/cleanup.js";
import { Caller } from "./caller.js";
import { History, nowNs } from "./history.js";
import { Transfers } from "./transfers.js";
import { Watched } from "./watched.js";

/** How long the volume may take to answer after the last fault. */
const ANSWER_MS_MAX = 90_000 * Number(process.env.SLOWNESS || 1);
/** How long a replica that has ended may take to say so. */
const EXIT_MS = 50;
const TRANSFER_CALLERS = 3;

export interface Recording {
  /** It takes longer if a fault has not had its turn yet. */
  readonly seconds: number;
  readonly callers: number;
  readonly paths: number;
  /** Seconds between two kills of a replica, which is restarted each time. */
  readonly killSeconds: number;
  /** Where the two replicas run, and other settings of theirs. */
  readonly places?: readonly Placement[];
  readonly config?: Readonly<Record<string, unknown>>;
  readonly allowsGaps?: boolean;
  /** What happens in turn instead of kills alone. */
  readonly faults?: readonly Fault[];
}

export interface Fault {
  readonly name: string;
  /** Resolves when it is over. Replicas that have ended are started again then. */
  happen(cluster: Cluster): Promise<unknown>;
}

const KILLS: readonly Fault[] = [0, 1].map((at) => ({
  name: "kill",
  happen: (cluster) => (cluster.running[at] as Running).replica.kill(),
}));

export interface Recorded {
  readonly history: History;
  /** The replicas, which still run, and the paths that were changed. */
  readonly cluster: Cluster;
  readonly paths: readonly string[];
  readonly kills: number;
  /** How often a path went cold and hot again: at least once. */
  readonly warmed: number;
  /** The longest that a caller waited for an answer, with all repeats, from a fault to the next: in ms, by name. */
  readonly pauses: ReadonlyMap<string, number>;
  /** How many calls were refused or interrupted, by reason. */
  readonly failures: ReadonlyMap<string, number>;
  /** What a watcher was told wrongly, one line for each path. */
  readonly misheard: readonly string[];
  /** How often the watcher was told that it may have missed changes. */
  readonly gaps: number;
  /** How many transfers between accounts ran beside the callers, and what their reads got wrong. */
  readonly transfers: { readonly summary: string; readonly problems: readonly string[] };
}

/** Lets callers change and read a few files through two replicas, which retire batons and are killed in turn. */
export async function record(cleanup: Cleanup, recording: Recording): Promise<Recorded> {
  const cluster = await Cluster.start(cleanup, 2, { ...RETIRING, ...recording.config }, recording.places);
  const { faults = KILLS } = recording;
  const disturb = async (done: AbortSignal) => {
    const happened = await happenInTurn(cluster, faults, recording, done);
    await answering(cluster);
    return happened;
  };
  return { ...(await recordAt(cleanup, recording, cluster, disturb)), cluster };
}

/** Records the callers of `site` for as long as `disturb` takes. */
export async function recordAt(
  cleanup: Cleanup,
  { callers, paths, allowsGaps }: Recording,
  site: Pick<Cluster, "volume" | "clients">,
  disturb: (done: AbortSignal) => Promise<Happened[]>,
): Promise<Omit<Recorded, "cluster">> {
  const clients = () => site.clients;
  const names = Array.from({ length: paths }, (_, at) => `file-${at}`);
  const done = new AbortController();
  const end = new AbortController();
  cleanup.defer(() => {
    done.abort();
    end.abort();
  });

  const watched = new Watched(clients, allowsGaps);
  const begun = Promise.withResolvers<void>();
  const watching = watched.run(end.signal, begun.resolve);
  watching.catch(begun.reject);
  await begun.promise;

  const transfers = new Transfers(clients);
  await transfers.open();
  const transferring = transfers.run(TRANSFER_CALLERS, () => done.signal.aborted);
  transferring.catch(() => done.abort());

  const history = new History();
  const resting = new Resting(site.volume, names);
  const all = Array.from({ length: callers }, (_, at) => new Caller(at, clients, names, history));
  const work = Promise.all([resting.run(done.signal), ...all.map((caller) => caller.run(done.signal, resting))]);
  work.catch(() => done.abort());
  const happened = await disturb(done.signal);
  await resting.warmedAgain(0, done.signal);
  done.abort();
  await work;
  const problems = await transferring;
  const misheard = await watched.problems(names);
  end.abort();
  await watching;

  const failures = new Map<string, number>();
  for (const caller of all)
    for (const [reason, count] of caller.failures) failures.set(reason, (failures.get(reason) ?? 0) + count);
  const pauses = pausesOf(history, happened);
  const { warmed } = resting;
  return {
    history,
    paths: names,
    kills: happened.length,
    warmed,
    pauses,
    failures,
    misheard,
    gaps: watched.gaps,
    transfers: { summary: transfers.summary, problems },
  };
}

interface Happened {
  readonly name: string;
  readonly atNs: number;
}

async function happenInTurn(
  cluster: Cluster,
  faults: readonly Fault[],
  { seconds, killSeconds }: Pick<Recording, "seconds" | "killSeconds">,
  until: AbortSignal,
): Promise<Happened[]> {
  const untilMs = performance.now() + seconds * 1000;
  const happened: Happened[] = [];
  for (;;) {
    const isOwed = happened.length < faults.length;
    const leftMs = isOwed ? Number.POSITIVE_INFINITY : untilMs - performance.now();
    await sleep(Math.max(0, Math.min(leftMs, killSeconds * 1000)));
    if (until.aborted || (!isOwed && performance.now() >= untilMs)) return happened;
    const { name, happen } = faults[happened.length % faults.length] as Fault;
    happened.push({ name, atNs: nowNs() });
    await happen(cluster);
    // Otherwise the pause that this fault causes would count for the next one.
    await answering(cluster);
  }
}

/** Waits until all replicas answer again. Those that have ended are started again, as by a supervisor. */
async function answering(cluster: Cluster): Promise<void> {
  const untilMs = performance.now() + ANSWER_MS_MAX;
  for (const at of cluster.running.keys())
    for (;;) {
      const { replica, client } = cluster.running[at] as Running;
      const failure = await client
        .list()
        .next()
        .then(
          () => undefined,
          (error: unknown) => error,
        );
      if (!failure) break;
      if (performance.now() > untilMs) throw failure;
      // One that lost the volume while it started is started once more.
      if (await Promise.race([replica.exited, sleep(EXIT_MS)]))
        await cluster.add(at).catch((error: unknown) => {
          if (!String(error).includes("ended with code 70")) throw error;
        });
    }
}

function pausesOf({ calls }: History, happened: readonly Happened[]): Map<string, number> {
  const pauses = new Map<string, number>();
  for (const [at, { name, atNs }] of happened.entries()) {
    const nextNs = happened[at + 1]?.atNs ?? Number.POSITIVE_INFINITY;
    const during = calls.filter(({ end }) => end !== null && end > atNs && end <= nextNs);
    const longestMs = Math.max(0, ...during.map(({ start, end }) => ((end as number) - start) / 1e6));
    pauses.set(name, Math.max(pauses.get(name) ?? 0, Math.round(longestMs)));
  }
  return pauses;
}
