import type { TreeLease } from "../leases/tree-lease.js";
import { eachOf } from "../model/each.js";
import type { FilePath } from "../model/path.js";
import type { RestoreRequest } from "./request.js";
import { type Means, type RestoreItem, Restoring } from "./restoring.js";
import type { Selected } from "./selected.js";
import type { Selection } from "./selection.js";
import { wavesOf, withoutCovered } from "./waves.js";

export type RestoreState = "RUNNING" | "SUCCEEDED" | "PARTIALLY_FAILED" | "FAILED" | "CANCELLED";

export interface RestoreProgress {
  readonly state: RestoreState;
  readonly filesTotal: number;
  readonly filesDone: number;
  readonly filesRestored: number;
  readonly filesSkipped: number;
  readonly filesDeleted: number;
  readonly filesFailed: number;
  readonly filesLeft: number;
  readonly bytesTotal: number;
  readonly bytesDone: number;
  readonly currentPath: string;
  readonly counting: boolean;
}

export interface RestoreEvent {
  /** Counts from 1. */
  readonly cursor: number;
  readonly event: { readonly progress: RestoreProgress } | { readonly item: RestoreItem };
}

/** How many events a job keeps for callers that watch later: enough for a large tree, at some 200 bytes each. */
export const EVENTS_MAX = 200_000;
const FAILURES_MAX = 100;
const PROGRESS_MS = 100;

/**
 * One restore. It first selects the files, then restores each by an ordinary operation through the whole pipeline. So
 * each file is either as it was or as it should become, whenever the job stops (I16).
 *
 *     RUNNING           `run` selects files, then restores them; `watch` reports each
 *     SUCCEEDED         every file is as it should become
 *     PARTIALLY_FAILED  as SUCCEEDED, except for the files in `failures`, which stay as they were
 *     CANCELLED         the replica leaves; files that were not begun stay as they were
 *     FAILED            the selection or the lease on the tree failed, for the reason in `error`
 */
export class RestoreJob {
  readonly createTimeMs = Date.now();
  endTimeMs: number | undefined;
  error: unknown;
  readonly failures: RestoreItem[] = [];
  private readonly events: RestoreEvent[] = [];
  private lastCursor = 0;
  private wake = Promise.withResolvers<void>();
  private lastProgressMs = 0;
  private current: RestoreProgress = {
    state: "RUNNING",
    filesTotal: 0,
    filesDone: 0,
    filesRestored: 0,
    filesSkipped: 0,
    filesDeleted: 0,
    filesFailed: 0,
    filesLeft: 0,
    bytesTotal: 0,
    bytesDone: 0,
    currentPath: "",
    counting: true,
  };

  constructor(
    readonly id: string,
    readonly request: RestoreRequest,
    readonly requestId: string,
    readonly traceId: string,
    private readonly means: Pick<Means, "contents" | "files" | "listing" | "revisions" | "change">,
    /** Takes a lease on the target tree, so that other changes in it come before the whole restore or after it. */
    private readonly claim: (tree: FilePath | "") => Promise<TreeLease>,
    private readonly parallel: number,
  ) {}

  get progress(): RestoreProgress {
    return this.current;
  }

  /** Whether it failed before the first file, so that a repeated request may start it again. */
  get hasDoneNothing(): boolean {
    return this.error !== undefined && this.current.filesDone === 0;
  }

  get eventsKept(): number {
    return this.events.length;
  }

  private get targetTree(): FilePath | "" {
    return this.request.target ?? this.request.path;
  }

  get isRunning(): boolean {
    return this.current.state === "RUNNING";
  }

  /** Runs the restore; failures end up in `error` and `failures`. `stop` ends it after the files under way. */
  async run(selection: Selection, stop: AbortSignal): Promise<void> {
    try {
      using claim = this.request.tree && !this.request.dryRun ? await this.claim(this.targetTree) : undefined;
      const selected: Selected[] = [];
      for await (const each of selection.run()) {
        if (stop.aborted) break;
        selected.push(each);
        const bytesTotal = this.current.bytesTotal + (each.source?.sizeBytes ?? 0);
        this.advance({ filesTotal: selected.length, bytesTotal });
      }
      const chosen = withoutCovered(selected);
      this.advance({ counting: false, filesTotal: chosen.length });
      const modeOf = (path: FilePath) => selection.modeOf(path);
      const { request, requestId } = this;
      const restoring = new Restoring({ ...this.means, request, requestId, modeOf }, claim, stop);
      for (const wave of wavesOf(chosen))
        await eachOf(wave, this.parallel, async (each) => {
          if (!stop.aborted) await this.restore(each, restoring);
        });
      this.end(stop.aborted ? "CANCELLED" : this.current.filesFailed > 0 ? "PARTIALLY_FAILED" : "SUCCEEDED");
    } catch (error) {
      this.error = error;
      this.end("FAILED");
    }
  }

  /** Yields the events after `cursor`, then new ones as they happen, until the restore has ended. */
  async *watch(cursor: number, signal: AbortSignal): AsyncGenerator<RestoreEvent> {
    const gone = new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve(), { once: true }));
    for (let after = cursor; !signal.aborted; ) {
      const { wake } = this;
      const first = this.events[0]?.cursor ?? 1;
      for (const event of this.events.slice(Math.max(0, after + 1 - first))) {
        yield event;
        after = event.cursor;
      }
      if (!this.isRunning && after >= this.lastCursor) return;
      if (after >= this.lastCursor) await Promise.race([wake.promise, gone]);
    }
  }

  private async restore(selected: Selected, restoring: Restoring): Promise<void> {
    const { target, source } = selected;
    this.advance({ currentPath: target });
    const item = await restoring.bring(selected).catch((error: unknown): RestoreItem => {
      const failed = { path: target, action: "FAILED" as const, revision: 0, sizeBytes: 0, error };
      return { ...failed, type: source?.type ?? "file", sourceRevision: source?.revision ?? 0 };
    });
    if (item.action === "FAILED" && this.failures.length < FAILURES_MAX) this.failures.push(item);
    const { filesRestored, filesSkipped, filesDeleted, filesFailed, filesLeft, filesDone, bytesDone } = this.current;
    this.publish({ item });
    this.advance({
      filesDone: filesDone + 1,
      filesRestored: filesRestored + Number(item.action === "RESTORED"),
      filesSkipped: filesSkipped + Number(item.action === "UNCHANGED" || item.action === "KEPT"),
      filesDeleted: filesDeleted + Number(item.action === "DELETED"),
      filesFailed: filesFailed + Number(item.action === "FAILED"),
      filesLeft: filesLeft + Number(item.action === "LEFT"),
      bytesDone: bytesDone + (source?.sizeBytes ?? 0),
    });
  }

  private advance(change: Partial<RestoreProgress>): void {
    this.current = { ...this.current, ...change };
    const nowMs = performance.now();
    if (nowMs - this.lastProgressMs < PROGRESS_MS) return;
    this.lastProgressMs = nowMs;
    this.publish({ progress: this.current });
  }

  private end(state: RestoreState): void {
    this.endTimeMs = Date.now();
    this.current = { ...this.current, state, counting: false, currentPath: "" };
    this.publish({ progress: this.current });
  }

  private publish(event: RestoreEvent["event"]): void {
    this.lastCursor += 1;
    this.events.push({ cursor: this.lastCursor, event });
    if (this.events.length > EVENTS_MAX) this.events.splice(0, EVENTS_MAX / 10);
    this.wake.resolve();
    this.wake = Promise.withResolvers<void>();
  }
}
