/** An entry that cannot keep its group gets another one. That group must gain no right that others lacked. */

import { hasEntries, withNarrowGroup } from "./acl.js";
import { modeWithoutGroup } from "./acl-text.js";

interface Granted {
  readonly mode: number;
  readonly acl?: Uint8Array | undefined;
}

/** `wanted` for another group. With an ACL the group bits are its mask, which stays for the named users and groups. */
export const withoutGroup = <Of extends Granted>(wanted: Of): Of =>
  wanted.acl && hasEntries(wanted.acl)
    ? { ...wanted, acl: withNarrowGroup(wanted.acl) }
    : { ...wanted, mode: modeWithoutGroup(wanted.mode) };

/** Whether `withoutGroup` takes a right away. */
export const favoursGroup = ({ mode, acl }: Granted): boolean =>
  acl && hasEntries(acl) ? Buffer.compare(acl, withNarrowGroup(acl)) !== 0 : mode !== modeWithoutGroup(mode);
