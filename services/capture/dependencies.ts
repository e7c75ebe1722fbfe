import type { JobsDependencies } from "../jobs/dependencies.js";
import type { Captures } from "./engine/captures.js";
import type { CaptureEntry, CaptureRequest } from "./job.js";

/** What capture jobs work with. */
export interface CaptureJobDependencies extends JobsDependencies<CaptureRequest, CaptureEntry> {
  readonly captures: Pick<Captures, "capture" | "differences" | "estimate">;
  readonly limits: { readonly capturesMax: number };
}
