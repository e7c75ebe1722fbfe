import { entryOf } from "../../history/heads/entry.js";
import { isPackedBy } from "../../history/manifest/manifests.js";
import { changeIn } from "../../history/packs/packed-change.js";
import type { Archive } from "../../history/store/archive.js";
import { BATCH_PATHS_MAX } from "../../history/store/tree-reader.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import type { RevisionId } from "../../model/delta.js";
import { ancestorsOf, type FilePath, isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { type Head, ignoreDamage } from "../../storage/protocol/heads.js";
import { type Deletion, EmptiedParents } from "./emptied-parents.js";
import type { RebuildReport } from "./report.js";

const LOOKUPS_PARALLEL = 16;

/** The revision that a rebuild writes to a live path. */
export interface PlannedRevision {
  readonly revision: number;
  readonly type: "file" | "link" | "directory";
  readonly sizeBytes: number;
  readonly mtimeNs: bigint;
  readonly timeMs: number;
  readonly isOfSnapshot: boolean;
}

/** Which revision a rebuild writes to each live path. No entry has an ancestor that is planned as a file or link. */
export interface RebuildPlan {
  readonly entries: Map<FilePath, PlannedRevision>;
  /** Implicitly created directories, which have no revision and must be created even if they stay empty. */
  readonly emptied: readonly FilePath[];
  /** By directory, the latest deletion of an entry. Its record may have the last known rights of that directory. */
  readonly deletions: ReadonlyMap<FilePath, Deletion>;
  /** The number of paths whose revision in the chosen snapshot is not their newest revision (their head). */
  readonly behindHeads: number;
}

export interface RebuildSelection {
  readonly tree: FilePath | "";
  /** The snapshot to rebuild. Paths that it does not cover get their newest revision. */
  readonly snapshot: Snapshot | undefined;
}

/**
 * Builds the plan from the head tables, which list each path's newest revision. With a snapshot, it also reads the
 * records of the paths that may have changed since the snapshot.
 */
export async function planRebuild(
  archive: Archive,
  { tree, snapshot }: RebuildSelection,
  report: RebuildReport,
): Promise<RebuildPlan> {
  const progress = report.begin("plan");
  const entries = new Map<FilePath, PlannedRevision>();
  const want = ({ path, type, revision, sizeBytes, mtimeNs, timeMs }: HeadEntry, isOfSnapshot: boolean): void => {
    if (type !== "nothing" && type !== "forgotten")
      entries.set(path, { revision, type, sizeBytes, mtimeNs, timeMs, isOfSnapshot });
  };
  const globs = snapshot && globsOf(snapshot);
  const { manifest } = await archive.manifests.current();
  const doubtful: RevisionId[] = [];
  const parents = new EmptiedParents(archive);
  for await (const head of headsAround(archive, tree)) {
    const isOfSnapshot = globs !== undefined && (await globs.selects(head.path));
    if (!isOfSnapshot || isPackedBy(manifest, head.operation, snapshot!.generation)) want(head, isOfSnapshot);
    else doubtful.push({ operation: head.operation, path: head.path, revision: head.revision });
    if (!snapshot || !isWithin(head.path, snapshot.path)) parents.note(head);
    progress.done += 1;
  }
  const behindHeads = snapshot ? await planDoubtful(archive, snapshot, doubtful, want, report) : 0;
  dropReplaced(entries, report);
  for (const above of ancestorsOf(tree as FilePath))
    if (entries.get(above)?.type !== "directory") entries.delete(above);
  return { entries, emptied: await parents.beside(entries, tree), deletions: parents.deletions, behindHeads };
}

/** Plans the paths that may have changed since the snapshot. Returns how many of them have really changed. */
async function planDoubtful(
  archive: Archive,
  snapshot: Snapshot,
  heads: readonly RevisionId[],
  want: (entry: HeadEntry, isOfSnapshot: true) => void,
  report: RebuildReport,
): Promise<number> {
  let behindHeads = 0;
  for await (const batch of batchesOf(heads, BATCH_PATHS_MAX)) {
    const states = await archive.reader().changesAt(batch, snapshot.generation);
    await eachOf(batch, LOOKUPS_PARALLEL, async ({ path, revision: newest }, at) => {
      const state = states[at] ?? (await searched(archive, snapshot, path));
      if (state === "none" || state?.change.revision !== newest) behindHeads += 1;
      if (!state)
        report.lose(`${JSON.stringify(path)}: the record of its revision in the snapshot is damaged or missing`);
      else if (state !== "none") want(entryOf(state.record), true);
    });
  }
  return behindHeads;
}

/**
 * Searches the packs for a path's revision in the snapshot. This is the fallback if the batch lookup fails, because the
 * path has changed often since the snapshot or its later records are damaged.
 */
async function searched(
  archive: Archive,
  { generation }: Snapshot,
  path: FilePath,
): Promise<Head | "none" | undefined> {
  const revision = await archive.revisionAt(path, generation).catch(ignoreDamage);
  if (revision === 0) return "none";
  const record = revision === undefined ? undefined : await archive.at(path, revision).catch(ignoreDamage);
  return record && changeIn({ record }).revision === revision ? { record, change: changeIn({ record }) } : undefined;
}

export const hasEntryIn = ({ entries }: RebuildPlan, tree: string): boolean =>
  [...entries.keys()].some((path) => isWithin(path, tree));

/** Yields the heads in `tree`, and those of its ancestor directories, whose permissions are restored too. */
async function* headsAround(archive: Archive, tree: FilePath | ""): AsyncGenerator<HeadEntry> {
  for (const above of ancestorsOf(tree as FilePath)) {
    const head = await archive.headOf(above);
    if (head) yield head;
  }
  yield* archive.headsIn(tree);
}

/**
 * Resolves contradictions such as a planned file `a` and a planned file `a/b`. They arise when another program has
 * replaced a file by a directory or the reverse, and no capture has recorded the deletion. The later revision wins.
 */
function dropReplaced(entries: Map<FilePath, PlannedRevision>, report: RebuildReport): void {
  const replaced = new Set<FilePath>();
  const lost = new Map<FilePath, number>();
  for (const [path, entry] of entries) {
    const leaves = ancestorsOf(path).filter((above) => (entries.get(above)?.type ?? "directory") !== "directory");
    const later = leaves.find((above) => isLater(entries.get(above)!, entry));
    if (later) lost.set(later, (lost.get(later) ?? 0) + 1);
    for (const each of later ? [path] : leaves) replaced.add(each);
  }
  for (const path of replaced) {
    if (!ancestorsOf(path).some((above) => lost.has(above)))
      report.say(`left out: ${JSON.stringify(path)}, since a directory has taken its place. Its history is kept`);
    entries.delete(path);
  }
  for (const path of lost.keys())
    report.say(`left out: what lay in ${JSON.stringify(path)} before it was a file or link. Its history is kept`);
}

const isLater = (one: PlannedRevision, other: PlannedRevision): boolean =>
  one.isOfSnapshot === other.isOfSnapshot ? one.timeMs > other.timeMs : one.isOfSnapshot;
