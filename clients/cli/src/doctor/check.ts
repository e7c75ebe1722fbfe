import type { Scratch } from "./scratch.js";

export type Verdict = "ok" | "warn" | "fail";

/** What a check observed, and what that means for Safefile. */
export interface Finding {
  readonly result: Verdict;
  readonly seen: string;
  /** One sentence: what the observation means for Safefile. */
  readonly follows: string;
}

export interface Check {
  /** The name of the check. It never changes between versions, because scripts depend on it. */
  readonly name: string;
  readonly run: (scratch: Scratch) => Promise<Finding>;
}

export interface Examined extends Finding {
  readonly name: string;
}

export const ok = (seen: string, follows: string): Finding => ({ result: "ok", seen, follows });
export const warn = (seen: string, follows: string): Finding => ({ result: "warn", seen, follows });
export const fail = (seen: string, follows: string): Finding => ({ result: "fail", seen, follows });

/** The time limit of one check, so that a volume that hangs does not hang `doctor`, too. */
const CHECK_MS_MAX = 60_000;

/**
 * Runs a check. An error or a timeout counts as a failed check, because the property that Safefile needs was not
 * confirmed.
 */
export async function examine(check: Check, scratch: Scratch, msMax = CHECK_MS_MAX): Promise<Examined> {
  const follows = "Safefile needs this. Do not use the directory as a volume before this check succeeds.";
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<Finding>((resolve) => {
    timer = setTimeout(() => resolve(fail(`not finished after ${msMax} ms`, follows)), msMax);
  });
  try {
    return { name: check.name, ...(await Promise.race([check.run(scratch), late])) };
  } catch (error) {
    return { name: check.name, ...fail(`stopped by an error: ${(error as Error).message}`, follows) };
  } finally {
    clearTimeout(timer);
  }
}

/** The code of the error with which a step failed, or "no error". */
export async function codeOf(step: Promise<unknown>): Promise<string> {
  try {
    await step;
    return "no error";
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? (error as Error).message;
  }
}
