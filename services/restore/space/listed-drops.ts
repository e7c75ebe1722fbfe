/** A job that applies a dry run drops a live file only as that dry run has listed it. The caller has no other copy. */
import { type Items, mapped } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import { outsideEtagOf, withoutHead } from "../../storage/protocol/heads.js";
import type { Spill } from "../../volume/spill/spill.js";
import type { Stat } from "../../volume/volume.js";
import type { Drop, ListedFile, RestoreStep } from "../step.js";

/**
 * Gives each step that discards a file the state in which the dry run saw it. A step at an `unsaved` path discards
 * nothing. Such a file has usually changed, so that the step leaves it. But it may also have been moved away and back.
 */
export async function asListed(
  spill: Spill,
  steps: Items<RestoreStep>,
  drops: Items<Drop>,
  unsaved: readonly FilePath[] = [],
): Promise<Items<RestoreStep>> {
  const kept = new Set(unsaved);
  using files = spill.map<FilePath, ListedFile>();
  await files.setAll(mapped(drops, ({ path, listed }) => listed && ([path, listed] as const)));
  return await spill.listOf(
    mapped(steps, async (step): Promise<RestoreStep> => {
      if (!step.discards) return step;
      return kept.has(step.path) ? { ...step, discards: false } : { ...step, listed: await files.get(step.path) };
    }),
  );
}

/**
 * Whether the file has changed in a way that its etag does not show, as by a write that puts the mtime back. If the
 * file has lost a hard link, its ctime proves nothing, because the job itself removes the names one after another.
 */
export const isTouchedSince = ({ etag, ctimeNs, links }: ListedFile, stat: Stat | undefined): boolean =>
  stat !== undefined &&
  outsideEtagOf(stat) === withoutHead(etag) &&
  stat.links >= links &&
  `${stat.ctimeNs}` !== ctimeNs;
