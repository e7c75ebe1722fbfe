import { work } from "../../admission/work.js";
import { type ParserLimits, ParserProcess } from "./parser-process.js";

export interface ParsersLimits extends ParserLimits {
  readonly parsersMax: number;
}

/** A caller that needs a parser. `identity` is used for fair queuing, and `signal` cancels the wait. */
export interface Asker {
  readonly identity: string;
  readonly signal: AbortSignal;
}

/** A content up to this size may use the spare parser. YAML, the slowest format, takes a fraction of a second for it. */
export const SMALL_BYTES_MAX = 32 * 1024;

/** A place in the pool. Its process starts with its first job. */
interface Slot {
  readonly parser: ParserProcess;
  /** The identity whose job it runs; undefined while it is idle. */
  user: string | undefined;
}

/** Starts a waiting job. */
type Enter = (slot: Slot) => void;
/** The waiting jobs of each identity. The identities are in round-robin order. */
type Queues = Map<string, Set<Enter>>;

/**
 * A pool of parser processes. A caller may use all `parsersMax` of them, so an idle replica throttles nobody. A parse
 * cannot be interrupted, so there is one spare parser for small jobs, which then never wait for large ones. An identity
 * that has all the others does not get it. Callers without a name cannot be told apart, and always may.
 *
 * Waiters are served round-robin by identity and never rejected; the limits on concurrent calls bound the queue.
 */
export class Parsers {
  private readonly regular: readonly Slot[];
  private readonly spare: Slot;
  private readonly waiting: Queues = new Map();
  /** The small jobs among `waiting`. They take whichever parser is free first. */
  private readonly waitingSmall: Queues = new Map();

  constructor(limits: ParsersLimits) {
    const slot = (): Slot => ({ parser: new ParserProcess(limits), user: undefined });
    this.regular = Array.from({ length: limits.parsersMax }, slot);
    this.spare = slot();
  }

  /** Runs `job` with a parser of its own. Its time counts as work of the caller. */
  async use<T>(job: (parser: ParserProcess) => Promise<T>, asker: Asker, isSmall: boolean): Promise<T> {
    const slot = await this.turn(asker, isSmall);
    const beganMs = performance.now();
    try {
      return await job(slot.parser);
    } finally {
      work.charge(asker.identity, 1_000 * (performance.now() - beganMs));
      slot.user = undefined;
      this.serve();
    }
  }

  /** Gives the idle parsers to the identities whose turn it is. */
  private serve(): void {
    for (const slot of this.regular) handOn(slot, this.waiting, () => true);
    const leavesOne = (identity: string) => identity === "" || this.regular.some(({ user }) => user !== identity);
    handOn(this.spare, this.waitingSmall, leavesOne);
  }

  private turn({ identity, signal }: Asker, isSmall: boolean): Promise<Slot> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<Slot>();
    const joined = isSmall ? [this.waiting, this.waitingSmall] : [this.waiting];
    const leave = (): void => {
      signal.removeEventListener("abort", abort);
      for (const queues of joined) {
        const queue = queues.get(identity);
        if (queue?.delete(enter) && queue.size === 0) queues.delete(identity);
      }
    };
    const abort = (): void => {
      leave();
      reject(signal.reason);
    };
    const enter: Enter = (slot) => {
      leave();
      slot.user = identity;
      resolve(slot);
    };
    for (const queues of joined) queues.set(identity, (queues.get(identity) ?? new Set()).add(enter));
    signal.addEventListener("abort", abort);
    this.serve();
    return promise;
  }
}

/** If `slot` is idle, starts the next job of the first identity that may have it, and moves that identity to the end. */
function handOn(slot: Slot, queues: Queues, mayHave: (identity: string) => boolean): void {
  if (slot.user !== undefined) return;
  for (const [identity, queue] of queues) {
    if (!mayHave(identity)) continue;
    const [enter] = queue;
    enter?.(slot);
    if (queues.delete(identity)) queues.set(identity, queue);
    return;
  }
}
