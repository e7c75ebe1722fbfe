import { PLAN_PAGE } from "../../services/restore/stored-plan.js";
import { SPILL_LIMITS } from "../../services/volume/spill/limits.js";

/**
 * Makes the plans of this process behave as large ones do: from about `steps` on they spill, and have several pages.
 */
export function spillFrom(steps: number): void {
  const residentBytes = 400 * steps;
  const pageBytes = residentBytes / 8;
  Object.assign(SPILL_LIMITS, { residentBytes, listPageBytes: pageBytes, leafBytes: pageBytes });
  Object.assign(SPILL_LIMITS, { compressedBytes: 0, mergedRuns: 3 });
  PLAN_PAGE.entries = steps;
}
