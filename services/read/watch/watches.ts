import { DrainingError, IndexUnavailableError } from "../../errors/index.js";
import type { ChangesReader, FeedPosition } from "../../index/redis/changes.js";
import type { ChangeChains } from "./chains.js";
import type { Feed } from "./feed.js";
import type { WatchScope } from "./scope.js";
import { type WatchEvent, Watcher } from "./watcher.js";

export interface WatchLimits {
  readonly watchBufferMax: number;
  readonly watchHeartbeatMs: number;
  /** How long a new watch waits for Redis before its first event. After that it fails with INDEX_UNAVAILABLE. */
  readonly indexTimeoutMs: number;
}

/** Runs the WatchFiles calls of this replica. */
export class Watches {
  private readonly leaving = new AbortController();

  constructor(
    private readonly feed: Feed,
    private readonly changes: ChangesReader,
    private readonly chains: ChangeChains,
    private readonly limits: WatchLimits,
    private readonly onError: (error: unknown) => void,
    /** Resolves when the change log in Redis contains every change that this replica has acknowledged to a client. */
    private readonly caughtUp: (signal: AbortSignal) => Promise<void>,
  ) {}

  /** The reason while the running watches cannot learn of changes. */
  get outage(): IndexUnavailableError | undefined {
    return this.feed.isCurrent ? undefined : new IndexUnavailableError(this.feed.failure);
  }

  /** Yields the changes in `scope` after `from`, or new ones only, until `signal` is aborted. */
  async *watch(scope: WatchScope, from: FeedPosition | undefined, signal: AbortSignal): AsyncGenerator<WatchEvent> {
    const { indexTimeoutMs } = this.limits;
    if (this.leaving.signal.aborted) throw new DrainingError();
    const ended = new AbortController();
    const end = (): void => ended.abort(this.leaving.signal.aborted ? new DrainingError() : signal.reason);
    for (const each of [signal, this.leaving.signal]) each.addEventListener("abort", end, { once: true });
    if (signal.aborted) end();
    const slow = setTimeout(() => ended.abort(new IndexUnavailableError(this.feed.failure)), indexTimeoutMs);
    try {
      // A new watch starts at the end of the log, which is written asynchronously. Wait for the log to catch up, or the
      // watch would report changes that its caller made before starting it.
      if (!from) await this.caughtUp(ended.signal);
      const watcher = new Watcher(this.feed, this.changes, this.chains, scope, this.limits, this.onError);
      for await (const event of watcher.run(from, ended.signal)) {
        clearTimeout(slow);
        yield event;
      }
      if (ended.signal.aborted) throw ended.signal.reason;
    } finally {
      clearTimeout(slow);
      for (const each of [signal, this.leaving.signal]) each.removeEventListener("abort", end);
      // Ends waits of the watcher that are still pending.
      ended.abort(signal.reason);
    }
  }

  /** Ends all watches and refuses new ones, so that their callers resume on another replica. */
  close(): void {
    this.leaving.abort();
  }
}
