/**
 * A restore determines the past state of each path separately, so the states of a parent and its children may
 * contradict each other. The two filters here resolve that. Both need their input in pre-order.
 */

import type { Items } from "../../model/async/sequences.js";
import { hasContent } from "../../model/link.js";
import { isWithin } from "../../model/paths/path.js";
import type { SourceRevision } from "../../past/past-content.js";
import type { Spill, SpillList } from "../../volume/spill/spill.js";
import type { RestoreStep } from "../step.js";

/** The planned step for a path, and what the path held at the restore point. */
export interface ComparedPath {
  readonly step: RestoreStep;
  readonly source: Pick<SourceRevision, "type" | "timeMs" | "hardLinkId"> | undefined;
}

/**
 * The history may show both a file `a` and a path `a/b` at the restore point. That happens if another program swapped a
 * file for a directory, or the reverse, and the deletion was never recorded. This keeps only the newer of the two.
 */
export async function* withoutCovered(spill: Spill, compared: Items<ComparedPath>): AsyncGenerator<ComparedPath> {
  let file: ComparedPath | undefined;
  let below: SpillList<ComparedPath> | undefined;
  for await (const each of compared) {
    if (file && isWithin(each.step.path, file.step.path)) {
      below ??= spill.list();
      await below.push(each);
      continue;
    }
    if (file && below) yield* newerOf(spill, file, below);
    else if (file) yield file;
    below = undefined;
    file = hasContent(each.source?.type) ? each : undefined;
    if (!file) yield each;
  }
  if (file) yield* below ? newerOf(spill, file, below) : [file];
}

async function* newerOf(spill: Spill, file: ComparedPath, list: SpillList<ComparedPath>): AsyncGenerator<ComparedPath> {
  using below = list;
  let newestMs = -1;
  for await (const { source } of below) newestMs = Math.max(newestMs, source?.timeMs ?? -1);
  const isFileNewer = newestMs <= (file.source?.timeMs ?? 0);
  if (isFileNewer) yield file;
  if (!isFileNewer || newestMs < 0) yield* withoutCovered(spill, below);
}

/**
 * Drops the steps that would remove a directory that had entries at the restore point. Such steps arise because an
 * implicitly created directory has no revision, and so seems not to have existed.
 */
export async function* withoutNeeded(compared: Items<ComparedPath>): AsyncGenerator<ComparedPath> {
  /** The removals of directories above the present path, the nearest last. */
  let removals: ComparedPath[] = [];
  for await (const each of compared) {
    const { path, change } = each.step;
    while (removals.length > 0 && !isWithin(path, removals.at(-1)!.step.path)) yield removals.pop()!;
    if (each.source && removals.length > 0) removals = [];
    if (change?.kind === "REMOVE_DIRECTORY") removals.push(each);
    else yield each;
  }
  yield* removals;
}
