import type { JobsDependencies } from "../jobs/dependencies.js";
import type { CaptureGuard } from "./alarms/capture-guard.js";
import type { Captures } from "./engine/captures.js";
import type { CaptureEntry, CaptureJobRequest } from "./job.js";
import type { RestorePoints } from "./restore-points.js";

/** What capture jobs work with. */
export interface CaptureJobDependencies extends JobsDependencies<CaptureJobRequest, CaptureEntry> {
  readonly captures: Pick<Captures, "differences">;
  readonly captureGuard: Pick<CaptureGuard, "capture" | "judge" | "steadinessOf">;
  readonly restorePoints: Pick<RestorePoints, "add">;
  readonly limits: { readonly capturesMax: number };
}
