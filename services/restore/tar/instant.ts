import { sortedInSlices } from "../../model/async/event-loop.js";
import type { Items } from "../../model/async/sequences.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PastParts } from "../../past/dependencies.js";
import { byComponents } from "../../past/directory-merge.js";
import { directoryThen } from "../../past/directory-then.js";
import { fileOf, type SourceRevision } from "../../past/past-content.js";
import type { ConcurrentChanges } from "../../read/query/state/concurrent-changes.js";
import { type PathScope, TreeGlobs } from "../../read/query/tree-globs.js";

type Changed = ConcurrentChanges["heads"][number];

/**
 * Corrects the entries of a walk of the live tree by the changes that have committed during it, so that they show the
 * instant at which `changed` was settled. All other entries stay as the walk found them, also those of other programs.
 * Both `found` and the result are in the order of listings.
 */
export async function* atOneInstant<
  Entry extends { readonly path: FilePath; readonly operation?: OperationId | undefined },
>(
  { revisions }: Pick<PastParts, "revisions">,
  scope: PathScope,
  found: Items<Entry>,
  changed: readonly Changed[],
  entryOf: (source: SourceRevision) => Entry,
): AsyncGenerator<Entry> {
  const globs = new TreeGlobs(scope);
  const due = await sortedInSlices(changed, (left, right) => byComponents(right.path, left.path));
  const corrected = async ({ path, head, isNew }: Changed, walked?: Entry): Promise<Entry[]> => {
    if (walked?.operation ? walked.operation === head.operation : !isNew) return walked ? [walked] : [];
    if (!(await globs.selects(path))) return [];
    const revision = await revisions.find(path, head.revision);
    const then = { revision, next: undefined, undated: undefined };
    const source = fileOf(revision) ?? directoryThen(then, { timeMs: revision.timeMs, isSeen: true }, false);
    return source ? [entryOf(source)] : [];
  };
  for await (const each of found) {
    while (due.length > 0 && byComponents(due.at(-1)!.path, each.path) < 0) yield* await corrected(due.pop()!);
    if (due.at(-1)?.path === each.path) yield* await corrected(due.pop()!, each);
    else yield each;
  }
  while (due.length > 0) yield* await corrected(due.pop()!);
}
