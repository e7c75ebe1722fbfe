import { SELINUX, selinuxTypeOf } from "../model/attributes/xattrs.js";
import { volumeUser } from "./user.js";
import type { FileOwner } from "./volume.js";
import { tryXattrsOfSync } from "./xattrs.js";

export type Ownership = FileOwner & { readonly selinuxType: string };

/** The owner and SELinux type of a file that the service creates. Such a file inherits the label of `.safefile`. */
export function defaultOwnershipOf(root: string): Ownership {
  const label = tryXattrsOfSync(`${root}/.safefile`)?.extended.systemXattrs[SELINUX];
  return { ...volumeUser(), selinuxType: selinuxTypeOf(label) };
}
