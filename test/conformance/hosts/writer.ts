import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Driver } from "../driver.js";

const ROUNDS_MAX = 5_000;

/** One client that appends to its file and reads it, again and again, while it watches that file. */
export class Writer {
  rounds = 0;
  readonly failures: string[] = [];
  private isStopped = false;
  private running: Promise<void> | undefined;

  constructor(
    private readonly driver: Driver,
    readonly path: string,
    private readonly identity: string,
    private readonly pauseMs: number,
  ) {}

  async start(settings: object): Promise<void> {
    await this.call("open", settings);
    await this.call("watch", { path: this.path, handle: this.path });
    this.running = this.run();
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await this.running;
  }

  /** Asserts that each append was made once, under the client's identity, and that the watch has reported each. */
  async check(volume: string): Promise<void> {
    assert.equal(await readFile(path.join(volume, this.path), "utf8"), "x".repeat(this.rounds), this.path);
    const reported = await this.call("watchNext", { handle: this.path, changes: this.rounds });
    assert.deepEqual(this.failures, []);
    const events = reported?.events as { change?: { revision: { revision: string; identity: string } } }[];
    assert.deepEqual(
      events.flatMap(({ change }) => (change ? `${change.revision.revision} ${change.revision.identity}` : [])),
      Array.from({ length: this.rounds }, (_, at) => `${at + 1} ${this.identity}`),
    );
    await this.call("watchStop", { handle: this.path });
    await this.call("close", {});
  }

  private async run(): Promise<void> {
    for (; !this.isStopped && this.rounds < ROUNDS_MAX; this.rounds++) {
      await this.call("append", { path: this.path, content: { text: "x" } });
      await this.call("read", { path: this.path });
      await sleep(this.pauseMs);
    }
  }

  private async call(verb: string, args: object) {
    const { value, error } = await this.driver.tell({ verb, client: this.path, args });
    if (error) this.failures.push(`${this.path}, ${verb}: ${JSON.stringify(error)}`);
    return value;
  }
}
