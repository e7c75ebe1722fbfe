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

/** How many changes it goes back from a head. Beyond that, a search of the packs is faster (revision-at.ts). */
const CHANGES_MAX = 4;

/** The change that a snapshot has of a path. Undefined where only `Timeline` can tell, or name the damage. */
export type SnapshotState = Head | "none" | undefined;
export type States = ReadonlyMap<FilePath, SnapshotState>;

/**
 * Reads what a snapshot has of many paths. A snapshot has only what is packed, so this needs no baton, no journal and no
 * Redis. The paths go back from their packed heads together, one change at a time.
 */
export class SnapshotStates {
  constructor(
    private readonly archive: Archive,
    private readonly snapshot: Pick<Snapshot, "generation">,
  ) {}

  /** For up to `WINDOW` paths. `rows` are those of the head tables that the caller has read since the snapshot. */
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

  /** For up to `WINDOW` packed heads. */
  async from(heads: readonly RevisionId[]): Promise<Map<FilePath, SnapshotState>> {
    const states = new Map<FilePath, SnapshotState>(heads.map(({ path }) => [path, undefined]));
    for (let [open, changes] = [heads, 0]; open.length > 0 && changes < CHANGES_MAX; changes++) {
      const bases: RevisionId[] = [];
      for (const [at, found] of (await readWindow(this.archive, open)).entries()) {
        // With another number, the record has come back after its successor was numbered without it.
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

/** For a path that the snapshot's capture has seen, so that later changes tell nothing more of it. */
export function thenIn(state: SnapshotState): Then | undefined {
  if (!state) return undefined;
  if (state === "none") return { revision: undefined, next: undefined, undated: undefined };
  const { path, kind, captured } = state.change;
  // Only its removal has seen the time of a directory that the service has made.
  if (kind === "MAKE_DIRECTORY" && !captured) return undefined;
  return { revision: revisionsOf(path, state).at(-1), next: undefined, undated: undefined };
}

/** Whether the names of its packs prove that `generation` had an operation. After a later merge they do not. */
export function isPackedBy(manifest: Manifest, operation: OperationId, generation: number): boolean {
  const packs = packsOf(manifest, operation);
  // A pack is named after the generation before the one in which it first counted.
  return packs.length > 0 && packs.every(({ name }) => numberOf(name) < generation);
}
