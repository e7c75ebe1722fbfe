import type { MessageInitShape } from "@bufbuild/protobuf";
import { type HistoryPartSchema, HolderKind } from "#gen/common_pb.js";
import type { History } from "../../history/history.js";
import type { HistoryPart } from "../../history/holders/holdings.js";
import type { HoldingsRequest } from "../../history/holders/measurement.js";
import { asHint } from "../../model/async/hint.js";
import { type FilePath, isWithin, parentOf } from "../../model/paths/path.js";

/**
 * A prune divides no larger history. The division reads every record, while a prune reads only those of the paths that
 * may have expired, and its cost must not grow with the others.
 */
const PRUNE_REVISIONS_MAX = 50_000;

const KINDS = {
  live: HolderKind.LIVE,
  retention: HolderKind.RETENTION,
  deleted: HolderKind.DELETED,
  snapshot: HolderKind.SNAPSHOT,
  pin: HolderKind.PIN,
  expired: HolderKind.EXPIRED,
};

export function toHistoryParts(
  parts: readonly HistoryPart[],
  seesStore: boolean,
): MessageInitShape<typeof HistoryPartSchema>[] {
  const sizesOf = ({ revisionBytes, storedBytes }: Pick<HistoryPart, "revisionBytes" | "storedBytes">) => ({
    revisionBytes: BigInt(revisionBytes),
    storedBytes: seesStore ? BigInt(Math.floor(storedBytes)) : undefined,
  });
  return parts.map((part) => ({
    kind: KINDS[part.kind],
    revisions: BigInt(part.revisions),
    ...sizesOf(part),
    holders: part.largest.map(({ holder: { snapshot, pin, olderSnapshots }, place, figures }) => ({
      path: pin?.path ?? place,
      revision: BigInt(pin?.revision ?? 0),
      snapshot: snapshot?.name ?? "",
      restorePoint: snapshot?.role?.is === "restore point",
      olderSnapshots,
      ...sizesOf(figures),
    })),
  }));
}

export const UNMEASURED =
  "The prune itself is not affected, but the history that is left could not be measured. GetUsage or `safefile du` gives it, or the cause.";

/** What holds the history that a prune has left. A failure gives undefined, since the prune has done its work. */
export async function partsAfterPrune(history: History, request: Omit<HoldingsRequest, "placeOf">) {
  const placeOf = (path: FilePath, isDirectory: boolean): string => {
    const tree = request.trees.find((each) => isWithin(path, each))!;
    let place: string = isDirectory || path === tree ? path : parentOf(path);
    while (place !== tree && parentOf(place as FilePath) !== tree) place = parentOf(place as FilePath);
    return place;
  };
  const { packs } = history.manifests.known.manifest;
  if (packs.reduce((sum, { changes }) => sum + changes, 0) > PRUNE_REVISIONS_MAX) return [];
  const parts = await asHint(history.holdings({ ...request, placeOf }).then((holdings) => holdings.parts()));
  return parts && toHistoryParts(parts, request.rights.mayReadAll(""));
}
