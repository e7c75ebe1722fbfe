import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import type { SafefileClient } from "@safefile/client";
import type { Stage } from "./stage.js";
import type { StepContext } from "./step-context.js";
import { directory, file } from "./tree.js";

/** The directory of the writers on the volume. */
export const BUSY = "busy";

const PAUSE_MS = 200;
/** Each change also lengthens the history that later steps verify, mirror, rebuild and repair. */
const BRIEF_PAUSE_MS = 1_000;
/** An hour of rounds. */
const ROUNDS_MAX = 18_000;
/** A writer gives up after so many errors. */
const ERRORS_MAX = 10;
const JOURNAL = `${BUSY}/journal.log`;

/**
 * Two programs that keep working while the tour goes on, each at a replica of its own where there are two. In turn they
 * replace a file and read it through the other replica, append to one shared file, and make a file while they delete
 * their previous one.
 */
export class Writers {
  /** What has been acknowledged, by the names below BUSY. */
  private readonly files = new Map<string, string>();
  private readonly appends: Array<{ readonly offset: number; readonly line: string }> = [];
  private readonly errors: string[] = [];
  private isStopped = false;
  private running: Promise<unknown> | undefined;

  async start(stage: Stage): Promise<void> {
    const one = await stage.client("alice", stage.replicas[0]!);
    const other = await stage.client("alice", stage.replicas.at(-1)!);
    const pauseMs = (stage.cell.isBrief ? BRIEF_PAUSE_MS : PAUSE_MS) * stage.slowness;
    this.running = Promise.all([this.work("one", one, other, pauseMs), this.work("other", other, one, pauseMs)]);
    stage.cleanup.defer(() => this.stop());
  }

  /** Stops the writers. None may have met an error, and every acknowledged change must be there. */
  async judge({ shows, changedByClient }: StepContext): Promise<void> {
    await this.stop();
    changedByClient();
    assert.ok(this.errors.length === 0, `The writers met errors:\n${this.errors.join("\n")}`);
    assert.ok(this.files.size === 4, "the writers have not made one whole round");
    let journal = "";
    for (const { offset, line } of this.appends.sort((a, b) => a.offset - b.offset)) {
      assert.equal(offset, journal.length, `the offset of the line ${line}`);
      journal += line;
    }
    const files = Object.fromEntries([...this.files].map(([name, text]) => [name, file(text)]));
    await shows(BUSY, { ".": directory(), "journal.log": file(journal), ...files });
  }

  private async stop(): Promise<void> {
    this.isStopped = true;
    await this.running;
  }

  private async work(name: string, own: SafefileClient, other: SafefileClient, pauseMs: number): Promise<void> {
    let item: string | undefined;
    const replace = async (text: string) => {
      await own.write(`${BUSY}/${name}`, text);
      this.files.set(name, text);
      assert.equal((await other.readText(`${BUSY}/${name}`)).text, text);
    };
    const append = async (line: string) => {
      this.appends.push({ line, offset: Number((await own.append(JOURNAL, line)).offset) });
    };
    const rotate = async (text: string, round: number) => {
      const previous = item;
      const next = `${name}-${round}`;
      await own.write(`${BUSY}/${next}`, text, { ifRevision: 0 });
      this.files.set(next, text);
      item = next;
      if (previous === undefined) return;
      await other.remove(`${BUSY}/${previous}`);
      this.files.delete(previous);
    };
    const changes = [replace, append, rotate];
    for (let round = 0; round < ROUNDS_MAX && this.errors.length < ERRORS_MAX; round++) {
      if (this.isStopped && round >= changes.length) return;
      await changes[round % changes.length]!(`${name} ${round}\n`, round).catch((error: unknown) => {
        this.errors.push(`${new Date().toISOString()} ${name}, round ${round}: ${inspect(error, { depth: 1 })}`);
      });
      await sleep(pauseMs);
    }
  }
}
