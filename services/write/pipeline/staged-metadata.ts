import { hasEntries } from "../../model/acl.js";
import {
  type FileMetadata,
  hasExtendedAttributes,
  hasOnlyModeAndOwner,
  lacksAttributes,
  metadataOf,
  modeUnder,
} from "../../model/file-metadata.js";
import { withoutGroup } from "../../model/lost-group.js";
import { type Name, type Stat, unless, type Volume } from "../../volume/volume.js";
import type { FileRights } from "./rights.js";

/**
 * The attributes that a staged file has got, for its record. The file system may have refused some and added others,
 * and with a record that differs the file would count as changed from outside.
 */
export async function stagedMetadataOf(
  volume: Volume,
  name: Name,
  stat: Stat,
  rights: FileRights,
): Promise<{ metadata: FileMetadata; isStripped: boolean }> {
  const wanted = rights.isGroupBound && stat.owner.gid !== rights.owner?.gid ? withoutGroup(rights) : rights;
  const isRead = volume.assignsXattrs || hasExtendedAttributes(wanted);
  // The mode may keep the service from reading `user.` attributes.
  const found = (isRead && (await unless(["EACCES"], volume.extended(name)))) || wanted;
  // Adjust the expected mode, which the caller verifies, if the ACL was refused. A missing ACL alone does not show
  // that: the file of a fenced operation also reads as having none.
  const hasLostAcl = found.acl && !hasEntries(found.acl) && stat.mode !== wanted.mode;
  const mode = hasLostAcl ? modeUnder(wanted.mode, wanted.acl, undefined) : wanted.mode;
  const metadata = metadataOf({ mode, owner: stat.owner, specialBits: stat.specialBits }, found);
  const isRefused = !hasOnlyModeAndOwner(wanted) && lacksAttributes(metadata, wanted);
  return { metadata, isStripped: wanted.isStripped || isRefused };
}
