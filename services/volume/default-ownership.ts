import { SELINUX, selinuxTypeOf } from "../model/xattrs.js";
import { volumeUser } from "./user.js";
import type { FileOwner } from "./volume.js";
import { tryXattrsOfSync } from "./xattrs.js";

export type Ownership = FileOwner & { readonly selinuxType: string };

/** What a new file of the service gets. It is staged below `.safefile`, and inherits the label there. */
export function defaultOwnershipOf(root: string): Ownership {
  const label = tryXattrsOfSync(`${root}/.safefile`)?.extended.systemXattrs[SELINUX];
  return { ...volumeUser(), selinuxType: selinuxTypeOf(label) };
}
