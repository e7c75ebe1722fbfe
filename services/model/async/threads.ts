import { type Options, Tinypool } from "tinypool";
import { prepareThread } from "./new-thread.js";

/** An idle thread ends after this time, and its memory is free again. */
const IDLE_MS = 30_000;

/** Runs jobs on threads that start when they are needed. */
export class Threads {
  private pool: Tinypool | undefined;

  constructor(private readonly options: Options) {}

  run<Result>(job: unknown, transferList?: ArrayBuffer[]): Promise<Result> {
    this.pool ??= this.open();
    return this.pool.run(job, { transferList });
  }

  /** Terminates the threads. Jobs that are still running fail. */
  async end(): Promise<void> {
    await this.pool?.destroy();
    this.pool = undefined;
  }

  private open(): Tinypool {
    const opened = new Tinypool({
      resourceLimits: prepareThread(),
      minThreads: 0,
      idleTimeout: IDLE_MS,
      // Do not inherit Node's command-line options. They include an `--import` of OpenTelemetry, which threads do not
      // use.
      execArgv: [],
      // Let idle threads wait in their event loop. A thread that blocks in Atomics.wait collects no garbage.
      useAtomics: false,
      ...this.options,
    });
    // If a thread cannot start, its jobs would wait for ever. Destroy the pool to fail them; the next job gets a new
    // pool.
    return opened.on("error", () => {
      if (this.pool === opened) this.pool = undefined;
      opened.destroy().catch(() => undefined);
    });
  }
}
