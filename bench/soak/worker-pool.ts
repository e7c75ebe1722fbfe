import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { type Cleanup, endWithParent } from "../../test/support/cleanup.js";
import type { Reading } from "./meter.js";
import { Violation } from "./violation.js";
import type { Due, Known, Order, Said } from "./worker.js";

/** The processes that produce the load. */
export class WorkerPool {
  private readonly processes: ChildProcess[] = [];
  private readonly dues: Promise<readonly Due[]>[] = [];
  /** For each process that was asked what it knows, who waits for the answer. */
  private readonly asking = new Map<ChildProcess, (known: Known) => void>();
  private readonly failing = Promise.withResolvers<never>();

  /** Rejects with the first violation that a process finds, or with any other reason for its end. */
  readonly failed: Promise<never> = this.failing.promise;

  private constructor(private readonly heard: (reading: Reading, at: number) => void) {
    this.failed.catch(() => undefined);
  }

  static start(cleanup: Cleanup, orders: readonly Order[], heard: (reading: Reading, at: number) => void): WorkerPool {
    const pool = new WorkerPool(heard);
    for (const order of orders) pool.add(cleanup, order);
    return pool;
  }

  /** The newest revision of each path that any worker knows to be committed. One call at a time. */
  async known(): Promise<Map<string, number>> {
    const answers = this.processes.map((child) => {
      child.send("known");
      return new Promise<Known>((resolve) => this.asking.set(child, resolve));
    });
    const newest = new Map<string, number>();
    for (const [path, revision] of (await Promise.race([Promise.all(answers), this.failed])).flat())
      newest.set(path, Math.max(revision, newest.get(path) ?? 0));
    return newest;
  }

  /** Lets the processes finish their calls. Returns what they know about every path. */
  async stop(): Promise<readonly Due[]> {
    for (const child of this.processes) child.send("stop");
    return (await Promise.race([Promise.all(this.dues), this.failed])).flat();
  }

  private add(cleanup: Cleanup, order: Order): void {
    const child = fork(fileURLToPath(new URL("worker.js", import.meta.url)), { serialization: "advanced" });
    endWithParent(child);
    cleanup.defer(async () => {
      if (child.exitCode !== null || child.signalCode !== null) return;
      child.kill("SIGKILL");
      await once(child, "exit");
    });
    const { promise, resolve } = Promise.withResolvers<readonly Due[]>();
    child.on("message", (said: Said) => {
      if ("reading" in said) this.heard(said.reading, said.at);
      else if ("dues" in said) resolve(said.dues);
      else if ("known" in said) this.asking.get(child)?.(said.known);
      else if ("violation" in said) this.failing.reject(new Violation(said.violation));
      else this.failing.reject(new Error(said.failure));
    });
    child.once("exit", (code, signal) => this.failing.reject(new Error(`${order.name} ended with ${signal ?? code}`)));
    child.send(order);
    this.processes.push(child);
    this.dues.push(promise);
  }
}
