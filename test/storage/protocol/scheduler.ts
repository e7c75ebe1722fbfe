/**
 * Runs several actors one file-system call at a time, in an order that a seed determines. An actor may stop forever
 * before any of its calls, like a killed or paused process.
 */
export class Scheduler {
  private readonly waiting = new Map<number, (() => void)[]>();
  private readonly running = new Set<number>();
  private changed = Promise.withResolvers<void>();
  steps = 0;

  constructor(private readonly random: () => number) {}

  /** Starts an actor. It must make its calls through `gate`. */
  start(actor: number, work: () => Promise<void>): void {
    this.running.add(actor);
    work().then(
      () => this.end(actor),
      (error: unknown) => this.fail(actor, error),
    );
  }

  private failure: unknown;

  private fail(actor: number, error: unknown): void {
    this.failure ??= error;
    this.end(actor);
  }

  private end(actor: number): void {
    this.running.delete(actor);
    this.waiting.delete(actor);
    this.notify();
  }

  private notify(): void {
    this.changed.resolve();
    this.changed = Promise.withResolvers<void>();
  }

  /** Wraps `target` so that each call to it waits for the actor's turn. */
  gate<T extends object>(actor: number, target: T): T {
    const wrap = (value: unknown): unknown =>
      typeof value === "object" && value !== null ? this.gate(actor, value) : value;
    return new Proxy(target, {
      get: (object, key) => {
        const value: unknown = Reflect.get(object, key, object);
        if (typeof value !== "function" || key === "control") return value;
        return async (...call: unknown[]) => {
          if (key !== Symbol.asyncDispose) await this.turn(actor);
          const result: unknown = await Reflect.apply(value, object, call);
          return ["create", "hold", "openRead", "openFollowed", "openWrite"].includes(String(key))
            ? wrap(result)
            : result;
        };
      },
    });
  }

  /** Waits for a turn of the actor. */
  turn(actor: number): Promise<void> {
    return new Promise((resolve) => {
      this.waiting.set(actor, [...(this.waiting.get(actor) ?? []), resolve]);
      this.notify();
    });
  }

  /**
   * Runs the actors until each has ended or stopped forever. `stop` decides before each call whether the actor stops.
   */
  async run(stop: () => boolean): Promise<void> {
    for (;;) {
      while ([...this.running].some((actor) => !this.waiting.has(actor)) && !this.failure) await this.changed.promise;
      if (this.failure) throw this.failure;
      const ready = [...this.running];
      if (ready.length === 0) return;
      const actor = ready[Math.floor(this.random() * ready.length)] as number;
      if (stop()) {
        this.running.delete(actor);
        continue;
      }
      const [next, ...rest] = this.waiting.get(actor) ?? [];
      if (rest.length > 0) this.waiting.set(actor, rest);
      else this.waiting.delete(actor);
      this.steps += 1;
      next?.();
    }
  }
}

/** Mulberry32: a small generator that gives the same numbers on every platform. */
export function randomFrom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
