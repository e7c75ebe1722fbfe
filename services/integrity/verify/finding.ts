import { z } from "zod";

/** One problem, as `VerifyFinding` of the API describes it. */
export const Finding = z.object({
  problem: z.enum(["CORRUPT", "MISSING", "LIVE_DIFFERS"]),
  path: z.string().optional(),
  revision: z.number().optional(),
  /** The name of the affected file, relative to `.safefile/`. */
  storeName: z.string().optional(),
  offset: z.number().optional(),
  message: z.string(),
  repaired: z.boolean().optional(),
  /**
   * Set for a change that waits for its publication. That is no damage, and has an incident that ends with the wait.
   */
  isWaiting: z.boolean().optional(),
  /** Set if the finding only follows from damage that has, or has had, a finding of its own. */
  isSequel: z.boolean().optional(),
});
export type Finding = z.infer<typeof Finding>;

/** The advice that is appended to a finding when a stored file is damaged and no intact copy was found. */
export const FROM_BACKUP = "Put that file back from a backup of the volume, and no other one, and verify again.";

export const RUN_REPAIR = "Stop all replicas and run `safefile-server repair DIR`.";
