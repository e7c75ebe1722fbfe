import type { IncarnationId } from "../../model/operation.js";
import { identityOf } from "../../storage/protocol/incarnation.js";
import type { Volume } from "../../volume/volume.js";

/** Those of `journals` that may be of format 1, for the manifest's field `sharing`. */
export async function sharingAmong(volume: Volume, journals: Iterable<IncarnationId>): Promise<IncarnationId[]> {
  const sharing: IncarnationId[] = [];
  for (const journal of journals) if ((await identityOf(volume, journal))?.format === undefined) sharing.push(journal);
  return sharing;
}
