import { setTimeout as sleep } from "node:timers/promises";
import {
  type ChangesPage,
  type ChangesTail,
  entriesOf,
  type FeedPosition,
  type LogEntry,
  sameLog,
} from "../../index/redis/changes.js";
import { Emitter } from "../../model/async/emitter.js";
import { waitFor } from "../../model/async/waiting.js";

/** Receives changes from the feed. Its methods must not block, since the feed serves all watches of the replica. */
export interface FeedListener {
  /** Receives new changes. With them, the listener has received everything up to `position`. */
  hear(hints: readonly LogEntry[], position: FeedPosition): void;
  /** Reports a gap: changes up to `position` may be missing. The feed continues after it. */
  miss(position: FeedPosition): void;
}

/** The part of the index that the feed uses. */
export interface ChangesSource {
  followChanges(waitMsMax: number): Pick<ChangesTail, "end" | "after" | "close">;
  /** Called when the index is missing, so that a replica rebuilds it. */
  readonly missing: Emitter;
}

const PAGE_MAX = 1_000;
/** How long one read waits for changes. A rebuild of the index is noticed between two reads. */
const WAIT_MS = 500;
const RETRY_MS = 100;
/** How many queued changes, and how many sent revisions, all watches together keep in memory (I14). */
const KEPT_MAX = 250_000;
const SHARE_MIN = 32;

/**
 * Tails the change log in Redis, and passes the changes to all watches of this replica. It has four states:
 *
 * - Idle: there are no listeners, and no connection. The first `listen` starts the loop `follow`.
 * - Starting: `position` is undefined until Redis has reported the end of its log. `listen` waits for that.
 * - Following: each batch of changes goes to all listeners. If a restart of Redis or a rebuild of the index replaces
 *   the log, the listeners are told of a gap.
 * - Failing: `answering` is false, and the read is retried until Redis answers.
 *
 * When the last listener has left, the feed is idle again.
 */
export class Feed {
  /** Emits each page with the position before it. A subscriber does not keep the feed running. */
  readonly heard = new Emitter<[after: FeedPosition, page: ChangesPage]>();
  private readonly listeners = new Set<FeedListener>();
  private position: FeedPosition | undefined;
  private begun = Promise.withResolvers<void>();
  private running: Promise<void> | undefined;
  private answering = false;
  /** Why the last read from Redis failed. Undefined if it was answered. */
  failure: unknown;

  constructor(
    private readonly source: ChangesSource,
    private readonly onError: (error: unknown) => void,
  ) {}

  /** Whether the last read from Redis succeeded, so that silence means that nothing has changed. */
  get isCurrent(): boolean {
    return this.answering;
  }

  /** Each watch's share of `KEPT_MAX`. */
  get share(): number {
    return Math.max(SHARE_MIN, Math.floor(KEPT_MAX / Math.max(1, this.listeners.size)));
  }

  /** Subscribes `listener` to all changes after the returned position. Disposing of the result unsubscribes it. */
  async listen(listener: FeedListener, signal: AbortSignal): Promise<FeedPosition & Disposable> {
    this.listeners.add(listener);
    const end = (): void => void this.listeners.delete(listener);
    this.running ??= this.follow();
    await waitFor(this.begun.promise, Infinity, signal);
    if (!this.position) {
      end();
      throw signal.reason;
    }
    return { ...this.position, [Symbol.dispose]: end };
  }

  private async follow(): Promise<void> {
    const tail = this.source.followChanges(WAIT_MS);
    try {
      while (this.listeners.size > 0) {
        try {
          await this.poll(tail);
          this.failure = undefined;
        } catch (error) {
          this.failure = error;
          if (this.answering) this.onError(error);
          this.answering = false;
          await sleep(RETRY_MS);
        }
      }
    } finally {
      tail.close();
      this.position = this.failure = undefined;
      this.answering = false;
      this.begun = Promise.withResolvers();
      this.running = undefined;
    }
  }

  private async poll(tail: Pick<ChangesTail, "end" | "after">): Promise<void> {
    const after = this.position;
    const page = after && (await tail.after(after, PAGE_MAX, WAIT_MS));
    if (!page) return await this.begin(tail);
    this.heard.emit(after, page);
    this.notify(page);
  }

  private notify(page: ChangesPage): void {
    const { position, missed } = page;
    const hints = entriesOf(page);
    this.answering = true;
    this.position = position;
    for (const listener of this.listeners) {
      if (missed) listener.miss({ ...position, sequence: (hints[0]?.sequence ?? position.sequence + 1) - 1 });
      listener.hear(hints, position);
    }
  }

  /**
   * Starts following at the end of the log. If this log has replaced an older one, changes in between are lost, so the
   * listeners are told of a gap.
   */
  private async begin(tail: Pick<ChangesTail, "end">): Promise<void> {
    const position = await tail.end();
    if (!position) {
      this.answering = false;
      this.source.missing.emit();
      await sleep(RETRY_MS);
      return;
    }
    const before = this.position;
    this.answering = true;
    if (before && sameLog(before, position)) return;
    this.position = position;
    if (!before) this.begun.resolve();
    else for (const listener of this.listeners) listener.miss(position);
  }
}
