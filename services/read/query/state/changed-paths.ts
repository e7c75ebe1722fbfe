import { IndexUnavailableError } from "../../../errors/index.js";
import { type FeedPosition, sameLog } from "../../../index/redis/changes.js";
import { ancestorsOf, type FilePath, isWithin } from "../../../model/paths/path.js";
import type { StateDependencies } from "./dependencies.js";
import { ENTRIES_MAX } from "./entries.js";
import type { StateScope } from "./scope.js";

const PAGE_MAX = 1_000;
/** Beyond this many changes of the volume, it is cheaper to read the whole tree. */
const CHANGES_MAX = 100_000;

/**
 * For each of `positions`, which lie in one log of changes: the paths of a tree that may have changed since that log
 * ended there, with their directories. The result is by sequence, and the last set includes all others. It lacks a
 * position if that is not certain, or if a capture has ended meanwhile (see `CaptureMarker`).
 *
 * A commit reaches the log late. Until then its record lies past its journal's watermark, or its claim is in the
 * manifest. Those are read before the log, so that no change can move from one to the other unseen.
 */
export async function changedPaths(
  on: StateDependencies,
  scope: StateScope,
  positions: readonly FeedPosition[],
): Promise<Map<number, Set<FilePath>>> {
  const found = new Map<number, Set<FilePath>>();
  if (positions.length === 0) return found;
  const changed = new ChangedPaths(scope);
  try {
    if (!(await changed.addAll(unlogged(on, scope)))) return found;
    const end = await on.log.end();
    if (!end || !positions.every((each) => sameLog(each, end) && each.sequence <= end.sequence)) return found;
    let until = end.sequence;
    for (const sequence of new Set(positions.map((each) => each.sequence).sort((one, other) => other - one))) {
      if (!(await changed.addAll(logged(on, scope, { ...end, sequence }, until)))) break;
      found.set(sequence, new Set(changed.paths));
      until = sequence;
    }
  } catch (error) {
    if (!(error instanceof IndexUnavailableError)) throw error;
  }
  return found;
}

class ChangedPaths {
  readonly paths: Set<FilePath>;
  private readonly borders: ReadonlySet<FilePath>;
  private count = 0;

  constructor(private readonly scope: StateScope) {
    this.borders = scope.borders;
    this.paths = new Set(this.borders);
  }

  /** Returns false if changes are missing, or if there are too many for a delta. */
  async addAll(batches: AsyncIterable<FilePath[] | undefined>): Promise<boolean> {
    for await (const paths of batches) {
      if (!paths?.every((path) => this.add(path))) return false;
      this.count += paths.length;
      if (this.count > CHANGES_MAX || this.paths.size > ENTRIES_MAX / 2) return false;
    }
    return true;
  }

  private add(path: FilePath): boolean {
    const { scope, paths, borders } = this;
    if (paths.has(path) || !isWithin(path, scope.tree ?? "")) return true;
    const above = ancestorsOf(path).filter((each) => each !== scope.tree && scope.shows(each));
    if (!scope.shows(path)) return above.every((each) => borders.has(each));
    for (const each of [path, ...above]) paths.add(each);
    return true;
  }
}

async function* unlogged(on: StateDependencies, scope: StateScope): AsyncGenerator<FilePath[], void, void> {
  yield* on.recent.after(await on.log.watermarks());
  for (const { operation, trees, state } of on.largeClaims())
    if ((state === "committed" || state === "published") && scope.meets(trees))
      for await (const { changes } of on.journals.packed.partsOf(operation)) yield changes.map(({ path }) => path);
}

/** Yields at least the changes after `since` and up to `until`, and undefined where changes are missing. */
async function* logged(
  { log, treeLogs }: StateDependencies,
  scope: StateScope,
  since: FeedPosition,
  until: number,
): AsyncGenerator<FilePath[] | undefined, void, void> {
  for (let at = since.sequence; at < until; ) {
    const kept = treeLogs.of(scope.tree ?? "", since);
    if (kept && kept.from <= at && at < kept.until) {
      if (scope.meets(kept.captures.flatMap(({ tree, sequence }) => (sequence > at ? tree : []))))
        return yield undefined;
      const paths = [...kept.paths].flatMap(([path, sequence]) => (sequence > at ? path : []));
      at = kept.until;
      yield paths;
      continue;
    }
    const missing = Math.min(until, kept && kept.from > at ? kept.from : until) - at;
    const page = missing <= CHANGES_MAX && (await log.after({ ...since, sequence: at }, Math.min(PAGE_MAX, missing)));
    if (!page || page.missed || page.position.sequence === at) return yield undefined;
    if (scope.meets(page.captures.map(({ tree }) => tree))) return yield undefined;
    yield page.hints.map(({ path }) => path);
    at = page.position.sequence;
  }
}
