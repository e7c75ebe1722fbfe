import type { Answered, FillJob } from "./job.js";

/**
 * The number of consecutive failed steps that triggers a warning. A step is the work on one path. A few failures are
 * normal, for example when a directory was removed, but this many point to a lasting cause.
 */
const FAILED_STEPS_MIN = 100;
/** The least time between two warnings. */
const QUIET_MS = 600_000;

export type Warn = (what: string, cause: unknown) => void;

/**
 * Warns when the bulk jobs of a `VolumeFiller` keep failing. Callers fall back to per-file calls, so the only other
 * symptom would be slowness.
 */
export class Fallbacks {
  /** The number of consecutive failed steps, per kind of job. */
  private readonly failedSteps = new Map<FillJob["to"], number>();
  private quietUntilMs = 0;

  constructor(private readonly warn: Warn) {}

  note({ to, steps }: FillJob, { answers, cause }: Answered<unknown>): void {
    const hasFailed = cause !== undefined && answers.every((answer) => answer === undefined);
    const count = hasFailed ? (this.failedSteps.get(to) ?? 0) + steps.length : 0;
    this.failedSteps.set(to, count);
    // An empty `answers` means that the worker thread itself has failed. That is never normal, so warn without waiting
    // for FAILED_STEPS_MIN.
    if ((count < FAILED_STEPS_MIN && answers.length > 0) || performance.now() < this.quietUntilMs) return;
    this.quietUntilMs = performance.now() + QUIET_MS;
    this.warn("files cannot be handled in bulk, so changes of whole trees are slower", `${to}: ${cause}`);
  }
}
