import type { FeedPosition, LogEntry } from "../../index/redis/changes.js";
import { waitFor } from "../../model/async/waiting.js";
import type { FeedListener } from "./feed.js";
import { isWanted, type WatchScope } from "./scope.js";

/**
 * A range of changes that did not fit in a watch's queue. The watch reads them later from the change log in Redis,
 * which still has them unless the watch is far behind.
 */
export interface Overflow {
  readonly after: FeedPosition;
  until: number;
}

export type InboxItem = { readonly hint: LogEntry } | { readonly gap: FeedPosition } | Overflow;

/**
 * The bounded queue of one watch. Once it is full, it stores only the range of log positions that a slow caller has yet
 * to get (I14).
 */
export class Inbox implements FeedListener {
  private waiting: InboxItem[] = [];
  private wake: (() => void) | undefined;
  /** All changes up to this position have been received. */
  private heard: FeedPosition | undefined;

  constructor(
    private readonly scope: WatchScope,
    private readonly arrivalsMax: number,
    private readonly share = (): number => Infinity,
  ) {}

  hear(hints: readonly LogEntry[], position: FeedPosition): void {
    this.heard = position;
    for (const hint of hints) {
      if (!isWanted(this.scope, hint)) continue;
      const last = this.waiting.at(-1);
      if (last && "until" in last) last.until = hint.sequence;
      else if (this.waiting.length < Math.min(this.arrivalsMax, this.share())) this.waiting.push({ hint });
      else this.waiting.push({ after: { ...position, sequence: hint.sequence - 1 }, until: hint.sequence });
    }
    if (this.waiting.length > 0) this.wake?.();
  }

  miss(position: FeedPosition): void {
    this.heard = position;
    // Changes were missed, so the client gets a *gap* event, which tells it to list the files again. That listing also
    // shows the effects of the queued changes, so drop them.
    this.waiting = [{ gap: position }];
    this.wake?.();
  }

  get position(): FeedPosition | undefined {
    return this.heard;
  }

  get isEmpty(): boolean {
    return this.waiting.length === 0;
  }

  take(): InboxItem | undefined {
    return this.waiting.shift();
  }

  /** Resolves when the queue is not empty, when `ms` have passed, or when `signal` is aborted. */
  async wait(ms: number, signal: AbortSignal): Promise<void> {
    if (this.waiting.length > 0 || signal.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.wake = resolve;
    await waitFor(promise, ms, signal);
    this.wake = undefined;
  }
}
