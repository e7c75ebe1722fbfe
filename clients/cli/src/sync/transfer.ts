import { createHash } from "node:crypto";
import { hostname, userInfo } from "node:os";
import {
  SafefileError,
  TREE_PATHS_MAX,
  type TreeChanged,
  type TreeChangeProgress,
  type TreeStep,
} from "@safefile/client";
import { type ChangeFlags, changeOptions } from "../change.js";
import type { CommandContext } from "../command-context.js";
import { CliError, type Failure, failureOf } from "../failure.js";
import { Progress } from "../progress.js";

export interface TransferFlags extends Pick<ChangeFlags, "requestId" | "label" | "lockId"> {
  readonly dryRun?: boolean | undefined;
  /** Fail with UNIMPLEMENTED where the volume would have to be upgraded. */
  readonly keepFormat?: boolean;
}

/** The steps of one batch. Tests set it, since a tree above the limit takes minutes. */
const stepsMax = (): number => Number(process.env.SAFEFILE_TEST_BATCH_STEPS) || TREE_PATHS_MAX;

export function batchesOf<T>(steps: readonly T[]): T[][] {
  const size = stepsMax();
  return Array.from({ length: Math.ceil(steps.length / size) }, (_, at) => steps.slice(at * size, (at + 1) * size));
}

export const bytesOf = (steps: readonly TreeStep[]): number =>
  steps.reduce((sum, step) => sum + (step.action === "write" ? (step.sizeBytes ?? 0) : 0), 0);

/** Sends one large transaction, with a bar. A dry run only has it checked. */
export async function transfer(
  { client, output, progress: wish, signal }: CommandContext,
  label: string,
  steps: readonly TreeStep[],
  flags: TransferFlags,
): Promise<TreeChanged> {
  const options = {
    ...changeOptions(flags),
    validateOnly: flags.dryRun ?? false,
    keepFormat: flags.keepFormat ?? false,
    signal,
  };
  if (flags.dryRun) return await client.changeTree(steps, options);
  const progress = new Progress(output, label, wish);
  const bytesTotal = bytesOf(steps);
  const counts = { filesTotal: steps.length, filesDone: 0, bytesTotal, bytesDone: 0 };
  const onProgress = (now: TreeChangeProgress): void =>
    void progress.update(
      now.phase === "send"
        ? { ...counts, bytesDone: now.doneBytes, phase: "send" }
        : { ...counts, bytesDone: bytesTotal, filesDone: Math.min(now.doneCount, steps.length), phase: now.stage },
    );
  try {
    const changed = await client.changeTree(steps, { ...options, onProgress });
    await progress.update({ ...counts, bytesDone: bytesTotal, filesDone: steps.length });
    return changed;
  } finally {
    progress.stop();
  }
}

/** 32 hex digits that only the same steps give. */
export function digestOfSteps(steps: readonly TreeStep[], ...more: unknown[]): string {
  const digest = createHash("sha256").update(JSON.stringify(more));
  for (const step of steps) {
    const { sha256, target, modifiedTime, ...plain } = step as TreeStep & {
      sha256?: Buffer;
      target?: Buffer | string;
      modifiedTime?: { seconds: bigint; nanos: number };
    };
    const time = modifiedTime && `${modifiedTime.seconds}.${modifiedTime.nanos}`;
    digest.update(JSON.stringify([plain, sha256?.toString("hex"), target?.toString("hex"), time]));
  }
  return digest.digest("hex").slice(0, 32);
}

/**
 * The request id under which the same command, run again by the same user, finds the bytes that it has sent. The service
 * may also know it from a run that has ended, so the caller has to check an answer that is `replayed`.
 */
export const resumableId = (steps: readonly TreeStep[], { label, lockId }: TransferFlags, ...more: unknown[]): string =>
  `tree.${digestOfSteps(steps, hostname(), process.getuid?.() ?? userInfo().username, label, lockId, ...more)}`;

export const isUnimplemented = (error: unknown): boolean =>
  error instanceof SafefileError && error.status === "UNIMPLEMENTED";

/** Says what a failed transaction means for the command, which compares again when it is repeated. */
export function explained(error: unknown, { address, signal }: CommandContext, before = ""): unknown {
  if (isUnimplemented(error))
    return new CliError(
      "This replica has no large transactions. Nothing was changed; upgrade it, or use `safefile put -r`.",
    );
  const failure = failureOf(error, address);
  const advice = [before, adviceOf(failure, signal.aborted) ?? failure.advice].filter(Boolean).join(" ");
  return advice
    ? new CliError(failure.message, failure.exitCode, { cause: error, failure: { ...failure, advice } })
    : error;
}

function adviceOf({ reason, outcome, code }: Failure, isInterrupted: boolean): string | undefined {
  if (outcome === "UNKNOWN") return "Run the same command again: it does only what is left to do.";
  if (isInterrupted || (code === "UNAVAILABLE" && reason !== undefined))
    return "Run the same command again: it goes on after the bytes that were sent.";
  if (reason === "CHECKSUM_MISMATCH") return "A local file changed while it was sent. Run the command again.";
  if (reason === "DIRECTORY_NOT_EMPTY")
    return "It has entries that are new since the comparison, or that you may not read. Run the command again, or exclude it.";
  if (["PRECONDITION_FAILED", "ALREADY_EXISTS"].includes(reason ?? ""))
    return "The tree on the volume has changed since the comparison. Run the command again to compare anew.";
  return undefined;
}
