import type { PartialMetadata } from "../../model/attributes/file-metadata.js";
import type { Volume } from "../../volume/volume.js";
import type { PathBase } from "./base.js";
import { LinkMetError } from "./link-met.js";
import type { LockedOperation } from "./locked-operation.js";
import { FilePermissions } from "./rights.js";
import type { StagedFile } from "./staged.js";

/** A symlink to create. `source` has the attributes of the link that it copies or replaces, if any. */
export type FoundLink = { readonly target: Uint8Array; readonly source: PartialMetadata | undefined };

/**
 * Replaces the staged (temporary) file of the operation's change number `part` with a symlink.
 *
 * The file must be inside a staged directory. A competitor aborts an operation by renaming its top-level staged name
 * away. If the file itself had that name, creating the symlink could bring the name back and undo the abort (I3).
 */
export async function stageLink(
  volume: Volume,
  { attempt }: LockedOperation,
  base: PathBase,
  part: number,
  { target, source }: FoundLink,
  mtimeNs: bigint,
): Promise<StagedFile> {
  const { intent } = base;
  const name = await attempt.vacate(part);
  if (!name) throw new LinkMetError(intent.path);
  const made = await new FilePermissions(volume).makeLink(intent, name, target, source, mtimeNs);
  // Fsync the directory, so that the new link survives a power cut (I1). A local volume does not need this, because
  // crash recovery there recreates the entry from the journal.
  if (volume.kind === "network") await volume.syncDirectory(volume.control(attempt.stagedAt));
  const readBack = await volume.readLink(name);
  return { base, live: undefined, handle: undefined, inspected: undefined, readBack, ...made };
}
