import { ulid, ulidToUUID } from "ulid";
import { mergeUncaptured, newestState, withCapture } from "../../history/snapshots/captured-states.js";
import { Uncaptured } from "../../history/snapshots/uncaptured.js";
import type { UncapturedPaths } from "../../model/captured-state.js";
import type { OperationRecord } from "../../model/record.js";
import { FIRST_MS } from "../../read/query/timeline.js";
import { problemOf } from "../problems.js";
import type { CaptureDependencies } from "./dependencies.js";
import type { CaptureDifference } from "./difference.js";
import type { CaptureProgress, CaptureRequest, CompleteState } from "./outcome.js";

/**
 * Collects the results of one capture, and records in the manifest that the capture has covered its whole tree. That
 * entry is called a captured state (docs/internals/captured-states.md).
 */
export class WholeState {
  /** The caller's request, with this object's callbacks added. Run the capture with it. */
  readonly request: CaptureRequest;
  private readonly uncaptured = new Uncaptured();
  private leftOut = 0;
  private recorded: { readonly firstMs: number; readonly lastMs: number } | undefined;
  private logged: Pick<OperationRecord, "operation" | "timeMs"> | undefined;
  private readonly erasures: number | undefined;

  constructor(
    private readonly dependencies: Pick<CaptureDependencies, "archive" | "clock">,
    asked: CaptureRequest,
  ) {
    this.erasures = dependencies.archive.manifests.known.manifest.erasures;
    this.request = {
      ...asked,
      // `mark` is an id that every record of this capture stores, so that the records can be found and undone together.
      // The caller's trace id would not do, because one trace may span several captures.
      mark: ulidToUUID(asked.id ?? ulid())
        .replaceAll("-", "")
        .toLowerCase(),
      onRecord: (record) => this.note(record),
      onItem: (item) => {
        this.leave(item);
        asked.onItem?.(item);
      },
    };
  }

  /** Records the captured state in the manifest. Call this after the capture has finished. */
  async record({ added, changed, deleted }: CaptureProgress): Promise<CompleteState> {
    const { archive, clock } = this.dependencies;
    const { recorded, logged } = this;
    const { tree: path, exclude = [], after } = this.request;
    const endMs = Math.max(await clock.nowMs(), recorded?.lastMs ?? 0);
    const timeMs = logged?.timeMs ?? endMs;
    const own: UncapturedPaths = { uncaptured: this.uncaptured.paths, leftOut: this.leftOut };
    const whole = { left: own, timeMs, operation: logged?.operation };
    if (after || timeMs < FIRST_MS) return whole;
    const times = { beginMs: Math.min(recorded?.firstMs ?? timeMs, timeMs), timeMs, endMs, lastMs: endMs };
    const state = { ...times, operation: logged?.operation, counts: { added, changed, deleted } };
    const { manifests } = archive;
    await manifests.update(async (now) => {
      // If `erasures` has changed, a purge ran during this capture, and may have erased revisions of files that the
      // capture had found unchanged. The new state must not claim to have those files. The purge has added them to the
      // `uncaptured` list of the previous state, so copy that list.
      const captures = now.erasures === this.erasures ? [] : await manifests.catalogOf(now).capturesAbove(path);
      const purged = newestState(captures, path)?.uncaptured;
      whole.left = purged?.length ? { ...own, uncaptured: mergeUncaptured(own.uncaptured, purged) } : own;
      return await withCapture(manifests, now, { path, exclude }, { ...whole.left, ...state }, !recorded);
    });
    return whole;
  }

  private note({ operation, timeMs, changes }: OperationRecord): void {
    const { firstMs = timeMs, lastMs = timeMs } = this.recorded ?? {};
    this.recorded = { firstMs: Math.min(firstMs, timeMs), lastMs: Math.max(lastMs, timeMs) };
    // The state must name an operation that users can find in the tree's log. The log omits minor revisions (such as a
    // new mtime), so skip operations that have only those.
    const isLogged = changes.some(({ captured }) => !captured?.isMinor);
    if (isLogged && timeMs >= (this.logged?.timeMs ?? timeMs)) this.logged = { operation, timeMs };
  }

  private leave(item: CaptureDifference): void {
    if (item.state !== "left out" || problemOf(item).isSkipped) return;
    this.leftOut += 1;
    this.uncaptured.add(item.path.replace(/\/$/, ""));
  }
}
