/** Decides whether a file gets new attributes in place, and stages that (storage/protocol/attribute-change.ts). */

import { withMode } from "../../../model/attributes/acl.js";
import { type FileMetadata, metadataOf, type PartialMetadata } from "../../../model/attributes/file-metadata.js";
import { hasAnyXattr, isPrivilege } from "../../../model/attributes/xattrs.js";
import type { Content } from "../../../model/content.js";
import type { Intent } from "../../../model/operation-request.js";
import type { FilePath } from "../../../model/paths/path.js";
import { hasCapability } from "../../../volume/capabilities.js";
import { volumeUser } from "../../../volume/user.js";
import { type Handle, type Stat, unless, type Volume } from "../../../volume/volume.js";

/** The kernel drops these at a write, and the service at a new mode. */
export const hasPrivileges = ({ specialBits, systemXattrs }: FileMetadata): boolean =>
  specialBits !== 0 || Object.keys(systemXattrs ?? {}).some(isPrivilege);

export const HAS_PRIVILEGES = "it has a special mode bit or a capability";
export const HAS_HARD_LINK = "it has a second hard link";
export const REFUSES_LINK = "the file system refuses a hard link to it";

/** Why the file with `stat` and `content` has to be replaced; undefined if it need not. */
export async function obstacleOf(volume: Volume, path: FilePath, stat: Stat, content: Content) {
  if (hasPrivileges(content)) return HAS_PRIVILEGES;
  if (stat.owner.uid !== volumeUser().uid && !hasCapability("FOWNER")) return "it belongs to another user";
  if (stat.links === 1) return undefined;
  // The other name may lie outside the volume (I12). A cache may still count the link of the change before.
  await volume.refresh(path);
  return (await unless(["ENOENT"], volume.peek(path)))?.links === 1 ? undefined : HAS_HARD_LINK;
}

/** A file or directory with the extended attributes that `intent` sets and removes. */
export function withXattrs<Entry extends PartialMetadata>(before: Entry, { xattrs }: Pick<Intent, "xattrs">): Entry {
  if (!xattrs) return before;
  const all = { ...before.xattrs, ...xattrs.set };
  for (const name of xattrs.remove) delete all[name];
  return { ...before, xattrs: all };
}

/** `before` with the attributes that `intent` names. */
export function withAttributes(
  before: Content,
  { mode = before.mode, xattrs }: Pick<Intent, "mode" | "xattrs">,
): Content {
  const { hardLink: _, ...content } = withXattrs(before, { xattrs });
  return { ...content, mode, acl: before.acl && withMode(before.acl, mode) };
}

/** Whether the file system may refuse or round what the change sets. */
export const needsTrial = ({ xattrs, mtimeNs }: Pick<Intent, "xattrs" | "mtimeNs">): boolean =>
  hasAnyXattr(xattrs?.set) || mtimeNs !== "keep";

/**
 * Gives the attributes to an empty staged file, because after the commit point a refusal would be too late. Throws
 * XattrRefusedError. Returns the time that the volume keeps for `mtimeNs`, which may be less exact.
 */
export async function tryOut(trial: Handle, content: Content, mtimeNs: bigint): Promise<bigint> {
  await trial.setAttributes({
    ...metadataOf(content, content),
    owner: undefined,
    mode: 0o600,
    mtimeNs,
    demandsXattrs: true,
  });
  return (await trial.stat()).mtimeNs;
}
