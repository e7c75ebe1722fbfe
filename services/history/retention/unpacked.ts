import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";
import { manifestAt } from "../manifest/path-manifest.js";
import { policyOf } from "../manifest/policy.js";
import { changeIn } from "../packs/packed-change.js";
import { recordSizeOf, revisionRangeOf } from "../writers/new-pack.js";
import { MinorChanges } from "./minor-changes.js";
import { expiredWithMove, withAllTimes } from "./move-links.js";
import { type ExpiredChange, foundMsOf, isKeptFromRetention, isMinorChange, lifetimesOf } from "./retention.js";

type Change = { readonly record: OperationRecord };

function hasDelta(change: Change): boolean {
  const body = changeIn(change).content?.body;
  return body !== undefined && !("inline" in body) && body.delta !== undefined;
}

/**
 * Finds the changes in `tree` that have expired while still in a journal. On a full volume, compaction drops them
 * instead of packing them (I20).
 *
 * Each path is evaluated as if it had only the changes in `paths`. That errs towards keeping: the newest two of them
 * always stay (H11), and any later changes could only make more expire.
 */
export async function expiredUnpacked<Each extends Change>(
  catalogs: Pick<Manifests, "catalogOf">,
  manifest: Manifest,
  paths: ReadonlyMap<FilePath, readonly Each[]>,
  { tree, nowMs }: { readonly tree: string; readonly nowMs: number },
): Promise<Map<Each, ExpiredChange>> {
  const found = new Map<Each, ExpiredChange>();
  if (manifest.sharing.length > 0) return found;
  // Drop nothing if any of the changes is a delta. Its base may be a change of any path, and only a rewrite of packs
  // can remove a base without breaking the delta.
  if ([...paths.values()].some((changes) => changes.some(hasDelta))) return found;
  for (const [path, changes] of paths) {
    const policy = isWithin(path, tree) && policyOf(manifest.policies, path);
    if (!policy) continue;
    const byRevision = new Map(changes.map((each) => [changeIn(each).revision, each]));
    const ranges = changes.map(({ record }) => ({
      ...revisionRangeOf(record),
      pack: "journal",
      sizeBytes: recordSizeOf(record),
      isClosed: true,
      isMinor: isMinorChange(record),
      foundMs: foundMsOf(record),
      // Use the next generation, in which these changes will be packed. No existing snapshot protects them then, and a
      // later snapshot needs only the newest change.
      generation: manifest.generation + 1,
    }));
    const ofPath = await manifestAt(catalogs, manifest, path);
    const lifetimes = lifetimesOf(ofPath, path, ranges);
    const minor = new MinorChanges(policy, withAllTimes(lifetimes, ranges), ranges, nowMs);
    // Keep all moves: only a `RetentionPlan` can tell whether one links to retained revisions at the old name.
    for (const expired of minor.among(expiredWithMove(policy, lifetimes, ranges, nowMs)))
      if (!isKeptFromRetention(ofPath, expired) && !changeIn(byRevision.get(expired.last) as Each).movedFrom)
        found.set(byRevision.get(expired.last) as Each, expired);
  }
  return found;
}
