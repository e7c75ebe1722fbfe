import { type ParserLimits, ParserProcess } from "./parser-process.js";

export interface ParsersLimits extends ParserLimits {
  readonly parsersMax: number;
}

/** A caller that needs a parser. `identity` is used for fair queuing, and `signal` cancels the wait. */
export interface Asker {
  readonly identity: string;
  readonly signal: AbortSignal;
}

/**
 * A pool of parser processes. Waiters are served round-robin by identity and never rejected; the limits on concurrent
 * calls bound the queue.
 */
export class Parsers {
  private readonly idle: ParserProcess[] = [];
  /** A queue per identity, in round-robin order. */
  private readonly waiting = new Map<string, Set<() => void>>();
  private inUse = 0;

  constructor(private readonly limits: ParsersLimits) {}

  /** Runs `work` with a parser of its own. */
  async use<T>(work: (parser: ParserProcess) => Promise<T>, asker: Asker): Promise<T> {
    asker.signal.throwIfAborted();
    if (this.inUse < this.limits.parsersMax) this.inUse += 1;
    else await this.turn(asker);
    const parser = this.idle.pop() ?? new ParserProcess(this.limits);
    try {
      return await work(parser);
    } finally {
      this.idle.push(parser);
      if (!this.handOn()) this.inUse -= 1;
    }
  }

  /** Gives a parser to the identity whose turn it is. False if nobody waits. */
  private handOn(): boolean {
    for (const [identity, queue] of this.waiting) {
      this.waiting.delete(identity);
      const [enter] = queue;
      if (!enter) continue;
      enter();
      if (queue.size > 0) this.waiting.set(identity, queue);
      return true;
    }
    return false;
  }

  private turn({ identity, signal }: Asker): Promise<void> {
    const queue = this.waiting.get(identity) ?? new Set();
    this.waiting.set(identity, queue);
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        queue.delete(enter);
        reject(signal.reason);
      };
      const enter = (): void => {
        queue.delete(enter);
        signal.removeEventListener("abort", leave);
        resolve();
      };
      queue.add(enter);
      signal.addEventListener("abort", leave, { once: true });
    });
  }
}
