import { type ParserLimits, ParserProcess } from "./parser-process.js";

export interface ParsersLimits extends ParserLimits {
  readonly parsersMax: number;
}

/** Lends out parser processes, first come, first served. The limits on calls bound how many wait. */
export class Parsers {
  private readonly idle: ParserProcess[] = [];
  private readonly waiting = new Set<() => void>();
  private lent = 0;

  constructor(private readonly limits: ParsersLimits) {}

  /** Runs `work` with a parser of its own. `signal` ends the wait for one. */
  async use<T>(work: (parser: ParserProcess) => Promise<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    if (this.lent < this.limits.parsersMax) this.lent += 1;
    else await this.turn(signal);
    const parser = this.idle.pop() ?? new ParserProcess(this.limits);
    try {
      return await work(parser);
    } finally {
      this.idle.push(parser);
      const [next] = this.waiting;
      if (next) next();
      else this.lent -= 1;
    }
  }

  private turn(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.waiting.delete(enter);
        reject(signal?.reason);
      };
      const enter = (): void => {
        this.waiting.delete(enter);
        signal?.removeEventListener("abort", leave);
        resolve();
      };
      this.waiting.add(enter);
      signal?.addEventListener("abort", leave, { once: true });
    });
  }
}
