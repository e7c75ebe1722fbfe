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
 * Returns the permissions `wanted`, with those of the owning group reduced. If there is an ACL, its entry for the
 * owning group is reduced instead of the mode. The mode's group bits are then the ACL's mask, and reducing them would
 * also restrict named users and groups.
 */
export const withoutGroup = <Of extends Granted>(wanted: Of): Of =>
  wanted.acl && hasEntries(wanted.acl)
    ? { ...wanted, acl: withNarrowGroup(wanted.acl) }
    : { ...wanted, mode: modeWithoutGroup(wanted.mode) };

/** Whether `withoutGroup` takes a right away. */
export const favoursGroup = ({ mode, acl }: Granted): boolean =>
  acl && hasEntries(acl) ? Buffer.compare(acl, withNarrowGroup(acl)) !== 0 : mode !== modeWithoutGroup(mode);
