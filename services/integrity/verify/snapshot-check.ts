import { isPackDamage } from "../../history/packs/failures.js";
import type { PackedPath } from "../../history/packs/pack.js";
import { changeIn } from "../../history/packs/packed-change.js";
import { isErased } from "../../model/erased-paths.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import { isCaptured, mayLoseRevisions, type Snapshot } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { isUnreadable } from "../../volume/unreadable.js";
import type { Finding } from "./finding.js";
import { RUN_REPAIR } from "./finding.js";
import type { VerifyScope } from "./scope.js";

/** The maximum number of snapshots that the message of one finding names. */
const NAMED_MAX = 5;

/** None if their table is damaged, which `checkCatalog` reports. */
const snapshotsOf = async ({ history: { manifests } }: VerifyScope, path: string): Promise<readonly Snapshot[]> =>
  (await manifests.catalogOf(manifests.known.manifest).snapshotsAbove(path).catch(ignoreDamage)) ?? [];

/** Checks both copies of each table of the catalog, and writes a bad one again from the other. */
export async function* checkCatalog(scope: VerifyScope): AsyncGenerator<Finding> {
  const { tables } = scope.history.manifests;
  for (const table of (await scope.manifest()).catalog.tables) {
    const bad = await tables.badCopiesOf(table);
    await scope.read(2 * table.sizeBytes);
    // An update may have replaced the table meanwhile.
    if (bad.length === 0 || !(await scope.manifest()).catalog.tables.some(({ name }) => name === table.name)) continue;
    const repaired = bad.length === 1 && !scope.dryRun;
    if (repaired) await tables.renew(table, bad[0]!);
    const next = repaired ? " It was written again." : bad.length > 1 ? ` So is its copy. ${RUN_REPAIR}` : "";
    const message = `The table of snapshots ${bad[0]} is damaged or missing.${next}`;
    yield { problem: "CORRUPT", storeName: bad[0]!, repaired, message };
  }
}

/** Finds revisions that were removed although a snapshot needs them. The pack checks cover the retained revisions. */
export async function* checkSnapshots(scope: VerifyScope): AsyncGenerator<Finding> {
  const { packs, catalog } = await scope.manifest();
  // Ignore damage, which `checkPack` reports. A pack that is replaced during the scan may be skipped too: its
  // replacement lists the same removed revisions, for the next run to check.
  const scan = { throttle: scope.throttle, onDamage: () => undefined };
  for (const pack of catalog.totals.snapshots > 0 ? packs.filter(({ hasGaps }) => hasGaps) : [])
    try {
      for await (const held of scope.history.packs.paths(pack, scan))
        if (isWithin(held.path, scope.tree)) yield* checkGaps(scope, held);
    } catch (error) {
      if (!isPackDamage(error)) throw error;
    }
}

/**
 * Checks the gaps (ranges of removed revisions) of one path. Each revision and each snapshot has a manifest generation,
 * and a snapshot needs the path's last revision at or before its own generation.
 *
 * For each gap, the snapshots at or after the gap's first generation are tested, oldest first. If one of them needs a
 * revision after the gap, so do all later snapshots, because generations never decrease along a path's revisions (H12).
 */
async function* checkGaps(scope: VerifyScope, { path, ranges, changes }: PackedPath): AsyncGenerator<Finding> {
  if (!ranges.some(({ isRemoved }) => isRemoved)) return;
  const snapshots = await snapshotsOf(scope, path);
  const nextGenerations = new Map(changes.map((each) => [changeIn(each).baseRevision, each.generation ?? 0]));
  /** Caches the path's revision at each snapshot generation, since many gaps may lead to the same snapshot. */
  const named = new Map<number, number | undefined>();
  for (const { first, last, isRemoved, firstGeneration = 0 } of ranges)
    for (const snapshot of isRemoved ? snapshots : []) {
      if (snapshot.generation < firstGeneration) continue;
      const { generation } = snapshot;
      // Fast path: the revision after the gap is no newer than the snapshot, so the snapshot needs none in the gap.
      if ((nextGenerations.get(last) ?? Number.POSITIVE_INFINITY) <= generation) break;
      if (!named.has(generation)) {
        // `spend(0)` lets other work run on the event loop. A search in cached blocks does no I/O, so a long series of
        // searches would otherwise block the loop.
        await scope.throttle.spend(0);
        named.set(generation, await scope.journals.packed.revisionAt(path, generation).catch(ignoreDamage));
      }
      // For a snapshot that falls into a gap, `revisionAt` returns the gap's last revision.
      if (named.get(generation) !== last) break;
      if (await mayHaveDropped(snapshot, path)) continue;
      const message = `One of the removed revisions ${first} to ${last} of ${path} is still needed.`;
      yield { problem: "MISSING", path, revision: last, message };
      break;
    }
}

/** Whether a snapshot states that it lacks the path, as it does after a purge or a drop by `restore --make-room`. */
const mayHaveDropped = async (snapshot: Snapshot, path: FilePath): Promise<boolean> =>
  isErased(snapshot.erased, path) ||
  (mayLoseRevisions(snapshot) && !(isCaptured(snapshot, path) && (await globsOf(snapshot).selects(path))));

/** Appends the names of the affected snapshots to the message of a finding. */
export async function withSnapshots(scope: VerifyScope, finding: Finding): Promise<Finding> {
  const { path, revision, repaired, problem, message } = finding;
  if (!path || !revision || repaired || problem === "LIVE_DIFFERS") return finding;
  // The names are only a hint. A bad block in a later pack must not end the run before that pack is checked.
  const names = await namesWith(scope, path as FilePath, revision).catch((error: unknown) =>
    isUnreadable(error) ? undefined : ignoreDamage(error),
  );
  return names ? { ...finding, message: `${message} It is part of ${names}.` } : finding;
}

/** Names the snapshots in which `path` has `revision`, as in "the snapshots a, b". Returns "" if there are none. */
async function namesWith(scope: VerifyScope, path: FilePath, revision: number): Promise<string> {
  const own = await snapshotsOf(scope, path);
  const revisionIn = ({ generation }: Snapshot) => scope.journals.packed.revisionAt(path, generation);
  // Binary search: later snapshots never have earlier revisions.
  let low = 0;
  for (let high = own.length; low < high; ) {
    const middle = (low + high) >> 1;
    if ((await revisionIn(own[middle]!)) < revision) low = middle + 1;
    else high = middle;
  }
  const names: string[] = [];
  for (const snapshot of own.slice(low, low + NAMED_MAX + 1)) {
    if ((await revisionIn(snapshot)) > revision) break;
    names.push(names.length < NAMED_MAX ? snapshot.name : "and later ones");
  }
  return names.length === 0 ? "" : `the snapshot${names.length > 1 ? "s" : ""} ${names.join(", ")}`;
}
