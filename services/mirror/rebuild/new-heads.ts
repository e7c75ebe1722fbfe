import { ulid } from "ulid";
import { Manifests } from "../../history/manifest/manifests.js";
import type { Packs } from "../../history/packs/packs.js";
import { Archive } from "../../history/store/archive.js";
import { buildHeads } from "../../history/writers/build.js";
import { type IncarnationId, operationId } from "../../model/operation.js";
import { markClosed } from "./first-manifest.js";

/**
 * Rebuilds the head tables (each path's newest revision) from the readable parts of tables and packs, as a repair does.
 * Readers can fall back from a damaged table to the packs only if all packs are readable. So if both a table and a pack
 * are damaged, paths can be listed only after this function has run.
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
