import { create } from "@bufbuild/protobuf";
import { SnapshotProgressSchema } from "#gen/snapshot_service_pb.js";
import { CallerQueues } from "../../admission/caller-queues.js";
import type { Permit } from "../../admission/shares.js";
import type { LeftOutEntry } from "../../capture/engine/difference.js";
import type { CaptureProgress, CaptureRequest, CaptureSummary, CompleteState } from "../../capture/engine/outcome.js";
import { refuseGone } from "../../capture/gone.js";
import { problemOf } from "../../capture/problems.js";
import { PathNotFoundError } from "../../errors/index.js";
import type { SnapshotSpec } from "../../history/snapshots/snapshots.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { ApiDependencies } from "../dependencies.js";

const LEFT_OUT_MAX = 100;
/**
 * Lets each identity run at most four captures for snapshots at once. A capture scans a live tree, and records it in
 * the history. All captures share one scanner, so concurrency adds no throughput. Several are allowed anyway, so that a
 * small tree need not wait for a large one.
 */
const CAPTURES = new CallerQueues(4);

/**
 * Runs one CreateSnapshot call. It first captures the live tree, so that the history includes the changes of other
 * programs, and then creates the snapshot from the history. The public fields expose its progress.
 */
export class SnapshotRun {
  readonly progress = create(SnapshotProgressSchema);
  /** The first `LEFT_OUT_MAX` entries that the capture failed to record, each with the reason. */
  readonly leftOut: { readonly path: string; readonly problem: string }[] = [];
  /** Set when the capture has ended. */
  summary: (CaptureSummary & CompleteState) | undefined;

  constructor(
    private readonly dependencies: ApiDependencies,
    private readonly spec: SnapshotSpec,
    private readonly permit: Permit,
  ) {}

  async run(call: Pick<CaptureRequest, "signal" | "traceId">): Promise<Snapshot> {
    const { spec, progress } = this;
    const { captureGuard, history, restores, past } = this.dependencies;
    const { path, exclude, identity } = spec;
    using steadiness = captureGuard.steadinessOf({ tree: path, exclude, signal: call.signal });
    if (spec.hasCapture) {
      const capture = () =>
        captureGuard.capture({
          ...{ tree: path, exclude, identity, steadiness, ...call },
          onRepeat: () => this.leftOut.splice(0),
          onProgress: (counts) => this.count(counts),
          onItem: (item) => item.state === "left out" && this.leave(item),
        });
      this.summary = await CAPTURES.run(this.permit, call.signal, capture);
      this.count(this.summary);
      await refuseGone(past.volume, path);
    } else if (path !== "" && !(await restores.isKnown(path))) throw new PathNotFoundError({ path });
    progress.captured = true;
    const { summary } = this;
    const left = summary
      ? { ...summary.left, unsteady: summary.unsteady.count || undefined }
      : { uncaptured: [path], leftOut: 0 };
    const steps = { signal: call.signal, unsteadyDirectories: steadiness.directories };
    return await history.snapshotting.create(spec, this.permit, left, steps);
  }

  private count({ seen, added, changed, deleted, bytes }: CaptureProgress): void {
    this.progress.entriesSeen = BigInt(seen);
    this.progress.entriesRecorded = BigInt(added + changed + deleted);
    this.progress.bytesRecorded = BigInt(bytes);
  }

  private leave(entry: LeftOutEntry): void {
    if (!problemOf(entry).isSkipped && this.leftOut.length < LEFT_OUT_MAX)
      this.leftOut.push({ path: entry.path, problem: entry.why });
  }
}
