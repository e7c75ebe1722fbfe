/** Finds the attributes of local files that the API cannot transfer, such as ACLs and extended attributes. */

import { dirname } from "node:path";
import { modeWithoutAcl, modeWithoutGroup } from "../paths/acl-text.js";
import { onDisk } from "../paths/shown-name.js";
import { isForeignAcl, isTrivialNfs4Acl, NFS4_ACL, SELINUX, selinuxTypeOf } from "../paths/xattrs.js";
import { aclsOf, xattrLinesOf } from "./attribute-programs.js";
import { type Uncopied, withoutZeros } from "./uncopied.js";

const NAMES = "^(user\\.|trusted\\.|security\\.(NTACL|capability|selinux)$|system\\.nfs4_acl$)";
/**
 * Attributes that count as lost only if their value is unusual. Their presence means nothing: with SELinux every file
 * has a label, and on NFS 4 every file has an ACL.
 */
const JUDGED_BY_VALUE = [SELINUX, NFS4_ACL];

interface Entry {
  readonly local: string;
  /** Undefined for a symbolic link. */
  readonly mode?: number;
  readonly hasSpecialBits?: boolean;
  readonly hasChosenOwner?: boolean;
}

const keyOf = (local: string): string => Buffer.from(onDisk(local === "-" ? "./-" : local)).toString("latin1");
/** The parent directory of a path. It ends in "/." so that a parent which is a symbolic link is followed. */
const parentOf = (key: string): string => (/(^|\/)\.$/.test(key) ? `${key}.` : `${dirname(key)}/.`);

/**
 * Finds the entries that lose an attribute when they are sent. For each, `plainModes` has a mode that grants no more
 * access than the original did with its ACL. `top` is the root of the tree, which is followed if it is a symbolic link.
 */
export async function localAttributesOf(entries: readonly Entry[], signal: AbortSignal, top?: string) {
  const keys = entries.map(({ local }) => keyOf(local === top ? `${local}/.` : local));
  const withModes = keys.filter((_, at) => entries[at]?.mode !== undefined);
  const [acls, lines] = await Promise.all([aclsOf(withModes, signal), xattrLinesOf(keys, NAMES, false, signal)]);
  const namesAt = (key: string): string[] => lines?.get(key)?.match(/.+/g) ?? [];
  const isImplied = await impliedAmong(
    keys.filter((key) => namesAt(key).some((name) => JUDGED_BY_VALUE.includes(name))),
    signal,
  );
  signal.throwIfAborted();
  const plainModes = new Map<string, number>();
  for (const [at, { local, mode = 0, hasSpecialBits }] of entries.entries()) {
    const key = keys[at] as string;
    const names = namesAt(key).filter((name) => !isImplied(key, name));
    const acl = acls.get(key);
    if (names.some(isForeignAcl)) plainModes.set(local, mode & 0o700);
    else if (acls.has(key)) plainModes.set(local, acl ? modeWithoutAcl(mode, acl) : modeWithoutGroup(mode));
    else if (hasSpecialBits || names.length > 0) plainModes.set(local, mode);
  }
  const uncopied: Uncopied = withoutZeros({
    attributesNotCopied: plainModes.size,
    ownersNotCopied: entries.filter(({ hasChosenOwner }) => hasChosenOwner).length,
    attributesUnread: lines ? 0 : entries.length,
  });
  return { plainModes, uncopied };
}

/**
 * Returns a predicate for redundant attributes: the same SELinux type as the parent, or an ACL equivalent to the mode.
 */
async function impliedAmong(keys: readonly string[], signal: AbortSignal) {
  const paths = [...new Set([...keys, ...keys.map(parentOf)])];
  const lines = await xattrLinesOf(paths, `^(${JUDGED_BY_VALUE.join("|")})$`, true, signal);
  const valueAt = (key: string, name: string) =>
    Buffer.from(lines?.get(key)?.split(`${name}=0x`)[1]?.split("\n")[0] ?? "", "hex");
  return (key: string, name: string): boolean =>
    name === SELINUX
      ? selinuxTypeOf(valueAt(key, name)) === selinuxTypeOf(valueAt(parentOf(key), name))
      : name === NFS4_ACL && isTrivialNfs4Acl(valueAt(key, name));
}
