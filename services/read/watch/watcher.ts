import { LRUCache } from "lru-cache";
import { IndexUnavailableError } from "../../errors/index.js";
import {
  type CaptureMarker,
  type ChangesReader,
  entriesOf,
  type FeedPosition,
  sameLog,
} from "../../index/redis/changes.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import { type Head, isDamage } from "../../storage/protocol/heads.js";
import { revisionsOf } from "../query/revisions.js";
import type { ChangeChains } from "./chains.js";
import type { Feed } from "./feed.js";
import { Inbox, type Overflow } from "./inbox.js";
import { OperationEnds, type WatchedChange } from "./operation-ends.js";
import { isWanted, type WatchScope } from "./scope.js";

/** For at most this many paths a watch remembers the revision that it has sent last. */
const PATHS_MAX = 10_000;

/** `position` becomes the event's resume token: a later watch continues after it. */
export type WatchEvent =
  | {
      readonly kind: "change";
      readonly position: FeedPosition;
      readonly revision: RevisionInfo;
      /** For a file in the release directory of a deploy: its path through the deploy's symbolic link. */
      readonly shownPath?: FilePath;
      /**
       * Whether no other change of this operation will follow. Call it before taking the next event. A consumer that
       * drops events says by `isReported` which paths it keeps.
       */
      endsOperation(isReported?: (path: FilePath) => boolean): Promise<boolean>;
    }
  | { readonly kind: "gap" | "heartbeat"; readonly position: FeedPosition };

/**
 * Redis may announce a revision whose predecessors the watch has not sent. The watch then reads up to this many of them
 * from the volume. If more are missing, it sends a *gap* event, which tells the client to list the files again.
 */
const FILLED_MAX = 1_000;
const PAGE_MAX = 500;

/**
 * Runs one watch, and sends each path's revisions in order. Changes come from a log in Redis. The *feed* tails that log
 * for all watches of the replica, and puts new changes into each watch's bounded queue, its *inbox*.
 *
 * 1. With a resume token, `catchUp` reads the log from the token's position to the end.
 * 2. The watch subscribes to the feed, and reads from the log what was added between step 1 and the subscription.
 * 3. `run` sends the changes from the inbox, and heartbeats while the inbox is empty. Changes that did not fit into the
 *    inbox are read from the log.
 *
 * If changes may have been missed in any step, the client gets a gap event.
 */
export class Watcher {
  private readonly inbox: Inbox;
  private readonly ends: OperationEnds;
  /** The position of the last change that was sent. */
  private reached: FeedPosition | undefined;
  /**
   * The last revision sent for each path. `deliver` needs it to notice revisions that Redis did not announce. So this
   * is a plain LRU cache, and not one of those that shrink under memory pressure (memory/cache.ts).
   */
  private readonly sent = new LRUCache<FilePath, { readonly revision: number; readonly timeMs: number }>({
    maxSize: PATHS_MAX,
    sizeCalculation: () => 1,
  });

  constructor(
    private readonly feed: Feed,
    private readonly changes: ChangesReader,
    private readonly chains: ChangeChains,
    private readonly scope: WatchScope,
    private readonly limits: { readonly watchBufferMax: number; readonly watchHeartbeatMs: number },
    private readonly onError: (error: unknown) => void,
  ) {
    this.inbox = new Inbox(scope, limits.watchBufferMax, () => feed.share);
    this.ends = new OperationEnds(changes, chains, scope, (change) => this.wasSent(change));
  }

