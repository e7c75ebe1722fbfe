import { hasEntries } from "../../model/attributes/acl.js";
import {
  type FileMetadata,
  hasExtendedAttributes,
  hasOnlyModeAndOwner,
  lacksAttributes,
  metadataOf,
  modeUnder,
} from "../../model/attributes/file-metadata.js";
import { withoutGroup } from "../../model/attributes/lost-group.js";
import { type Name, type Stat, unless, type Volume } from "../../volume/volume.js";
import type { FileRights } from "./rights.js";

/**
 * Returns the attributes that a staged (temporary) file really has, for its journal record. The file system may have
 * refused some of `rights`, and added others. If the record differed from the file, the file would later seem to have
 * been changed by another program.
 */
export async function stagedMetadataOf(
  volume: Volume,
  name: Name,
  stat: Stat,
  rights: FileRights,
): Promise<{ metadata: FileMetadata; isStripped: boolean }> {
  const wanted = rights.isGroupBound && stat.owner.gid !== rights.owner?.gid ? withoutGroup(rights) : rights;
  const isRead = volume.assignsXattrs || hasExtendedAttributes(wanted);
  // The file's mode may forbid reading its `user.` xattrs. In that case, assume that it has the wanted ones.
  const found = (isRead && (await unless(["EACCES"], volume.extended(name)))) || wanted;
  // With an ACL, the mode's group bits hold the ACL's mask. If the file system has refused the ACL, the file got other
  // group bits, which `modeUnder` computes. A missing ACL alone does not prove a refusal: it also reads as missing if a
  // competing operation has renamed the file away. So check that the mode differs, too.
  const hasLostAcl = found.acl && !hasEntries(found.acl) && stat.mode !== wanted.mode;
  const mode = hasLostAcl ? modeUnder(wanted.mode, wanted.acl, undefined) : wanted.mode;
  const metadata = metadataOf({ mode, owner: stat.owner, specialBits: stat.specialBits }, found);
  const isRefused = !hasOnlyModeAndOwner(wanted) && lacksAttributes(metadata, wanted);
  return { metadata, isStripped: wanted.isStripped || isRefused };
}
