import type { DirectoryRights } from "../model/attributes/acl.js";

/** `DirectoryRights` in a form that can be stored as JSON: the ACLs and the extended attributes are in base64. */
export type StoredRights = Pick<DirectoryRights, "owner" | "setgid" | "sticky"> &
  Record<"acl" | "defaultAcl", string> &
  Partial<Record<"xattrs" | "systemXattrs", Readonly<Record<string, string>>>>;

const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");

const fromBase64 = (text: string): Uint8Array => Buffer.from(text, "base64");

const mapped = <From, To>(values: Readonly<Record<string, From>>, map: (value: From) => To): Record<string, To> =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [name, map(value)]));

export function storedRights(rights: DirectoryRights | undefined): StoredRights | undefined {
  if (!rights) return undefined;
  const { acl, defaultAcl, xattrs, systemXattrs, ...plain } = rights;
  return {
    ...plain,
    acl: base64(acl),
    defaultAcl: base64(defaultAcl),
    ...(xattrs && { xattrs: mapped(xattrs, base64) }),
    ...(systemXattrs && { systemXattrs: mapped(systemXattrs, base64) }),
  };
}

export function rightsOf(stored: StoredRights | undefined): DirectoryRights | undefined {
  if (!stored) return undefined;
  const { acl, defaultAcl, xattrs, systemXattrs, ...plain } = stored;
  const acls = { acl: fromBase64(acl), defaultAcl: fromBase64(defaultAcl) };
  return {
    ...plain,
    ...acls,
    systemXattrs: systemXattrs && mapped(systemXattrs, fromBase64),
    ...(xattrs && { xattrs: mapped(xattrs, fromBase64) }),
  };
}
