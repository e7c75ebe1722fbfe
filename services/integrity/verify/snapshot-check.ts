import { isPackDamage } from "../../history/packs/failures.js";
import type { PackedPath } from "../../history/packs/pack.js";
import { changeIn } from "../../history/packs/packed-change.js";
import { type FilePath, isWithin } from "../../model/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import type { Finding } from "./finding.js";
import type { VerifyScope } from "./scope.js";

/** A finding names this many snapshots. */
const NAMED_MAX = 5;

/** Finds the revisions that a snapshot names and that were removed. The checks of the packs read all others. */
export async function* checkSnapshots(scope: VerifyScope): AsyncGenerator<Finding> {
  const { packs, snapshots } = await scope.manifest();
  // The check of its pack reports damage, and a pack that was replaced meanwhile hands its gaps on.
  const scan = { throttle: scope.throttle, onDamage: () => undefined };
  for (const pack of snapshots ? packs.filter(({ hasGaps }) => hasGaps) : [])
    try {
      for await (const held of scope.history.packs.paths(pack, scan))
        if (isWithin(held.path, scope.tree)) yield* checkGaps(scope, held);
    } catch (error) {
      if (!isPackDamage(error)) throw error;
    }
}

/** Generations never fall along the changes of a path (H12). So if any snapshot lies in a gap, the first since its start does. */
async function* checkGaps(scope: VerifyScope, { path, ranges, changes }: PackedPath): AsyncGenerator<Finding> {
  const { snapshots = [] } = scope.history.manifests.known.manifest;
  const nextGenerations = new Map(changes.map((each) => [changeIn(each).baseRevision, each.generation ?? 0]));
  /** By generation. Merges interleave the changes of a path, so many gaps lie before one snapshot. */
  const named = new Map<number, number | undefined>();
  for (const { first, last, isRemoved, firstGeneration = 0 } of ranges) {
    const snapshot =
      isRemoved && snapshots.find((each) => each.generation >= firstGeneration && isWithin(path, each.path));
    if (!snapshot) continue;
    const { generation } = snapshot;
    // Many gaps end before a revision that was kept for this snapshot, which spares the search.
    if ((nextGenerations.get(last) ?? Number.POSITIVE_INFINITY) <= generation) continue;
    if (!named.has(generation)) {
      // A search in cached blocks never gives callers a turn.
      await scope.throttle.spend(0);
      named.set(generation, await scope.journals.packed.revisionAt(path, generation).catch(ignoreDamage));
    }
    // A snapshot in a gap names its last revision.
    if (named.get(generation) !== last) continue;
    const message = `One of the removed revisions ${first} to ${last} of ${path} is still needed.`;
    yield { problem: "MISSING", path, revision: last, message };
  }
}

/** Adds to the finding of a damaged revision which snapshots it concerns. */
export async function withSnapshots(scope: VerifyScope, finding: Finding): Promise<Finding> {
  const { path, revision, repaired, problem, message } = finding;
  if (!path || !revision || repaired || problem === "LIVE_DIFFERS") return finding;
  const names = await namesWith(scope, path as FilePath, revision).catch(ignoreDamage);
  return names ? { ...finding, message: `${message} It is part of ${names}.` } : finding;
}

/** The snapshots in which `path` has that revision, in words; "" for none. */
async function namesWith(scope: VerifyScope, path: FilePath, revision: number): Promise<string> {
  const { snapshots = [] } = scope.history.manifests.known.manifest;
  const own = snapshots.filter((each) => isWithin(path, each.path));
  const revisionIn = ({ generation }: Snapshot) => scope.journals.packed.revisionAt(path, generation);
  // Later snapshots have later revisions.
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