  async *run(from: FeedPosition | undefined, signal: AbortSignal): AsyncGenerator<WatchEvent> {
    if (from) this.ends.startAt(from);
    const at = from && (yield* this.catchUp(from, signal));
    using heard = await this.feed.listen(this.inbox, signal);
    // Without a token, the watch begins at the end of the log. The feed may lag and still deliver older changes, which
    // the loop below skips.
    let position = at ?? (await this.now());
    if (at) {
      // Send the changes that were logged after `catchUp` ended, but before the subscription. Later ones are in the
      // inbox.
      const missing = sameLog(at, heard) ? yield* this.pages(at, signal, heard.sequence) : undefined;
      position = missing ?? { generation: heard.generation, run: heard.run, sequence: heard.sequence };
      if (!missing) yield this.gap(position);
    } else this.ends.startAt(position);
    yield { kind: "heartbeat", position };
    const begin = position;
    // The time of the next heartbeat outlasts a wait that ends before it: Node's timers can fire a millisecond early.
    let beatMs: number | undefined;
    while (!signal.aborted) {
      if (this.ends.isFull || (this.inbox.isEmpty && this.ends.dueInMs === 0)) yield* this.finishOverdue();
      const item = this.inbox.take();
      if (item) beatMs = undefined;
      if (!item) {
        beatMs ??= performance.now() + this.limits.watchHeartbeatMs;
        await this.inbox.wait(Math.min(Math.max(0, beatMs - performance.now()), this.ends.dueInMs), signal);
        // Send a heartbeat only if the inbox is still empty. Its resume token would point past a change that has just
        // arrived, and a resumed watch would miss that change.
        if (signal.aborted || !this.inbox.isEmpty || performance.now() < beatMs) continue;
        beatMs = undefined;
        const quiet = this.inbox.position ?? begin;
        // While Redis does not answer, silence does not mean that nothing has changed, so no heartbeat is sent.
        if (this.feed.isCurrent) yield { kind: "heartbeat", position: later(begin, quiet) };
      } else if ("gap" in item) yield this.gap(item.gap);
      else if ("until" in item) yield* this.overflow(item, begin, signal);
      else {
        const { generation, run } = this.inbox.position ?? begin;
        const isOld = sameLog(begin, { generation, run, sequence: 0 }) && item.hint.sequence <= begin.sequence;
        if (!isOld) yield* this.deliver(item.hint, { generation, run, sequence: item.hint.sequence });
      }
    }
  }

