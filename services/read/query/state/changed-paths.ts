import { IndexUnavailableError } from "../../../errors/index.js";
import { type FeedPosition, sameLog } from "../../../index/redis/changes.js";
import { ancestorsOf, type FilePath } from "../../../model/paths/path.js";
import type { StateDependencies } from "./dependencies.js";
import { ENTRIES_MAX } from "./entries.js";
import type { StateScope } from "./scope.js";

const PAGE_MAX = 1_000;
/** Beyond this many changes of the volume, it is cheaper to read the whole tree. */
const CHANGES_MAX = 100_000;

/**
 * The paths of a tree that may have changed since the log of changes ended at `since`, with their directories. Returns
 * undefined if that is not certain, or if a capture has ended meanwhile (see `CaptureMarker`).
 *
 * A commit reaches the log late. Until then its record lies past its journal's watermark, or its claim is in the
 * manifest. Those are read before the log, so that no change can move from one to the other unseen.
 */
export async function changedPaths(
  on: StateDependencies,
  scope: StateScope,
  since: FeedPosition,
): Promise<Set<FilePath> | undefined> {
  const changed = new Set<FilePath>();
  let count = 0;
  try {
    for await (const paths of changesAfter(on, scope, since)) {
      if (!paths) return undefined;
      for (const path of paths)
        if (!changed.has(path) && scope.shows(path))
          for (const each of [path, ...ancestorsOf(path).filter((above) => above !== scope.tree)])
            if (scope.shows(each)) changed.add(each);
      count += paths.length;
      if (count > CHANGES_MAX || changed.size > ENTRIES_MAX / 2) return undefined;
    }
  } catch (error) {
    if (error instanceof IndexUnavailableError) return undefined;
    throw error;
  }
  return changed;
}

/** Yields undefined where changes are missing. */
async function* changesAfter(
  on: StateDependencies,
  scope: StateScope,
  since: FeedPosition,
): AsyncGenerator<FilePath[] | undefined, void, void> {
  const { log, recent, journals } = on;
  yield* recent.after(await log.watermarks());
  for (const { operation, trees, state } of on.largeClaims())
    if ((state === "committed" || state === "published") && scope.meets(trees))
      for await (const { changes } of journals.packed.partsOf(operation)) yield changes.map(({ path }) => path);
  const end = await log.end();
  if (!end || !sameLog(since, end) || since.sequence > end.sequence) return yield undefined;
  for (let at = since; at.sequence < end.sequence; ) {
    const page = await log.after(at, PAGE_MAX);
    if (!page || page.missed || page.position.sequence === at.sequence) return yield undefined;
    if (scope.meets(page.captures.map(({ tree }) => tree))) return yield undefined;
    yield page.hints.map(({ path }) => path);
    at = page.position;
  }
}
