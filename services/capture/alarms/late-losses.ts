import type { Item } from "../engine/item.js";
import type { CaptureRequest } from "../engine/outcome.js";
import { type AssessmentDependencies, LossAssessment, type WatchedTree } from "./loss-assessment.js";
import { isSuspect } from "./loss-classifier.js";

interface WalkAssessment extends Pick<LossAssessment, "filter" | "versions" | "beganMs"> {
  readonly watched: readonly WatchedTree[];
}

/** The item as a walk would have found it at the time at which the capture read it. */
const asRead = ({ key, path, head, isHot, probed }: Item): Item => ({
  ...{ key, path, head, isHot, verdict: "open" },
  walked: probed?.is === "entry" ? { key, path, stat: probed.stat, parent: undefined } : undefined,
});

/**
 * Assesses the files that have changed again between the walk and the capture's read. They cannot be left to the next
 * capture, because a busy file would then never be stored.
 */
export class LateLosses {
  private hasRounds = false;

  constructor(
    private readonly dependencies: AssessmentDependencies,
    private readonly request: CaptureRequest,
    private readonly first: WalkAssessment,
  ) {}

  /** The callback for `CaptureRequest.beforeCommit`. It takes a provisional snapshot if the losses need one. */
  readonly count = async (items: readonly Item[]): Promise<void> => {
    const late = items
      .filter(({ verdict, isMinor, head }) => verdict === "differs" && !isMinor && head)
      .map(asRead)
      .filter((item) => isSuspect(item) && !this.first.filter.hasAssessed(item));
    if (late.length > 0) await this.assess((assessment) => assessment.record(late));
  };

  /** Opens the alarms. Call it after the capture: until then, the walk's losses that are not stored look restored. */
  async judge(): Promise<void> {
    if (this.hasRounds) await this.assess((assessment) => assessment.run(undefined));
  }

  private async assess(step: (assessment: LossAssessment) => Promise<void>): Promise<void> {
    const { watched, versions, beganMs } = this.first;
    using assessment = new LossAssessment(this.dependencies, this.request, watched, { isPartial: true, beganMs });
    await step(assessment);
    for (const [path, version] of assessment.versions) {
      const loaded = assessment.loadedVersions.get(path);
      this.hasRounds ||= version !== loaded;
      if (versions.get(path) === loaded) versions.set(path, version);
    }
  }
}
