import { fromRow, type HeadRow } from "../history/heads/entry.js";
import { type Manifest, packsOf } from "../history/manifest/manifest.js";
import { numberOf } from "../history/manifest/manifests.js";
import type { Archive } from "../history/store/archive.js";
import { asHint } from "../model/async/hint.js";
import type { RevisionId } from "../model/delta.js";
import type { OperationId } from "../model/operation.js";
import type { FilePath } from "../model/paths/path.js";
import type { Snapshot } from "../model/snapshot.js";
import { revisionsOf } from "../read/query/revisions.js";
import type { RevisionAtPoint } from "../read/query/timeline.js";
import type { Head } from "../storage/protocol/heads.js";

/**
 * The most changes that are followed back from a path's newest change (its head). For older states, a search of the
 * packs is faster (revision-at.ts).
 */
const CHANGES_MAX = 4;

/**
 * A path's newest change in a snapshot, or "none" if it had none. Undefined means that this fast path has no answer,
 * for example because of damage. The caller must then ask `Timeline`.
 */
export type SnapshotState = Head | "none" | undefined;
export type States = ReadonlyMap<FilePath, SnapshotState>;

/**
 * Reads the states of many paths in a snapshot. A snapshot contains only changes that are compacted into packs, so this
 * reads neither journals nor Redis. All paths are followed back from their packed heads together, one change per round.
 */
export class SnapshotStates {
  constructor(
    private readonly archive: Archive,
    private readonly snapshot: Pick<Snapshot, "generation">,
  ) {}

  /**
   * Returns the states of up to `BATCH_PATHS_MAX` paths. To save lookups, pass their rows of the head tables as `rows`. Those
   * must have been read after the snapshot was made.
   */
  async of(paths: readonly FilePath[], rows: readonly (HeadRow | undefined)[] = []): Promise<States> {
    const { archive, snapshot } = this;
    if (archive.generation < snapshot.generation) await archive.refresh();
    const open = paths.filter((_, at) => !rows[at]);
    const looked = (open.length > 0 ? await asHint(archive.headsOf(open)) : undefined)?.values();
    const heads = paths.map((_, at) => (rows[at] ? fromRow(rows[at]) : looked ? looked.next().value : null));
    const states = await this.from(heads.flatMap((head) => head ?? []));
    for (const [at, path] of paths.entries()) if (heads[at] === undefined) states.set(path, "none");
    return states;
  }

  /** Like `of`, for up to `BATCH_PATHS_MAX` paths whose packed heads the caller already has. */
  async from(heads: readonly RevisionId[]): Promise<Map<FilePath, SnapshotState>> {
    const states = new Map<FilePath, SnapshotState>(heads.map(({ path }) => [path, undefined]));
    for (let [open, changes] = [heads, 0]; open.length > 0 && changes < CHANGES_MAX; changes++) {
      const bases: RevisionId[] = [];
      for (const [at, found] of (await this.archive.reader().changes(open)).entries()) {
        // Give no answer if the record is missing, or has a different revision number than expected. The numbers can
        // disagree if this record was lost for a while, and the path's next change was numbered without it.
        if (!found || found.change.revision !== open[at]!.revision) continue;
        const { path, baseOperation: operation, baseRevision: revision } = found.change;
        if ((found.generation ?? 0) <= this.snapshot.generation) states.set(path, found);
        else if (revision === 0) states.set(path, "none");
        else bases.push({ operation, path, revision });
      }
      open = bases;
    }
    return states;
  }
}

/**
 * Converts a state to the form that `Timeline.at` returns, but without `next`, the following revision. Use it only for
 * a path that the snapshot has captured. For other paths, callers need `next` to infer the past state.
 */
export function thenIn(state: SnapshotState): RevisionAtPoint | undefined {
  if (!state) return undefined;
  if (state === "none") return { revision: undefined, next: undefined, undated: undefined };
  const { path, kind, captured } = state.change;
  // The record of a directory that the service created has no mtime. The record of its later removal may have one, so
  // give no answer here, and let the caller ask `Timeline`, which also returns the next revision.
  if (kind === "MAKE_DIRECTORY" && !captured) return undefined;
  return { revision: revisionsOf(path, state).at(-1), next: undefined, undated: undefined };
}

/**
 * A cheap test of whether the manifest of `generation` already included `operation`. A pack's name has the generation
 * in which the pack was written. False proves nothing, since the operation may have been merged into a newer pack
 * since.
 */
export function isPackedBy(manifest: Manifest, operation: OperationId, generation: number): boolean {
  const packs = packsOf(manifest, operation);
  // A pack with the number N in its name is first listed by manifest N + 1, hence the strict comparison.
  return packs.length > 0 && packs.every(({ name }) => numberOf(name) < generation);
}
