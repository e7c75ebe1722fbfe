import { fromRow, type HeadRow } from "../history/heads/entry.js";
import { type Manifest, packsOf } from "../history/manifest/manifest.js";
import { numberOf } from "../history/manifest/manifests.js";
import type { Archive } from "../history/store/archive.js";
import { readWindow } from "../history/store/window.js";
import type { RevisionId } from "../model/delta.js";
import { allOf } from "../model/each.js";
import type { OperationId } from "../model/operation.js";
import type { FilePath } from "../model/path.js";
import type { Snapshot } from "../model/snapshot.js";
import { revisionsOf } from "../read/query/revisions.js";
import type { Then } from "../read/query/timeline.js";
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
   * Returns the states of up to `WINDOW` paths. To save lookups, pass their rows of the head tables as `rows`. Those
   * must have been read after the snapshot was made.
   */
  async of(paths: readonly FilePath[], rows: readonly (HeadRow | undefined)[] = []): Promise<States> {
    const { archive, snapshot } = this;
    if (archive.generation < snapshot.generation) await archive.refresh();
    const heads = await allOf(
      paths.map(async (path, at) => (rows[at] ? fromRow(rows[at]) : await archive.headOf(path).catch(() => null))),
    );
    const states = await this.from(heads.flatMap((head) => head ?? []));
    for (const [at, path] of paths.entries()) if (heads[at] === undefined) states.set(path, "none");
    return states;
  }

  /** Like `of`, for up to `WINDOW` paths whose packed heads the caller already has. */
  async from(heads: readonly RevisionId[]): Promise<Map<FilePath, SnapshotState>> {
    const states = new Map<FilePath, SnapshotState>(heads.map(({ path }) => [path, undefined]));
    for (let [open, changes] = [heads, 0]; open.length > 0 && changes < CHANGES_MAX; changes++) {
      const bases: RevisionId[] = [];
      for (const [at, found] of (await readWindow(this.archive, open)).entries()) {
        // Give no answer if the record is missing or has an unexpected revision number. The latter happens when a
        // record was lost, the next change was numbered without it, and the record was then recovered.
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
 * Converts a state to the result of `Timeline.at`. Valid only for a captured path, for which later changes do not
 * matter.
 */
export function thenIn(state: SnapshotState): Then | undefined {
  if (!state) return undefined;
  if (state === "none") return { revision: undefined, next: undefined, undated: undefined };
  const { path, kind, captured } = state.change;
  // The mtime of a directory that the service created is recorded only by its later removal, which `Timeline` finds.
  if (kind === "MAKE_DIRECTORY" && !captured) return undefined;
  return { revision: revisionsOf(path, state).at(-1), next: undefined, undated: undefined };
}

/** Whether pack names alone prove that `operation` was packed by `generation`. False if its packs were merged since. */
export function isPackedBy(manifest: Manifest, operation: OperationId, generation: number): boolean {
  const packs = packsOf(manifest, operation);
  // A pack with the number N in its name is first listed by manifest N + 1, hence the strict comparison.
  return packs.length > 0 && packs.every(({ name }) => numberOf(name) < generation);
}
