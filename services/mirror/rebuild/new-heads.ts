import { ulid } from "ulid";
import { Manifests } from "../../history/manifest/manifests.js";
import type { Packs } from "../../history/packs/packs.js";
import { Archive } from "../../history/store/archive.js";
import { buildHeads } from "../../history/writers/build.js";
import { type IncarnationId, operationId } from "../../model/operation.js";
import { markClosed } from "./first-manifest.js";

/**
 * Rebuilds the head tables, which list each path's newest revision, from the readable parts of the old tables and
 * packs. A rebuild needs this if both a table and a pack are damaged. Readers normally bypass a damaged table by
 * scanning the packs, but that scan fails on a damaged pack, so the paths could not be listed.
 */
export async function makeHeads(packs: Packs): Promise<void> {
  const { volume } = packs;
  const own = ulid() as IncarnationId;
  await markClosed(volume, [own]);
  let sequence = 0;
  const nextOperation = () => operationId(own, ++sequence);
  const archive = new Archive(new Manifests(volume, nextOperation), packs);
  const limits = { compactBytesPerSecond: 0 };
  await buildHeads({ volume, archive, incarnation: { nextOperation }, limits }, { acceptsLoss: true });
}
