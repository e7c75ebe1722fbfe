/**
 * If the service may not give a file its original group, the file ends up in another group. That group must not inherit
 * the original group's rights, so these functions limit it to the rights of "other".
 */

import { hasEntries, withNarrowGroup } from "./acl.js";
import { modeWithoutGroup } from "./acl-text.js";

interface Granted {
  readonly mode: number;
  readonly acl?: Uint8Array | undefined;
}

/**
 * Narrows `wanted` for an entry that gets another group. With an ACL, only the owning group's entry changes: the mode's
 * group bits are the mask, which also applies to named users and groups.
 */
export const withoutGroup = <Of extends Granted>(wanted: Of): Of =>
  wanted.acl && hasEntries(wanted.acl)
    ? { ...wanted, acl: withNarrowGroup(wanted.acl) }
    : { ...wanted, mode: modeWithoutGroup(wanted.mode) };

/** Whether `withoutGroup` takes a right away. */
export const favoursGroup = ({ mode, acl }: Granted): boolean =>
  acl && hasEntries(acl) ? Buffer.compare(acl, withNarrowGroup(acl)) !== 0 : mode !== modeWithoutGroup(mode);
