import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileError } from "@safefile/client";
import type { Cluster } from "../crash/cluster.js";

export const LOG = "logs/app.log";
const WRITERS = 6;
const ATTEMPTS_MAX = 500;
/** After this time a writer leaves a frozen replica. */
const DEADLINE_MS = 5_000 * Number(process.env.SLOWNESS || 1);

/** A line's length follows from its number, and some cross a page. */
const lineOf = (writer: number, number: number): string =>
  `${writer} ${number} ${"x".repeat(number % 7 === 6 ? 5_000 : number % 50)}.\n`;

/** Checks that `text` has whole lines, and those of each writer in order, once, and at least as many as `counts`. */
export function checkLines(text: string, counts: readonly number[]): void {
  const next = counts.map(() => 0);
  for (const line of text.match(/[^\n]*\n|[^\n]+/g) ?? []) {
    const writer = Number.parseInt(line, 10);
    assert.equal(line, lineOf(writer, next[writer]!++), "I2, I5: a line is torn, repeated or missing");
  }
  for (const [writer, count] of counts.entries()) assert.ok(next[writer]! >= count, "I1: an acknowledged line is lost");
}

/** Writers that append numbered lines in place, and repeat each at the next replica until it is acknowledged. */
export class Writers {
  /** The acknowledged lines of each writer. */
  readonly counts: number[] = Array(WRITERS).fill(0);
  private isStopping = false;
  private readonly done: Promise<unknown>;

  /** One append in `plainEvery` replaces the file. */
  constructor(
    private readonly cluster: Cluster,
    private readonly plainEvery = Number.POSITIVE_INFINITY,
  ) {
    this.done = Promise.all(this.counts.map((_, writer) => this.write(writer)));
    this.done.catch(() => undefined);
  }

  get total(): number {
    return this.counts.reduce((sum, count) => sum + count);
  }

  /** Waits until `lines` more are acknowledged. */
  async advance(lines: number): Promise<void> {
    for (const goal = this.total + lines; this.total < goal; ) await Promise.race([this.done, sleep(5)]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.isStopping = true;
    await this.done;
  }

  private async write(writer: number): Promise<void> {
    for (let failures = 0; !this.isStopping || failures > 0; ) {
      const { clients } = this.cluster;
      const number = this.counts[writer]!;
      const inPlace = (1 + number + 5 * writer) % this.plainEvery !== 0;
      const options = { inPlace, deadlineMs: DEADLINE_MS, requestId: `${writer}-${number}` };
      try {
        const { result } = await clients[(writer + failures) % clients.length]!.append(
          LOG,
          lineOf(writer, number),
          options,
        );
        assert.ok(result.inPlace || !inPlace, `the log was replaced: ${result.warnings}`);
        this.counts[writer] = number + 1;
        failures = 0;
      } catch (error) {
        if (!(error instanceof SafefileError) || error.reason === "INTERNAL" || ++failures > ATTEMPTS_MAX) throw error;
        await sleep(20);
      }
    }
  }
}
