import { BackupError, ValidationError } from "../../errors/index.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import type { Items } from "../../model/async/sequences.js";
import { amongTrees, type CapturedTrees, capturedUntil } from "../../model/captured-state.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import { PointCaptures } from "../../read/query/point-captures.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { Cause } from "../request.js";

/**
 * A margin for clock skew between replicas. All records of a capture share a trace id, called its mark, whose first 12
 * hex digits are the capture's start time. The search for those records includes this much time before the start.
 */
const CLOCKS_MS_MAX = 3_600_000;
/**
 * The longest plausible duration of a capture. A stored mark may be random, and encode no time. So a decoded
 * start time is ignored if it lies further than this before the capture's record.
 */
const CAPTURE_MS_MAX = 30 * 86_400_000;

export type CaptureCause = Extract<Cause, { by: "capture" }>;

/**
 * Supports the undo of all changes that one capture has recorded, which may span many operations. It finds the affected
 * paths, and tells whether a path existed before the capture.
 */
export class UndoCapture {
  /** A one-entry cache for `wasAbsent`. It is effective because consecutive paths mostly have the same key. */
  private before: { readonly key: string; readonly captures: Promise<PointCaptures> } | undefined;

  private constructor(
    private readonly dependencies: RestoreDependencies,
    readonly cause: CaptureCause,
    /** The captured tree, or "" (the whole volume) if that is no longer known. */
    private readonly tree: string,
    private readonly trees: CapturedTrees,
  ) {}

  /** `record` is any operation of the capture. */
  static async of(dependencies: RestoreDependencies, record: OperationRecord): Promise<UndoCapture> {
    const { operation: id, timeMs } = record;
    const mark = await markOf(dependencies, record);
    const startMs = Number.parseInt(mark.slice(0, 12), 16);
    const isStart = timeMs - CAPTURE_MS_MAX < startMs && startMs < timeMs + CLOCKS_MS_MAX;
    const cause = { by: "capture", id, mark, sinceMs: isStart ? startMs - CLOCKS_MS_MAX : 0 } as const;
    const trees = await dependencies.history.catalog();
    for await (const { path, states } of trees.capturesAround(record.changes[0]?.path ?? ""))
      if (states.some(({ operation }) => operation === id)) return new UndoCapture(dependencies, cause, path, trees);
    return new UndoCapture(dependencies, cause, "", trees);
  }

  /** The paths in `asked` that have changed since the capture began. */
  async *candidates(asked: string, stop: AbortSignal): AsyncGenerator<FilePath> {
    const { archive, journals } = this.dependencies;
    const tree = isWithin(this.tree, asked) ? this.tree : asked;
    // Read the journals before the head tables, so that a concurrent compaction hides no path.
    const unpacked = new Set((await journals.unpacked.paths()).filter((path) => isWithin(path, tree)));
    await archive.refresh();
    for await (const { path, timeMs } of archive.headsIn(tree)) {
      stop.throwIfAborted();
      await yieldIfDue();
      if (unpacked.delete(path) || timeMs >= this.cause.sinceMs) yield path;
    }
    yield* unpacked;
  }

  /** Has the other candidates, if the captured tree reaches beyond `asked`. */
  candidatesOutside(asked: string, stop: AbortSignal): Items<FilePath> {
    return isWithin(this.tree, asked) ? [] : this.candidates("", stop);
  }

  /**
   * Whether a path that was first captured at `foundMs` provably did not exist before. The proof is an earlier complete
   * capture that covered the path. That capture must have ended before `foundMs`, since a later one includes the path.
   */
  async wasAbsent(path: FilePath, foundMs: number): Promise<boolean> {
    const above = await this.trees.capturesAbove(path);
    // The deepest of the trees stands for those above it.
    const key = `${foundMs} ${above.at(-1)?.path}`;
    if (this.before?.key !== key) {
      const timeMs = foundMs - 1;
      this.before = {
        key,
        captures: PointCaptures.at(amongTrees(capturedUntil(above, timeMs)), this.tree, { timeMs }),
      };
    }
    const last = await (await this.before.captures).of(path);
    return last !== undefined && !last.uncaptured.some((tree) => isWithin(path, tree));
  }
}

/**
 * Returns the capture's mark (trace id). `record` may be a compacted summary of the operation, which has lost that
 * field. The mark is then read from one of the revisions that the operation made.
 */
async function markOf({ revisions }: RestoreDependencies, record: OperationRecord): Promise<string> {
  for (const { path, revision } of record.traceId ? [] : record.changes) {
    const info = await revisions.find(path, revision).catch(ignoreGone);
    if (info?.operation === record.operation) return info.record.traceId;
  }
  return record.traceId;
}

const ignoreGone = (error: unknown): undefined =>
  error instanceof BackupError || error instanceof ValidationError ? undefined : ignoreUnknown(error);
