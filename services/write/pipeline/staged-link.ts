import { LINK_MODE, linkContent } from "../../model/link.js";
import type { Attributes, Volume } from "../../volume/volume.js";
import type { PathBase } from "./base.js";
import { LinkMetError } from "./link-met.js";
import type { LockedOperation } from "./locked-operation.js";
import { FilePermissions, isUnowned } from "./rights.js";
import type { StagedFile } from "./staged.js";

/**
 * Puts a symbolic link in the place of the staged file of one part. Only an operation with a staged directory can do that:
 * to replace the staged name itself could bring it back after a rival has fenced it (I3).
 */
export async function stageLink(
  volume: Volume,
  { attempt }: LockedOperation,
  base: PathBase,
  part: number,
  target: Uint8Array,
  { owner, mtimeNs }: Pick<Attributes, "owner" | "mtimeNs">,
): Promise<StagedFile> {
  const { intent } = base;
  const name = await attempt.vacate(part);
  if (!name) throw new LinkMetError(intent.path, "directory");
  const wanted =
    intent.owner ?? owner ?? (await new FilePermissions(volume).ofFile(intent, undefined, LINK_MODE)).owner;
  const stat = await volume.makeLink(name, target, { owner: wanted, mtimeNs });
  // Only on a local volume does the record make the change durable (I1).
  if (volume.kind === "network") await volume.syncDirectory(volume.control(attempt.stagedAt));
  const content = linkContent(target, stat.owner);
  const made = { inode: stat.inode, mtimeNs: stat.mtimeNs, readBack: await volume.readLink(name) };
  return {
    base,
    live: undefined,
    handle: undefined,
    content,
    inspected: undefined,
    isUnowned: isUnowned(wanted, stat.owner),
    ...made,
  };
}
