import { chmod, chown, lstat, open } from "node:fs/promises";
import { listXattrs, readXattr, setXattr } from "../../services/volume/native.js";
import { readRights } from "../../services/volume/rights.js";
import { xattrsAt } from "../../services/volume/xattrs.js";

const ANYBODY = 0xffffffff;
const TAGS = { owner: 0x01, user: 0x02, group: 0x04, namedGroup: 0x08, mask: 0x10, others: 0x20 };

/** An ACL entry in the form of setfacl(1): permissions 0 to 7, and an id for a named user or group. */
export type AclEntry = readonly [tag: keyof typeof TAGS, permissions: number, id?: number];

export function aclOf(entries: readonly AclEntry[]): Buffer {
  const bytes = Buffer.alloc(4 + 8 * entries.length);
  bytes.writeUInt32LE(2);
  for (const [at, [tag, permissions, id = ANYBODY]] of entries.entries()) {
    bytes.writeUInt16LE(TAGS[tag], 4 + 8 * at);
    bytes.writeUInt16LE(permissions, 6 + 8 * at);
    bytes.writeUInt32LE(id, 8 + 8 * at);
  }
  return bytes;
}

export async function setAcl(path: string, kind: "access" | "default", entries: readonly AclEntry[]): Promise<void> {
  await using file = await open(path);
  await setXattr(file.fd, `system.posix_acl_${kind}`, aclOf(entries));
}

/** Returns what `ls -ln` and `getfacl` show of a file or directory. */
export async function rightsAt(path: string) {
  const { uid, gid, mode } = await lstat(path);
  const plain = { uid, gid, mode: (mode & 0o7777).toString(8) };
  const isDirectory = (mode & 0o170000) === 0o040000;
  if (!isDirectory) return { ...plain, acl: Buffer.from((await xattrsAt(path)).extended.acl).toString("hex") };
  const { acl, defaultAcl } = await readRights(path);
  return { ...plain, acl: Buffer.from(acl).toString("hex"), defaultAcl: Buffer.from(defaultAcl).toString("hex") };
}

/** Changes group and mode. chown comes first, because it clears the setgid bit. */
export async function hand(path: string, gid: number, mode: number): Promise<void> {
  await chown(path, -1, gid);
  await chmod(path, mode);
}

/** An owner that this process may give a file. Only root may choose, and any other user gets its own ids. */
export const ownerToGive = (uid: number, gid: number): { uid: number; gid: number } =>
  process.geteuid!() === 0 ? { uid, gid } : { uid: process.geteuid!(), gid: process.getegid!() };

/** Names and values of the extended attributes that begin with `prefix`, without it. */
export async function readXattrs(path: string, prefix: string): Promise<[string, Uint8Array][]> {
  const names = (await listXattrs(path)).filter((name) => name.startsWith(prefix));
  return await Promise.all(names.map(async (name) => [name.slice(prefix.length), await readXattr(path, name)]));
}
