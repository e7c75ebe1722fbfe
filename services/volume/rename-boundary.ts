/**
 * Boundaries inside one mount that rename(2) does not cross (EXDEV), as the kernel's sources have them:
 *
 * - XFS, ext4 and F2FS rename an inode into a directory with the flag PROJINHERIT only if both have the same project
 *   id. A new inode gets its id from such a directory, and 0 from any other.
 * - CephFS renames only if source and target have the same nearest ancestor with a quota.
 */
import fs, { constants } from "node:fs";
import { pastLease } from "./kernel-lease.js";
import { callInPool, libc, OPEN_PLAIN, readXattr } from "./native.js";
import { onDisk } from "./on-disk.js";
import { pool } from "./pool.js";
import { codeOf, type Direction } from "./volume.js";

const ioctl = libc.func("int ioctl(int fd, unsigned long request, _Out_ uint8_t *found)");
/** This ioctl fills a struct fsxattr, which has the flags at offset 0 and the project id at 12. */
const FS_IOC_FSGETXATTR = 0x801c581f;
const FS_IOC_FSSETXATTR = 0x401c5820;
const ioctlWith = libc.func("int ioctl(int fd, unsigned long request, const uint8_t *given)");
const FSXATTR_BYTES = 28;
const FS_XFLAG_PROJINHERIT = 0x200;

interface Project {
  readonly id: number;
  readonly isInherited: boolean;
}

const NO_PROJECT: Project = { id: 0, isInherited: false };

const toProject = (found: Buffer): Project => ({
  id: found.readUInt32LE(12),
  isInherited: (found.readUInt32LE(0) & FS_XFLAG_PROJINHERIT) !== 0,
});

/**
 * The project of a plain file or directory; none where the file system has no projects, or the file cannot be opened.
 */
export function projectSync(at: string): Project {
  let fd: number | undefined;
  try {
    fd = fs.openSync(onDisk(at), constants.O_RDONLY | OPEN_PLAIN);
    const found = Buffer.allocUnsafe(FSXATTR_BYTES);
    return ioctl(fd, FS_IOC_FSGETXATTR, found) === 0 ? toProject(found) : NO_PROJECT;
  } catch {
    return NO_PROJECT;
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
}

/** As `projectSync`, off this thread. */
export async function projectOf(at: string): Promise<Project> {
  const fd = await pastLease(() => pool.open(at, constants.O_RDONLY | OPEN_PLAIN)).catch(() => undefined);
  if (fd === undefined) return NO_PROJECT;
  const found = Buffer.alloc(FSXATTR_BYTES);
  const project = await callInPool(ioctl, fd, FS_IOC_FSGETXATTR, found).then(
    () => toProject(found),
    () => NO_PROJECT,
  );
  await pool.close(fd).catch(() => undefined);
  return project;
}

/** Sets the project of an open file or directory. Throws EDQUOT. */
export async function setProject(fd: number, { id, isInherited }: Project): Promise<void> {
  const attributes = Buffer.alloc(FSXATTR_BYTES);
  await callInPool(ioctl, fd, FS_IOC_FSGETXATTR, attributes);
  const flags = attributes.readInt32LE(0) & ~FS_XFLAG_PROJINHERIT;
  attributes.writeInt32LE(flags | (isInherited ? FS_XFLAG_PROJINHERIT : 0), 0);
  attributes.writeUInt32LE(id, 12);
  await callInPool(ioctlWith, fd, FS_IOC_FSSETXATTR, attributes);
}

/**
 * Whether project quotas forbid a rename. `control` is the project of `.safefile`. For a rename from there into the
 * tree ("in"), `live` is the project of the target directory. For the reverse ("out"), it is the project of the file.
 */
export const crossesProjects = (direction: Direction, control: Project, live: Project): boolean =>
  direction === "in"
    ? live.isInherited && live.id !== (control.isInherited ? control.id : 0)
    : control.isInherited && control.id !== live.id;

/**
 * Whether a CephFS quota separates `.safefile` from `directory`, which lies `depth` levels below the volume's root.
 * This checks both directories, and the ancestors of `directory` except the root.
 */
export async function crossesCephQuota(control: number, directory: number, depth: number): Promise<boolean> {
  const above = Array.from({ length: depth }, (_, up) => `/proc/self/fd/${directory}/.${"/..".repeat(up)}`);
  return (await Promise.all([`/proc/self/fd/${control}/.`, ...above].map(hasCephQuota))).includes(true);
}

/**
 * Whether a directory has a CephFS quota. The attribute `ceph.quota` reads "max_bytes=N max_files=N", where 0 means no
 * limit.
 */
async function hasCephQuota(at: string): Promise<boolean> {
  try {
    return /=[1-9]/.test(String(await readXattr(at, "ceph.quota")));
  } catch (error) {
    if (["ENODATA", "ENOTSUP", "EOPNOTSUPP", "EACCES"].includes(codeOf(error) ?? "")) return false;
    throw error;
  }
}
