import { LRUCache } from "lru-cache";
import { type CaptureMarker, type ChangesPage, type FeedPosition, sameLog } from "../../../index/redis/changes.js";
import { entriesAtMost } from "../../../model/cache-limit.js";
import { type FilePath, treesAbove } from "../../../model/paths/path.js";

/** The default of `watchersMax`. A tree beyond it only costs reads from Redis. */
const TREES_MAX = 4_096;
const TREE_PATHS_MAX = 1_000;
/** Once all trees together keep this many paths, each keeps only a few. */
const PATHS_MAX = 30_000;
const TREE_PATHS_MIN = 4;
const CAPTURES_MAX = 1_000;

interface TreeLog {
  /** The paths are complete after this sequence. */
  from: number;
  /** The sequence of each path's last change, the oldest first. */
  readonly paths: Map<FilePath, number>;
}

/** What the log has for one tree between two sequences. */
export interface KeptChanges {
  readonly from: number;
  readonly until: number;
  readonly paths: ReadonlyMap<FilePath, number>;
  readonly captures: readonly CaptureMarker[];
}

/**
 * Keeps the part of the log of changes that concerns the trees which were read lately. It gets its pages from the feed
 * of the watches, which every follower keeps running. So a delta does not read the changes of other trees from Redis.
 */
export class TreeLogs {
  private paths = 0;
  private readonly trees = new LRUCache<string, TreeLog>({
    ...entriesAtMost(TREES_MAX),
    dispose: ({ paths }) => {
      this.paths -= paths.size;
    },
  });
  private captures: CaptureMarker[] = [];
  /** All entries after `from` and up to `position` were heard. */
  private from = 0;
  private position: FeedPosition | undefined;

  /** Takes the page that follows `after` in the log. */
  hear(after: FeedPosition, { position, hints, captures, missed }: ChangesPage): void {
    if (missed) this.begin(position);
    else if (!this.position || !sameLog(this.position, after) || this.position.sequence !== after.sequence)
      this.begin(after);
    this.position = position;
    this.captures.push(...captures);
    for (const { sequence } of this.captures.splice(0, this.captures.length - CAPTURES_MAX))
      this.from = Math.max(this.from, sequence);
    if (this.trees.size === 0) return;
    for (const { path, sequence } of hints)
      for (const tree of [path, ...treesAbove(path)]) {
        const log = this.trees.peek(tree);
        if (log) this.add(log, path, sequence);
      }
  }

  /** Begins or continues to keep the changes of `tree`. */
  keep(tree: string): void {
    if (!this.trees.get(tree)) this.trees.set(tree, { from: this.position?.sequence ?? 0, paths: new Map() });
  }

  /** Undefined if nothing is known of `tree` in the log of `position`. Use the result before the next `await`. */
  of(tree: string, position: FeedPosition): KeptChanges | undefined {
    const log = this.trees.peek(tree);
    if (!log || !this.position || !sameLog(this.position, position)) return undefined;
    const from = Math.max(this.from, log.from);
    return { from, until: this.position.sequence, paths: log.paths, captures: this.captures };
  }

  private begin({ sequence }: FeedPosition): void {
    this.from = sequence;
    this.captures = [];
    this.paths = 0;
    for (const log of this.trees.values()) {
      log.from = sequence;
      log.paths.clear();
    }
  }

  private add(log: TreeLog, path: FilePath, sequence: number): void {
    if (!log.paths.delete(path)) this.paths += 1;
    log.paths.set(path, sequence);
    for (const [oldest, last] of log.paths) {
      if (log.paths.size <= (this.paths > PATHS_MAX ? TREE_PATHS_MIN : TREE_PATHS_MAX)) return;
      log.paths.delete(oldest);
      log.from = Math.max(log.from, last);
      this.paths -= 1;
    }
  }
}
