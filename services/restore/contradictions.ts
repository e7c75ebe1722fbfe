/** Resolves contradictions between the histories of individual paths. Both passes need the paths in listing order. */
import { hasContent } from "../model/link.js";
import { isWithin } from "../model/path.js";
import type { Items } from "../model/sequences.js";
import type { SourceRevision } from "../past/held.js";
import type { Spill, SpillList } from "../volume/spill/spill.js";
import type { Step } from "./step.js";

/** The step of a selected path, and what the path held at the point. */
export interface Compared {
  readonly step: Step;
  readonly source: Pick<SourceRevision, "type" | "timeMs" | "hardLinkId"> | undefined;
}

/**
 * The history may show both a file and paths below it at the point, if another program replaced one by the other
 * unnoticed. Keeps only the newer side.
 */
export async function* withoutCovered(spill: Spill, compared: Items<Compared>): AsyncGenerator<Compared> {
  let file: Compared | undefined;
  let below: SpillList<Compared> | undefined;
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

async function* newerOf(spill: Spill, file: Compared, list: SpillList<Compared>): AsyncGenerator<Compared> {
  using below = list;
  let newestMs = -1;
  for await (const { source } of below) newestMs = Math.max(newestMs, source?.timeMs ?? -1);
  const isFileNewer = newestMs <= (file.source?.timeMs ?? 0);
  if (isFileNewer) yield file;
  if (!isFileNewer || newestMs < 0) yield* withoutCovered(spill, below);
}

/** Drops the removal of each directory that had entries at the point. An implicit parent has no revision of its own. */
export async function* withoutNeeded(compared: Items<Compared>): AsyncGenerator<Compared> {
  /** The removals of directories above the present path, the nearest last. */
  let removals: Compared[] = [];
  for await (const each of compared) {
    const { path, change } = each.step;
    while (removals.length > 0 && !isWithin(path, removals.at(-1)!.step.path)) yield removals.pop()!;
    if (each.source && removals.length > 0) removals = [];
    if (change?.kind === "REMOVE_DIRECTORY") removals.push(each);
    else yield each;
  }
  yield* removals;
}
