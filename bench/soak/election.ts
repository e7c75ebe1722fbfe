import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileClient, type Term } from "@safefile/client";
import type { Rng } from "../../test/locks/leases/rng.js";
import { LEADER } from "./guards.js";
import { AGAIN_MS, passes, type Retrier } from "./retrier.js";
import { Violation } from "./violation.js";

export const CANDIDATES = 3;
const TERMS = `${LEADER}/terms.log`;
const WRITE_MS = 1_000;
const WRITES_A_TERM_MAX = 20;
/** The share of terms whose lock ends without the leader's knowledge, as it does for a frozen leader. */
const DEPOSED_ODDS = 0.5;
/** Long enough for the next leader to write, and too short for most deposed ones to learn of their loss. */
const LATE_MS = 2_000;
/** A kill may leave a lock without a holder for `lockTtlMs`, and the file's lease for `leaseMs`. */
const PAUSE_MS_MAX = 60_000;

/** Each line begins with a fencing token and the number of its term. Only a higher token may begin another term. */
export function compareTerms(lines: readonly string[], acknowledged: readonly string[]): void {
  lines.forEach((line, at) => {
    const [[token, term], [tokenBefore, termBefore]] = [line.split(" "), (lines[at - 1] ?? "0 0").split(" ")];
    if (term === termBefore ? token !== tokenBefore : !(Number(token) > Number(tokenBefore)))
      throw Violation.at(TERMS, `term ${termBefore} under token ${tokenBefore}`, `then "${line}"`);
  });
  const found = new Set(lines);
  if (found.size < lines.length) throw Violation.at(TERMS, "each line once", `${lines.length - found.size} repeats`);
  for (const line of acknowledged) if (!found.has(line)) throw Violation.at(TERMS, `"${line}"`, "no such line");
}

/** Candidates that take turns by `lead`. Each leader adds lines to one file, which so shows the order of all writes. */
export class Election {
  terms = 0;
  /** The writes of deposed leaders that were refused. */
  fenced = 0;
  /** The longest time without a write of any leader. */
  pauseMsMax = 0;
  readonly acknowledged: string[] = [];
  private writtenMs = performance.now();

  constructor(
    private readonly volume: string,
    private readonly connect: () => SafefileClient,
    /** Has the identity of the candidates. */
    private readonly retrier: Retrier,
    private readonly rng: Rng,
  ) {}

  /** Goes on until a leader has written after `stop`, and so after the last kill. */
  async run(stop: AbortSignal): Promise<void> {
    const end = new AbortController();
    const standing = Array.from({ length: CANDIDATES }, () => this.stand(end.signal));
    await Promise.all([...standing, this.watch(stop).finally(() => end.abort())]);
    compareTerms((await readFile(join(this.volume, TERMS), "utf8")).trimEnd().split("\n"), this.acknowledged);
  }

  private async watch(stop: AbortSignal): Promise<void> {
    for (let runningMs = 0; !stop.aborted || this.writtenMs <= runningMs; await sleep(AGAIN_MS)) {
      if (!stop.aborted) runningMs = performance.now();
      this.pauseMsMax = Math.max(this.pauseMsMax, performance.now() - this.writtenMs);
      if (this.pauseMsMax > PAUSE_MS_MAX) throw Violation.at(TERMS, `a leader within ${PAUSE_MS_MAX} ms`, "no write");
    }
  }

  private async stand(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // A lasting client would end up at the replica that is never killed.
      using client = this.connect();
      // Without a handler, `lead` would print each loss of the lock.
      await client
        .lead(`${LEADER}/lock`, (term) => this.serve(client, term), { signal, onTrouble: () => undefined })
        .catch((error: unknown) => {
          if (!passes(error) && !(signal.aborted && isReason(error, "LOCK_LOST"))) throw error;
        });
    }
  }

  private async serve(client: SafefileClient, { fencingToken, lockId, signal }: Term): Promise<void> {
    const name = `${fencingToken} ${++this.terms}`;
    const write = (line: string) => client.append(TERMS, `${line}\n`, { inPlace: true });
    for (let left = 1 + this.rng.below(WRITES_A_TERM_MAX); left > 0 && !signal.aborted; left--) {
      await write(`${name} ${left}`);
      this.acknowledged.push(`${name} ${left}`);
      this.writtenMs = performance.now();
      await sleep(WRITE_MS);
    }
    if (signal.aborted || !this.rng.chance(DEPOSED_ODDS)) return;
    await this.retrier.call(TERMS, (other) => other.locks.release(lockId));
    await sleep(LATE_MS);
    await write(`${name} late`).catch((error: unknown) => {
      if (isReason(error, "LOCK_LOST")) this.fenced += 1;
      throw error;
    });
    throw Violation.at(TERMS, `the lock with token ${fencingToken} has ended`, "a later write under it");
  }
}
