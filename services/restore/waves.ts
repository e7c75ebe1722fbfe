import { filterInSlices, forEachInSlices } from "../model/event-loop.js";
import { hasContent } from "../model/link.js";
import { ancestorsOf } from "../model/path.js";
import type { Selected } from "./selection.js";
import type { Step } from "./step.js";

/** Files up to this size take little memory, so many of them are restored at once. */
export const SMALL_BYTES_MAX = 64 * 1024;
/** More than the names of the longest path. */
const DEPTHS = 10_000;

/**
 * The wave of a step. Waves are carried out one after the other, the steps of one wave side by side. Deletions come
 * before the rest, since a file may stand where a directory must be, or the reverse. Directories are removed from the
 * leaves up, and made from the root down, so that each gets its own mode.
 */
export const waveOf = (step: Step): number => 3 * DEPTHS * (step.round ?? 0) + waveInRound(step);

function waveInRound({ path, change, sizeBytes, makesParent }: Step): number {
  switch (change?.kind) {
    case undefined:
      return 0;
    case "DELETE":
      return 2;
    case "REMOVE_DIRECTORY":
      return DEPTHS - path.split("/").length;
    case "MAKE_DIRECTORY":
      if (!change.keepsDirectory) return DEPTHS + path.split("/").length;
      // A service that is not root needs all rights to a directory while it works in it.
      return ((change.mode ?? 0) & 0o700) === 0o700 ? 1 : 3 * DEPTHS - path.split("/").length;
    case "RESTORE":
      if (change.hardLink?.of) return 2 * DEPTHS + 4;
      // A file takes fewer trips to the volume when its directory is there.
      return 2 * DEPTHS + (makesParent ? 0 : 2) + Number(sizeBytes > SMALL_BYTES_MAX);
  }
}

/** The part of a selected path that a plan keeps for all paths at once (I14). */
export interface Sourced {
  readonly target: Selected["target"];
  readonly source: Pick<NonNullable<Selected["source"]>, "type" | "timeMs"> | undefined;
}

/**
 * Resolves a contradiction: a path was a file at the point, and others below it existed, too. Another program changed
 * one of the two unnoticed. Only the newer one is restored.
 */
export async function withoutCovered<Each extends Sourced>(selected: readonly Each[]): Promise<Each[]> {
  const newestBelow = new Map<string, number>();
  // What is known above a directory is at least as new as what is known in it.
  await forEachInSlices(selected, ({ target, source }) => {
    if (!source) return;
    for (const at of ancestorsOf(target)) {
      if ((newestBelow.get(at) ?? -1) >= source.timeMs) break;
      newestBelow.set(at, source.timeMs);
    }
  });
  const files = new Set<string>();
  const left = await filterInSlices(selected, ({ target, source }) => {
    if (!source || !hasContent(source.type) || !newestBelow.has(target)) return true;
    return (newestBelow.get(target) ?? 0) <= source.timeMs && files.add(target);
  });
  if (files.size === 0) return left;
  return await filterInSlices(left, ({ target }) => !ancestorsOf(target).some((directory) => files.has(directory)));
}
