/**
 * A process of several workers. It produces the load that its `Order` describes until it is told to stop, and then
 * reports what it knows about every path.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Rng } from "../../test/locks/leases/rng.js";
import { AnswerLog } from "./answer-log.js";
import { Auditor } from "./auditor.js";
import { Caller } from "./caller.js";
import type { Fold } from "./fold.js";
import { credentialsOf, type Keys } from "./guards.js";
import { Meter, type Reading } from "./meter.js";
import { OwnPaths } from "./own-paths.js";
import { Owner } from "./owner.js";
import { type SharedPaths, SharedWriter } from "./shared-writer.js";
import { Violation } from "./violation.js";

export interface Order {
  readonly name: string;
  /** The names of the workers, from which the names of their paths are made. */
  readonly workers: readonly string[];
  readonly addresses: readonly string[];
  /** Undefined if the replicas have no guards. */
  readonly keys: Keys | undefined;
  readonly seed: number;
  /** The directory for the logs of answers. */
  readonly books: string;
  /** Readings are taken every `readingMs` after this time, on the clock that all processes share. */
  readonly startMs: number;
  readonly readingMs: number;
  readonly retentionMs: number;
  /** The least time from one call of a worker to its next, on average. */
  readonly callMs: number;
}

/** What must be on the volume in the end, for one path. */
export interface Due extends Pick<Fold, "count" | "sum"> {
  readonly path: string;
  /**
   * The newest revision and the hash of the live file, if one worker knows them. The hash is "" if there is no file.
   */
  readonly head: { readonly revision: number; readonly sha256: string } | undefined;
  /** Changes that may or may not be there. */
  readonly open: readonly string[];
}

/** The newest revisions that the workers of a process know to be committed. */
export type Known = readonly (readonly [path: string, revision: number])[];

export type Said =
  | { readonly known: Known }
  | { readonly reading: Reading; readonly at: number }
  | { readonly violation: string }
  | { readonly failure: string }
  | { readonly dues: readonly Due[] };

/**
 * The longest pause of a worker between two calls. The replicas, Redis and the callers share the processors, which
 * should be busy but not overloaded. Otherwise the latencies would be those of a queue.
 */
const PAUSE_MS_MAX = 150;

/** The calls that a worker makes, each with its share. */
type Mix = readonly (readonly [share: number, call: () => Promise<void>])[];

const say = (said: Said): void => void process.send?.(said);

const shared: SharedPaths = new Map();
const owned: OwnPaths[] = [];

const known = (): Known => [
  ...owned.flatMap(({ accounts }) => accounts.map(({ path, revision }) => [path, revision] as const)),
  ...[...shared.values()].map(({ path, seen }) => [path, seen] as const),
];

async function work(name: string, order: Order, meter: Meter, book: AnswerLog, stop: AbortSignal) {
  const rng = new Rng(order.seed + 7_919 * Number(name.slice(1)));
  const caller = new Caller(order.addresses, rng, meter, credentialsOf(order.keys, name));
  const own = new OwnPaths(name, caller, rng);
  owned.push(own);
  const owner = new Owner(name, own, caller, rng, meter, book);
  const auditor = new Auditor(own, caller, rng, meter, order.retentionMs);
  const sharer = new SharedWriter(name, shared, caller, rng, meter, book);
  // An upload has some hundred times the size of a file, and an append writes the whole log again, so both are rare.
  const mix: Mix = [
    [240, () => owner.write()],
    [80, () => owner.append()],
    [50, () => owner.remove()],
    [40, () => owner.move()],
    [50, () => owner.transact()],
    [2, () => owner.upload()],
    [60, () => sharer.count()],
    [25, () => sharer.log()],
    [10, () => sharer.guard()],
    [200, () => auditor.read()],
    [100, () => auditor.stat()],
    [20, () => auditor.list()],
    [30, () => auditor.history()],
    [60, () => auditor.past()],
  ];
  while (!stop.aborted) {
    await drawn(mix, rng)();
    await sleep(rng.below(Math.max(PAUSE_MS_MAX, 2 * order.callMs)));
  }
  await own.settle();
  caller.close();
  return own.accounts;
}

function drawn(mix: Mix, rng: Rng): () => Promise<void> {
  let left = rng.below(mix.reduce((sum, [share]) => sum + share, 0));
  for (const [share, call] of mix) {
    if (left < share) return call;
    left -= share;
  }
  throw new Error("a share is left");
}

async function run(order: Order, stop: AbortSignal): Promise<Due[]> {
  const meter = new Meter();
  const book = new AnswerLog(order.books, order.name);
  let at = 0;
  const tell = () => say({ reading: meter.take(), at: at++ });
  const timer = setInterval(() => {
    if (Date.now() >= order.startMs + (at + 1) * order.readingMs) tell();
  }, 50);
  const working = order.workers.map((name) => work(name, order, meter, book, stop));
  const accounts = (await Promise.all(working)).flat();
  clearInterval(timer);
  tell();
  await book.close();
  return [
    ...accounts.map(({ path, fold: { count, sum }, revision, sha256 }) => {
      return { path, count, sum, head: { revision, sha256 }, open: [] };
    }),
    ...[...shared.values()].map(({ path, fold: { count, sum }, open }) => {
      return { path, count, sum, head: undefined, open };
    }),
  ];
}

const stop = new AbortController();
process.on("message", (message: Order | "known" | "stop") => {
  if (message === "known") return say({ known: known() });
  if (message === "stop") return stop.abort();
  run(message, stop.signal).then(
    (dues) => say({ dues }),
    (error: Error) => say(error instanceof Violation ? { violation: error.message } : { failure: `${error.stack}` }),
  );
});
process.once("disconnect", () => process.exit());
