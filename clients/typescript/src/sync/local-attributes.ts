/** Finds the attributes of local files that the API cannot transfer, such as ACLs and extended attributes. */

import { dirname } from "node:path";
import { modeWithoutAcl, modeWithoutGroup } from "../paths/acl-text.js";
import { onDisk } from "../paths/shown-name.js";
import { isForeignAcl, isTrivialNfs4Acl, NFS4_ACL, SELINUX, selinuxTypeOf } from "../paths/xattrs.js";
import { aclsOf, xattrLinesOf } from "./attribute-programs.js";
import { type Uncopied, withoutZeros } from "./uncopied.js";

const NAMES = "^(user\\.|trusted\\.|security\\.(NTACL|capability|selinux)$|system\\.nfs4_acl$)";
/**
 * Attributes that every file may have by default: the label under SELinux, and the ACL on NFS 4. Warning about each
 * would be noise, so `impliedAmong` checks whether their values carry any information.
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
 * Finds the entries with attributes that cannot be sent. `plainModes` maps each of them to the mode for its copy. That
 * mode is narrowed where losing an ACL would otherwise grant more access. `top` is the root of the tree, and is
 * followed if it is a symbolic link.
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
 * Returns a predicate that says whether an attribute can be dropped without loss. That is so for an SELinux label with
 * the same type as the parent directory's, and for an NFSv4 ACL that only repeats the mode.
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
