import { MoveCandidates, type Original, storedFileOf } from "../../capture/verdicts/move-candidates.js";
import { ContentProbe } from "../../capture/verdicts/probe.js";
import { inBatches } from "../../model/async/batches.js";
import { flattened, type Items, mapped } from "../../model/async/sequences.js";
import { DELTA_CONTENT_BYTES_MIN } from "../../model/delta.js";
import type { RevisionInfo } from "../../model/file-info.js";
import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Spill } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreStep } from "../step.js";
import { phaseOf } from "../transactions.js";
import type { Cost } from "./cost.js";

export const originalOf = (info: RevisionInfo): Original | undefined =>
  info.content?.link ? undefined : storedFileOf(info);

/**
 * Finds the unstored files that were only moved or copied within `tree`. The history has their bytes, so a step keeps
 * such a file as a reference (`RestoreStep.sameAs`), which takes no space. An unreadable file keeps its cost.
 */
export async function withMoves(
  dependencies: RestoreDependencies,
  spill: Spill,
  costs: Items<Cost>,
  tree: string,
  stop: AbortSignal,
): Promise<Items<Cost>> {
  const { volume, archive, revisions } = dependencies;
  const sizes = new Fingerprints();
  const hasSize = ({ sizeBytes }: { sizeBytes: number }) => sizes.has(fingerprintOf(`${sizeBytes}`));
  const listOf = <Item>(pick: (cost: Cost) => Promise<Item | undefined>) => {
    const picked = inBatches(costs, (cost) => {
      stop.throwIfAborted();
      return pick(cost).catch(() => undefined);
    });
    return spill.listOf(mapped(flattened(picked), (item) => item));
  };
  using files = await listOf(async ({ step, kept }) => {
    const stat = kept >= DELTA_CONTENT_BYTES_MIN && phaseOf(step) ? await volume.peek(step.path) : undefined;
    if (stat?.type !== "file") return undefined;
    const { inode, sizeBytes, mtimeNs } = stat;
    sizes.set(fingerprintOf(`${sizeBytes}`));
    return { path: step.path, inode, sizeBytes, mtimeNs, isNew: true };
  });
  if (files.length === 0) return costs;
  // The heads are not enough: a capture may have stored that the old name is gone, and withheld the new one.
  using originals = await listOf(async ({ step }) =>
    step.change?.operation && step.seen === "" && hasSize(step)
      ? originalOf(await revisions.find(step.change.from ?? step.path, step.sourceRevision))
      : undefined,
  );
  for await (const head of archive.headsIn(tree)) if (head.type === "file" && hasSize(head)) await originals.push(head);
  const moves = spill.map<FilePath, NonNullable<RestoreStep["sameAs"]>>();
  const pairs = MoveCandidates.pairs(files, originals, (candidates, original) => candidates.twinsOf(original));
  const probed = inBatches(pairs, async ([target, original]) => {
    const { path, revision, operation } = original;
    if (await moves.has(target.path)) return;
    const isSame = await new ContentProbe(dependencies, original).isExactlyAt(target, stop).catch(() => false);
    if (isSame) await moves.set(target.path, { path, revision, operation });
  });
  for await (const _ of probed) stop.throwIfAborted();
  return mapped(costs, async (cost) => {
    const sameAs = cost.kept > 0 && (await moves.get(cost.step.path));
    return sameAs ? { ...cost, kept: 0, step: { ...cost.step, sameAs } } : cost;
  });
}
