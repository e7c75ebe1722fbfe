import { IndexUnavailableError } from "../../errors/index.js";
import type { ChangesPage, ChangesReader, FeedPosition } from "../../index/redis/changes.js";
import { SingleFlights } from "../../model/async/serial.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { ChangeKey } from "../../storage/journal/packed.js";
import type { ChangeChains } from "./chains.js";
import { isInScope, type WatchScope } from "./scope.js";

/** How many changes of other operations are expected between those of one operation in the log. */
const INTERLEAVED_MAX = 256;
/** How long a watch waits for the log to bring the rest of an operation. It then takes the rest from the volume. */
const OVERDUE_MS = 2_000;
/** With more unfinished operations, the oldest is overdue at once. */
const OPEN_MAX = 1_000;

/** The followers of a tree begin at the same position, and meet the same operation together. */
const earlierPages = new SingleFlights<ChangesPage | undefined>();

export type WatchedChange = Required<ChangeKey>;

/**
 * Finds out whether a change is the last of its operation that one watch reports. The log cannot say that: each watch
 * sees other paths, and several replicas may log parts of one operation. So the operation's record is searched for a
 * change that is still to come.
 */
export class OperationEnds {
  /** The operations with a change still to come, the oldest first. None of the first `done` changes will come. */
  private readonly open = new Map<
    OperationId,
    { readonly changes: readonly WatchedChange[]; done: number; readonly dueMs: number }
  >();
  private start: FeedPosition | undefined;
  /** The changes of the scope among the last `count` entries of the log before `start`. */
  private earlier = { count: 0, keys: new Set<string>() };

  constructor(
    private readonly log: Pick<ChangesReader, "after">,
    private readonly chains: ChangeChains,
    private readonly scope: WatchScope,
    private readonly wasSent: (change: WatchedChange) => Promise<boolean>,
  ) {}

  /** The watch reports the changes after `position`, which may lie in the middle of an operation. */
  startAt(position: FeedPosition): void {
    this.start = position;
    this.earlier = { count: 0, keys: new Set() };
    this.open.clear();
  }

  async isLast({ operation, record }: RevisionInfo, isReported: (path: FilePath) => boolean): Promise<boolean> {
    let open = this.open.get(operation);
    open ??= { changes: await this.chains.changesOf(record), done: 0, dueMs: performance.now() + OVERDUE_MS };
    const { changes } = open;
    for (; changes.length > 1 && open.done < changes.length; open.done++) {
      const next = changes[open.done] as WatchedChange;
      if (!isInScope(this.scope, next.path) || !isReported(next.path) || (await this.wasSent(next))) continue;
      if (this.earlier.count < changes.length + INTERLEAVED_MAX)
        await this.readEarlier(changes.length + 2 * INTERLEAVED_MAX);
      if (this.earlier.keys.has(keyOf(next)) || (await this.chains.isSilent(next))) continue;
      this.open.set(operation, open);
      return false;
    }
    this.open.delete(operation);
    return true;
  }

  /** The time until an operation is overdue. */
  get dueInMs(): number {
    const [oldest] = this.open.values();
    return oldest ? Math.max(0, oldest.dueMs - performance.now()) : Infinity;
  }

  get isFull(): boolean {
    return this.open.size > OPEN_MAX;
  }

  /** Yields what may be left of the oldest operation, and then forgets it. */
  *overdue(): Generator<WatchedChange> {
    for (const [operation, { changes, done }] of this.open) {
      yield* changes
        .slice(done)
        .filter((each) => isInScope(this.scope, each.path) && !this.earlier.keys.has(keyOf(each)));
      this.open.delete(operation);
      return;
    }
  }

  private async readEarlier(count: number): Promise<void> {
    const { start, earlier } = this;
    if (!start) return;
    try {
      for (let sequence = Math.max(0, start.sequence - count); sequence < start.sequence; ) {
        const [from, count] = [{ ...start, sequence }, start.sequence - sequence];
        const page = await earlierPages.run(JSON.stringify([from, count]), () => this.log.after(from, count));
        if (!page || page.position.sequence === sequence) break;
        for (const hint of page.hints)
          if (hint.sequence <= start.sequence && isInScope(this.scope, hint.path)) earlier.keys.add(keyOf(hint));
        ({ sequence } = page.position);
      }
      earlier.count = count;
    } catch (error) {
      // A change that was not found here becomes overdue, and is sent once more.
      if (!(error instanceof IndexUnavailableError)) throw error;
    }
  }
}

const keyOf = ({ operation, path }: WatchedChange): string => `${operation} ${path}`;
