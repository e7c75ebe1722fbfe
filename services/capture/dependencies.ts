import type { JobsDependencies } from "../jobs/dependencies.js";
import type { Lookout } from "./alarms/lookout.js";
import type { Captures } from "./engine/captures.js";
import type { CaptureEntry, CaptureRequest } from "./job.js";
import type { RestorePoints } from "./restore-points.js";

/** What capture jobs work with. */
export interface CaptureJobDependencies extends JobsDependencies<CaptureRequest, CaptureEntry> {
  readonly captures: Pick<Captures, "differences">;
  readonly lookout: Pick<Lookout, "capture" | "judge">;
  readonly restorePoints: Pick<RestorePoints, "add">;
  readonly limits: { readonly capturesMax: number };
}
