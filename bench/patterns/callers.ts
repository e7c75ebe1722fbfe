import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { endWithParent } from "../../test/support/cleanup.js";
import { MAIN, NODE } from "../../test/support/cli.js";
import { run } from "../contenders/job.js";
import { buildGo, percentile } from "../generator.js";
import type { Findings } from "../load.js";
import { processorUs } from "../processor-time.js";
import type { Pattern } from "./patterns.js";

const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;
/** A path that several replicas have changed is cold after this many runs of compaction. */
const COMPACTIONS = 4;
/** Lets the other replicas acknowledge the barrier of a run. */
const BARRIER_MS = 1_000;

export interface Store {
  readonly peer: "safefile" | "etcd" | "hand";
  /** For "hand", a directory. */
  readonly addresses: readonly string[];
  /** The processes whose time counts. */
  readonly pids: readonly number[];
  /** The size of the data set, a multiple of 100. */
  readonly files: number;
}

/** The callers of one store, in Go. Each has a client of its own with default settings. */
export class Callers {
  private readonly program = buildGo("patterns/callers");
  private rested = 0;

  constructor(private readonly store: Store) {}

  /** Writes the data set. */
  async fill(callers: number): Promise<void> {
    await this.send("rested", { callers, count: this.store.files, for: "10m" });
  }

  /** Starts followers of the data set at once, and then changes it ten times. */
  async follow(callers: number): Promise<{ startsMs: number[]; changesMs: number[] }> {
    const { latenciesMs } = await this.send("fleet", { callers, for: "5m" });
    return { startsMs: latenciesMs.slice(0, callers), changesMs: latenciesMs.slice(callers) };
  }

  /** Writes the data set, runs the code of the patterns for `warmMs` in all, and lets the files rest. */
  async prepare(callers: number, warmMs: number): Promise<void> {
    const { peer, addresses, files } = this.store;
    await this.fill(callers);
    if (peer === "hand") return;
    const warming: Pattern[] = ["busy", "mixed", "list", "own-lock", "transaction", "queue"];
    for (const pattern of warming) await this.run(pattern, callers, warmMs / warming.length);
    if (peer !== "safefile") return;
    for (let at = 0; at < COMPACTIONS; at++) {
      await run({ command: [NODE, MAIN, "--address", String(addresses[0]), "--timeout", "10m", "prune"] });
      if (addresses.length > 1) await sleep(BARRIER_MS);
    }
    // Compaction has emptied the caches of listings. Without this, the short turns would measure only their refill.
    await this.send("list", { callers, count: (3 * addresses.length * files) / 100, for: "1m" });
  }

  /** Throws if a call fails. A file is rested only once, so that pattern ends after `restedMax` files. */
  async run(pattern: Pattern, callers: number, ms: number, restedMax = 0): Promise<Findings> {
    const { pids } = this.store;
    const usedUs = (): number => pids.reduce((sum, pid) => sum + processorUs(pid), pids.length > 0 ? 0 : Number.NaN);
    const startUs = usedUs();
    const range = pattern === "rested" && { first: this.rested, count: restedMax };
    const { seconds, latenciesMs } = await this.send(pattern, { callers, for: `${ms}ms`, ...range });
    if (range) this.rested += latenciesMs.length;
    return {
      perSecond: latenciesMs.length / seconds,
      p50Ms: percentile(latenciesMs, 50),
      p99Ms: percentile(latenciesMs, 99),
      processorUs: (usedUs() - startUs) / latenciesMs.length,
    };
  }

  private async send(pattern: Pattern | "fleet", flags: object): Promise<{ seconds: number; latenciesMs: number[] }> {
    const { pids: _, ...store } = this.store;
    const words = Object.entries({ ...store, ...flags }).map(([name, value]) => `-${name}=${value}`);
    const running = promisify(execFile)(this.program, [...words, pattern], { maxBuffer: OUTPUT_BYTES_MAX });
    endWithParent(running.child);
    return JSON.parse((await running).stdout);
  }
}