  /** Sends the changes that did not fit in the inbox, such as those of a large transaction. */
  private async *overflow(
    { after, until }: Overflow,
    begin: FeedPosition,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent> {
    try {
      if (yield* this.pages(later(begin, after), signal, until)) return;
    } catch (error) {
      // A failure of Redis does not end the watch. The caller gets a gap instead.
      if (!(error instanceof IndexUnavailableError)) throw error;
    }
    yield this.gap({ ...after, sequence: until });
  }

  /** Sends what the log holds after the token `from`, and returns the position reached. */
  private async *catchUp(from: FeedPosition, signal: AbortSignal): AsyncGenerator<WatchEvent, FeedPosition> {
    const end = await this.now();
    if (sameLog(from, end) && from.sequence <= end.sequence) {
      const reached = yield* this.pages(from, signal, end.sequence);
      if (reached) return reached;
    }
    // The token belongs to an older log, or its position does not exist in this one.
    const position = await this.now();
    yield this.gap(position);
    return position;
  }

  /** Sends the changes from `from` up to `until`. Returns undefined when the log was replaced meanwhile. */
  private async *pages(
    from: FeedPosition,
    signal: AbortSignal,
    until: number,
  ): AsyncGenerator<WatchEvent, FeedPosition | undefined> {
    let position = from;
    while (position.sequence < until && !signal.aborted) {
      const page = await this.changes.after(position, PAGE_MAX);
      if (!page) return undefined;
      const hints = entriesOf(page);
      if (page.missed)
        yield this.gap({
          ...position,
          sequence: Math.min(until, (hints[0]?.sequence ?? page.position.sequence + 1) - 1),
        });
      for (const hint of hints) {
        if (hint.sequence > until) return { ...position, sequence: until };
        if (isWanted(this.scope, hint)) yield* this.deliver(hint, { ...position, sequence: hint.sequence });
      }
      if (page.position.sequence === position.sequence) return position;
      position = page.position;
    }
    return position;
  }

  private async now(): Promise<FeedPosition> {
    const position = await this.changes.end();
    if (!position) throw new IndexUnavailableError();
    return position;
  }

  /** After a gap the caller lists the files again, so the record of sent revisions is cleared. */
  private gap(position: FeedPosition): WatchEvent {
    this.sent.clear();
    this.ends.startAt(position);
    return { kind: "gap", position };
  }

  /** Sends the rest of an operation that the log has only in part, as when its replica has died. */
  private async *finishOverdue(): AsyncGenerator<WatchEvent> {
    for (const change of this.ends.overdue()) {
      if (!this.reached || (await this.wasSent(change))) continue;
      yield* this.deliver(change, this.reached);
      // The log may have had this change, and later ones, before the watch began. The path's last event must not be old.
      const newest = await this.chains.newest(change.path);
      if (newest) yield* this.deliver(newest, this.reached);
    }
  }

  /**
   * A revision number that was already sent usually means a duplicate announcement. But numbering restarts at 1 after a
   * path's history is removed, so the change must not be newer by its time either.
   */
  private async wasSent({ path, operation, revision }: WatchedChange): Promise<boolean> {
    const sent = this.sent.get(path);
    if (!sent || revision > sent.revision) return false;
    return (await this.chains.timeOf(path, operation, revision)) <= sent.timeMs;
  }

  /** Reads the announced change from the volume and sends it, after revisions of its path that were not sent yet. */
  private async *deliver(hint: WatchedChange | CaptureMarker, position: FeedPosition): AsyncGenerator<WatchEvent> {
    if ("tree" in hint) return yield this.gap(position);
    const { path } = hint;
    const sent = this.sent.get(path);
    const isBehind = sent !== undefined && hint.revision <= sent.revision;
    if (isBehind && (await this.wasSent(hint))) return;
    this.reached = position;
    const last = isBehind ? 0 : sent?.revision;
    let revisions: RevisionInfo[] | undefined;
    try {
      const head = await this.chains.find(path, hint.operation, hint.revision);
      if (!head) {
        this.onError(
          new Error(
            `the index names operation ${hint.operation} for revision ${hint.revision} of a path, but the path's history does not; the change was not sent to watches`,
          ),
        );
        return;
      }
      const before = last === undefined ? [] : await this.chains.between(last, head, FILLED_MAX);
      if (!before) yield this.gap({ ...position, sequence: position.sequence - 1 });
      revisions = [...(before ?? []), head].flatMap((each: Head) => revisionsOf(path, each));
    } catch (error) {
      if (!isDamage(error)) throw error;
      // A record is damaged, so the change cannot be sent. Send a gap event instead, which makes the client list the
      // files again. The damage is reported to operators elsewhere.
      this.onError(error);
      yield this.gap(position);
      return;
    }
    const due = revisions.filter(({ revision }) => revision > (last ?? 0));
    for (const [at, revision] of due.entries()) {
      // One log entry can yield several revisions, but a resume token can name only a whole entry. So only the last
      // revision gets this entry's position, and the others get the previous one. A client that resumes in the middle
      // then receives the entry again, instead of missing its remaining revisions.
      const sequence = position.sequence - (at < due.length - 1 ? 1 : 0);
      const timeMs = Math.max(revision.record.timeMs, this.sent.get(path)?.timeMs ?? 0);
      this.sent.set(path, { revision: revision.revision, timeMs });
      while (this.sent.size > this.feed.share) this.sent.pop();
      // Skip a revision that only updates a directory's mtime. It is a side effect of changes to the directory's
      // entries, which have their own events.
      if (revision.isMinor && !revision.content) continue;
      // Another program's change comes right before the change that has found it, and has the same operation.
      const isFollowed = due[at + 1]?.operation === revision.operation;
      const endsOperation = async (isReported = (_: FilePath) => true) =>
        !isFollowed && (await this.ends.isLast(revision, isReported));
      yield { kind: "change", position: { ...position, sequence }, revision, endsOperation };
    }
  }
}

/** The later of two positions. Positions in different logs cannot be compared, and then `now` is returned. */
const later = (begin: FeedPosition, now: FeedPosition): FeedPosition =>
  sameLog(begin, now) && begin.sequence > now.sequence ? begin : now;
