import type { SyncContext } from "./context.js";
import type { DigestedFile } from "./digests.js";
import type { IsExcluded } from "./excluded.js";
import { LocalChangeError } from "./local-change.js";
import { readSource, type SourceTree } from "./source-tree.js";
import { TargetTree } from "./target-tree.js";

/** Reads the local tree and lists the volume's tree `root` in parallel. An undefined `root` gives an empty target. */
export async function readBoth(
  context: SyncContext,
  local: string,
  root: string | undefined,
  isExcluded: IsExcluded,
): Promise<{ source: SourceTree; target: TargetTree }> {
  const over = new AbortController();
  const stop = (): void => over.abort(context.signal.reason);
  context.signal.addEventListener("abort", stop);
  const { signal } = over;
  try {
    const [{ source, vanished }, target] = await Promise.all([
      readSource({ ...context, signal }, local, isExcluded, root),
      root === undefined ? new TargetTree("") : TargetTree.list(context, root, signal),
    ]);
    // An entry that vanished during the scan is missing from `source`, so a sync could delete it on the volume. But a
    // program may just be replacing it. Throw LocalChangeError, which makes the caller scan the tree again.
    const missed = vanished.find(({ relative }) => target.entries.has(relative));
    if (missed) throw new LocalChangeError(missed.local);
    await target.learnDigests(context, filesOf(source));
    return { source, target };
  } finally {
    context.signal.removeEventListener("abort", stop);
    over.abort();
  }
}

export function* filesOf(source: SourceTree): Generator<DigestedFile> {
  for (const entry of source.values()) if (entry.type === "file") yield entry;
}

/**
 * Whether the tree has no files or links. Callers refuse to replace a tree by such an empty one. Directories do not
 * count, because a failed build often leaves empty directories behind.
 */
export const isEmpty = (source: SourceTree): boolean => [...source.values()].every(({ type }) => type === "directory");
