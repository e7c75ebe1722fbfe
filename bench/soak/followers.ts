import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { FileType, type SafefileClient, type TransactionStep } from "@safefile/client";
import { CONF } from "./guards.js";
import { AGAIN_MS, every, passes, type Retrier } from "./retrier.js";
import { Violation } from "./violation.js";

/**
 * How long each follower keeps its client. A lasting client ends up at the replica that is never killed, so only the
 * first one follows for the whole run.
 */
const CLIENT_MS = [Infinity, 300_000, 90_000, 45_000];
export const FOLLOWERS = CLIENT_MS.length;
const CHANGE_MS = 1_000;
const LAG_MS_MAX = 60_000;
const VERSION = `${CONF}/every-1.json`;

/** The texts by path after so many transactions. Each one leaves some files alone, and creates or deletes one. */
export function confOf(version: number): Map<string, string> {
  const files = new Map([1, 2, 3, 5].map((step) => [`${CONF}/every-${step}.json`, `${version - (version % step)}`]));
  if (version % 2 === 1) files.set(`${CONF}/odd.json`, `${version}`);
  return version === 0 ? new Map() : files;
}

/** Returns the version of a state, which must be whole, and no older than the state before it. */
export function versionOf(files: ReadonlyMap<string, string | undefined>, before: number): number {
  const version = Number(files.get(VERSION) ?? 0);
  if (!isDeepStrictEqual(files, confOf(version)))
    throw Violation.at(VERSION, "a state has all of a transaction or none", JSON.stringify([...files]));
  if (version < before) throw Violation.at(VERSION, `a follower had version ${before}`, `then version ${version}`);
  return version;
}

/** A program that changes a small tree by transactions, and programs that `follow` it. */
export class Followers {
  states = 0;
  lagMsMax = 0;
  /** When each transaction was acknowledged. */
  readonly publishedMs: number[] = [];
  /** The newest version of each follower. */
  private readonly seen = CLIENT_MS.map(() => 0);

  constructor(
    private readonly connect: () => SafefileClient,
    private readonly publisher: Retrier,
  ) {}

  /** Goes on until `stop`, and then until each follower has the last state. */
  async run(stop: AbortSignal): Promise<void> {
    await this.publish();
    const end = new AbortController();
    const publishing = async (): Promise<void> => {
      await every(CHANGE_MS, stop, () => this.publish());
      while (this.isBehind()) await sleep(AGAIN_MS);
    };
    const following = CLIENT_MS.map((_, at) => this.follow(at, end.signal));
    await Promise.all([...following, publishing().finally(() => end.abort())]);
  }

  private async publish(): Promise<void> {
    this.isBehind();
    const version = this.publishedMs.length + 1;
    const [before, after] = [confOf(version - 1), confOf(version)];
    const steps = [...new Set([...before.keys(), ...after.keys()])].flatMap((path): TransactionStep<string>[] => {
      const data = after.get(path);
      if (data === before.get(path)) return [];
      return [data === undefined ? { action: "remove", path } : { action: "write", path, data }];
    });
    const requestId = `conf.${version}`;
    await this.publisher.call(VERSION, (client, signal) => client.transaction(steps, { requestId, signal }));
    this.publishedMs.push(performance.now());
  }

  /** Whether a follower lacks an acknowledged transaction. Throws if that has lasted too long. */
  private isBehind(): boolean {
    const oldest = Math.min(...this.seen);
    const missedMs = this.publishedMs[oldest];
    if (missedMs === undefined) return false;
    if (performance.now() - missedMs > LAG_MS_MAX)
      throw Violation.at(VERSION, `version ${oldest + 1} for ${LAG_MS_MAX} ms`, `followers at ${this.seen}`);
    return true;
  }

  private async follow(at: number, end: AbortSignal): Promise<void> {
    while (!end.aborted) {
      using client = this.connect();
      const untilMs = performance.now() + (CLIENT_MS[at] as number);
      try {
        for await (const state of client.follow(CONF, { signal: end })) {
          const paths = [...state.files].flatMap(([path, { file }]) => (file.type === FileType.DIRECTORY ? [] : path));
          const before = this.seen[at] as number;
          this.seen[at] = versionOf(new Map(paths.map((path) => [path, state.text(path)])), before);
          this.lagMsMax = Math.max(this.lagMsMax, performance.now() - (this.publishedMs[before] ?? Infinity));
          this.states += 1;
          if (performance.now() > untilMs) break;
        }
      } catch (error) {
        // `follow` outlasts all trouble, so only the end of the run may end it.
        if (!end.aborted || !passes(error)) throw error;
      }
    }
  }
}
