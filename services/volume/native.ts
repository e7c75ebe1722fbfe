/**
 * The system calls that Node lacks, made through the FFI library koffi. Functions that end in `Sync` block the calling
 * thread, and the asynchronous ones run on a thread pool. openat2 and sync_file_range are only optimizations, with
 * fallbacks for old kernels and seccomp filters.
 */
import fs, { constants } from "node:fs";
import { constants as osConstants } from "node:os";
import { promisify } from "node:util";
import koffi from "koffi";
import { hasSnapshotsName } from "../model/paths/path.js";
import { xattrNameOf } from "../model/paths/spelling.js";
import { hasCapability } from "./capabilities.js";
import { cString } from "./on-disk.js";
import { stallDetector } from "./stall-detector.js";
import { codeOf } from "./volume.js";

/**
 * The limit on concurrent asynchronous calls, set to the highest value that koffi allows. Many concurrent changes would
 * exceed the default of 256, and koffi throws at the limit.
 */
const CALLS_MAX = 4096;
koffi.config({ max_async_calls: CALLS_MAX });
export const libc = koffi.load("libc.so.6");
koffi.struct("open_how", { flags: "uint64_t", mode: "uint64_t", resolve: "uint64_t" });
const syscall = libc.func("long syscall(long number, int at, const char *path, const open_how *how, size_t size)");
const syncFileRange = libc.func("int sync_file_range(int fd, int64_t offset, int64_t length, unsigned int flags)");

const renameat2 = libc.func("int renameat2(int from, const char *source, int to, const char *target, uint32_t flags)");
const renameat = libc.func("int renameat(int from, const char *source, int to, const char *target)");
const openat = libc.func("int openat(int at, const char *name, int flags, unsigned int mode)");
const syncfs = libc.func("int syncfs(int fd)");
const statx = libc.func("int statx(int at, const char *path, int flags, unsigned int mask, _Out_ uint8_t *found)");
const dup3 = libc.func("int dup3(int source, int target, int flags)");
const faccessat = libc.func("int faccessat(int at, const char *path, int mode, int flags)");
const fsetxattr = libc.func("int fsetxattr(int fd, const char *name, const uint8_t *value, size_t size, int flags)");
const lsetxattr = libc.func("int lsetxattr(const char *path, const char *name, const uint8_t *value, size_t, int)");
const fremovexattr = libc.func("int fremovexattr(int fd, const char *name)");
const lremovexattr = libc.func("int lremovexattr(const char *path, const char *name)");
const llistxattr = libc.func("int64_t llistxattr(const char *path, _Out_ uint8_t *list, size_t size)");
const listxattr = libc.func("int64_t listxattr(const char *path, _Out_ uint8_t *list, size_t size)");
const getxattr = libc.func("int64_t getxattr(const char *path, const char *name, _Out_ uint8_t *value, size_t size)");
const lgetxattr = libc.func("int64_t lgetxattr(const char *path, const char *name, _Out_ uint8_t *value, size_t size)");

const flistxattr = libc.func("int64_t flistxattr(int fd, _Out_ uint8_t *list, size_t size)");

const CODES = new Map(Object.entries(osConstants.errno).map(([code, number]) => [number, code]));

/**
 * Builds a Node-style error from the errno of the call that has just failed. For an asynchronous call, use it inside
 * the call's callback, where errno is still valid.
 */
export function lastError(name: string): Error {
  const errno = koffi.errno();
  const code = CODES.get(errno) ?? `Unknown system error -${errno}`;
  return Object.assign(new Error(`${code}: ${name}`), { code });
}

const fdatasync = promisify(fs.fdatasync);

const OPENAT2 = 437;
export const O_PATH = 0o10000000;
/** Flags for open(2) with which it neither follows a symlink nor blocks on a FIFO. */
export const OPEN_PLAIN = constants.O_NOFOLLOW | constants.O_NONBLOCK;
/** Flags for open(2) that hold any entry of a local volume. They need no permission, and break no kernel lease. */
export const OPEN_HELD = O_PATH | constants.O_NOFOLLOW;
/** Flags for open(2) that create a new file, and fail if the name exists. */
export const CREATE = constants.O_CREAT | constants.O_EXCL | constants.O_RDWR | constants.O_NOFOLLOW;
const O_CLOEXEC = 0o2000000;
const RESOLVE_NO_XDEV = 1n;
const RESOLVE_NO_MAGICLINKS = 2n;
const RESOLVE_NO_SYMLINKS = 4n;
const RESOLVE_BENEATH = 8n;
const how = (flags: number) => ({
  flags: BigInt(flags | O_CLOEXEC),
  mode: 0n,
  resolve: RESOLVE_NO_XDEV | RESOLVE_NO_MAGICLINKS | RESOLVE_NO_SYMLINKS | RESOLVE_BENEATH,
});
const beneath = how(O_PATH | constants.O_DIRECTORY);
const seenBeneath = how(O_PATH);
const readBeneath = how(constants.O_RDONLY | constants.O_NONBLOCK);

/**
 * Opens the directory `path` below `root` by openat2(2) (Linux 5.6), without following a symlink, mount point or `..`.
 * Returns undefined after any failure. The caller then opens the components one by one, to find the obstacle.
 *
 * A path with a component `.snapshot` or `.snapshots` always returns undefined. It may lead into a file server's
 * snapshots without crossing a mount, which only the caller's checks detect.
 */
export function openBeneath(root: number, path: string): Promise<number | undefined> {
  if (hasSnapshotsName(path)) return Promise.resolve(undefined);
  return inPool(syscall, [OPENAT2, root, cString(path), beneath, 24], (fd) => (fd < 0 ? undefined : fd));
}

/** As `openBeneath`, on this thread. */
export const openBeneathSync = (root: number, path: string): number | undefined => openAtSync(root, path, beneath);

/** Opens the file `path` below `root` as `openBeneath` opens directories: for reading, or only for its attributes. */
export const openFileSync = (root: number, path: string, isRead: boolean): number | undefined =>
  openAtSync(root, path, isRead ? readBeneath : seenBeneath);

function openAtSync(root: number, path: string, as: ReturnType<typeof how>): number | undefined {
  if (hasSnapshotsName(path)) return undefined;
  const fd = Number(syscall(OPENAT2, root, cString(path), as, 24));
  return fd < 0 ? undefined : fd;
}

/** Atomically makes the descriptor `target` refer to what `source` refers to. */
export function redirectSync(source: number, target: number): void {
  if (dup3(source, target, O_CLOEXEC) < 0) throw lastError("dup3");
}

const BEGIN_WRITE_BACK = 2;
/** SYNC_FILE_RANGE_WAIT_BEFORE, _WRITE and _WAIT_AFTER. */
const WRITE_BACK = 7;
const EBADF = osConstants.errno.EBADF;
/**
 * Whether sync_file_range is available; some sandboxes lack it. If it is, an invalid descriptor gives EBADF. The
 * fallback is fdatasync.
 */
const hasSyncFileRange = syncFileRange(-1, 0, 0, BEGIN_WRITE_BACK) !== 0 && koffi.errno() === EBADF;

/** Starts to write a file's dirty pages back, on this thread. `writeBackSync` reports what fails. */
export function beginWriteBackSync(fd: number): void {
  if (hasSyncFileRange) syncFileRange(fd, 0, 0, BEGIN_WRITE_BACK);
}

/**
 * Writes a file's dirty pages back and waits, on this thread. Never retry after a failure: the kernel reports an error
 * only once, so the retry would wrongly succeed.
 */
export function writeBackSync(fd: number): void {
  if (!hasSyncFileRange) fs.fdatasyncSync(fd);
  else if (syncFileRange(fd, 0, 0, WRITE_BACK) !== 0) throw lastError("sync_file_range");
}

/** As `beginWriteBackSync`, on koffi's pool. */
export async function beginWriteBack(fd: number): Promise<void> {
  if (hasSyncFileRange) await inPool(syncFileRange, [fd, 0, 0, BEGIN_WRITE_BACK], () => undefined);
}

/** As `writeBackSync`, on koffi's pool. */
export async function writeBack(fd: number): Promise<void> {
  if (hasSyncFileRange) await callInPool(syncFileRange, fd, 0, 0, WRITE_BACK);
  else await stallDetector.watch(fdatasync(fd));
}

/** Runs `call` on koffi's thread pool. `answerOf` converts the result, and may still read the call's errno. */
function inPool<T>(call: typeof syscall, values: unknown[], answerOf: (result: number) => T | Promise<T>): Promise<T> {
  const done = new Promise<T>((resolve, reject) => {
    call.async(...values, (error: Error | null, result: number | bigint) => {
      if (error) reject(error);
      else resolve(answerOf(Number(result)));
    });
  });
  return stallDetector.watch(done);
}

/** As `inPool`. Throws an error with its code if the call returns a negative number. */
export const callInPool = (call: typeof syscall, ...values: unknown[]): Promise<number> =>
  inPool(call, values, (result) => (result < 0 ? Promise.reject(lastError(call.info.name)) : result));

const AT_FDCWD = -100;
const RENAME_NOREPLACE = 1;

/** A rename that throws EEXIST instead of replacing its target. */
export async function renameNew(source: string, target: string): Promise<void> {
  await callInPool(renameat2, AT_FDCWD, cString(source), AT_FDCWD, cString(target), RENAME_NOREPLACE);
}

/** As `renameNew`, on this thread. */
export function renameNewSync(source: string, target: string): void {
  if (renameat2(AT_FDCWD, cString(source), AT_FDCWD, cString(target), RENAME_NOREPLACE) < 0)
    throw lastError("renameat2");
}

type NameAt = readonly [directory: number, name: string | Buffer];

/** Splits `/proc/self/fd/N/name`, which saves the kernel the walk through /proc. Any other path stays whole. */
export function inDirectory(at: string): NameAt {
  const [prefix = "", directory = AT_FDCWD] = /^\/proc\/self\/fd\/(\d+)\//.exec(at) ?? [];
  return [Number(directory), cString(at.slice(prefix.length))];
}

export function renameAtSync(source: NameAt, target: NameAt): void {
  if (renameat(source[0], source[1], target[0], target[1]) < 0) throw lastError("rename");
}

/** The kernel takes the directory's lock, and then refuses this rename before it changes or notifies anything. */
export const waitForRenamesSync = (at: NameAt): void => renameat2(...at, ...at, RENAME_NOREPLACE);

/** Opens an entry with OPEN_HELD. Undefined if there is none. */
export function openHeldSync(at: NameAt): number | undefined {
  const fd = openat(at[0], at[1], OPEN_HELD | O_CLOEXEC, 0);
  if (fd < 0 && koffi.errno() !== osConstants.errno.ENOENT) throw lastError("open");
  return fd < 0 ? undefined : fd;
}

/** Makes faccessat use the effective ids and capabilities. A service that is not root may have capabilities. */
const AT_EACCESS = 0x200;
const FACCESSAT2 = 439;
const accessCall = libc.func("long syscall(long number, int at, const char *path, int mode, int flags)");
/**
 * Whether faccessat would ignore this process's CAP_DAC_OVERRIDE. Without faccessat2 (before Linux 5.8, and in some
 * sandboxes), glibc emulates AT_EACCESS, and the emulation assumes that only root has capabilities.
 */
const missesCapability =
  process.geteuid?.() !== 0 &&
  hasCapability("DAC_OVERRIDE") &&
  Number(accessCall(FACCESSAT2, AT_FDCWD, "/proc/self", constants.F_OK, AT_EACCESS)) !== 0;
/** Whether faccessat is usable; some sandboxes lack it. If not, write permission is not checked before a change. */
const hasAccess = !missesCapability && faccessat(AT_FDCWD, "/proc/self", constants.F_OK, AT_EACCESS) === 0;

/** Throws what keeps this process from making names in `directory`: EACCES, EROFS, or EPERM if it is immutable. */
export async function assertWritable(directory: string): Promise<void> {
  if (hasAccess) await callInPool(faccessat, AT_FDCWD, directory, constants.W_OK | constants.X_OK, AT_EACCESS);
}

/** As `assertWritable`, on this thread. */
export const isWritableSync = (directory: number): boolean =>
  !hasAccess || faccessat(directory, ".", constants.W_OK | constants.X_OK, AT_EACCESS) === 0;

/** AT_SYMLINK_NOFOLLOW, AT_NO_AUTOMOUNT and AT_EMPTY_PATH. */
const STATX_FLAGS = 0x100 | 0x800 | 0x1000;
/** STATX_BASIC_STATS and STATX_MNT_ID. */
const STATX_MASK = 0x7ff | 0x1000;
export const STATX_BYTES = 256;
const S_ISVTX = 0o1000;
/** STATX_ATTR_IMMUTABLE and STATX_ATTR_APPEND. */
const FROZEN = 0x10 | 0x20;
const STATX_ATTR_NODUMP = 0x40;
const STATX_ATTR_ENCRYPTED = 0x800;

/** AT_STATX_FORCE_SYNC. */
const ASK_SERVER = 0x2000;
/** The offset of stx_nlink. */
const STATX_LINKS_AT = 16;

/**
 * Forces a network file system to revalidate a file or directory with its server. An NFS client then also drops its
 * cached names for a changed directory. False on failure, or if the file is unlinked (its link count is 0).
 */
export function askServer(path: string): Promise<boolean> {
  const found = Buffer.alloc(STATX_BYTES);
  return inPool(
    statx,
    [AT_FDCWD, cString(path), STATX_FLAGS | ASK_SERVER, STATX_MASK, found],
    (result) => result === 0 && found.readUInt32LE(STATX_LINKS_AT) > 0,
  );
}

/** As `askServer`, for an open file. Returns its struct statx. */
export function statxAtServer(fd: number): Promise<DataView | undefined> {
  const found = Buffer.allocUnsafeSlow(STATX_BYTES);
  const answerOf = (result: number) => (result === 0 ? new DataView(found.buffer) : undefined);
  return inPool(statx, [fd, "", STATX_FLAGS | ASK_SERVER, STATX_MASK, found], answerOf);
}

/** An extended attribute that no file has, so that no cache can answer for it. */
const NO_XATTR = "user.safefile.none";

/**
 * Makes a FUSE client revalidate `path`, which GlusterFS would otherwise cache for a second. It reads NO_XATTR to force
 * a request to the server. If the cached file is gone there, the kernel looks the name up again. Returns false if the
 * name stays stale, which happens while this process has the old file open.
 */
export function askForFile(path: string): Promise<boolean> {
  return inPool(lgetxattr, [cString(path), NO_XATTR, null, 0], () => koffi.errno() !== osConstants.errno.ESTALE);
}

/** How many bytes to skip so that the rest of `buffer` begins at a multiple of `size` in memory. */
export const unalignedBytes = (buffer: Uint8Array, size: number): number =>
  Number((BigInt(size) - (koffi.address(buffer) % BigInt(size))) % BigInt(size));

/** Attributes that `Stat` does not have. */
export interface ExtendedStat {
  readonly device: string;
  /** The mount id. It is always 0 before Linux 5.8. */
  readonly mount: bigint;
  /** Immutable, or append-only. */
  readonly isFrozen: boolean;
  readonly isEncrypted: boolean;
  readonly isNoDump: boolean;
  readonly isFile: boolean;
  readonly isSticky: boolean;
  readonly uid: number;
}

/** Stats `name` in `directory`, or the directory itself for "". Undefined when that failed, for any reason. */
export function extendedStatOf(directory: number, name: string): Promise<ExtendedStat | undefined> {
  const found = Buffer.alloc(STATX_BYTES);
  const statusAfter = (result: number) => (result === 0 ? toExtendedStat(found) : undefined);
  return inPool(statx, [directory, cString(name), STATX_FLAGS, STATX_MASK, found], statusAfter);
}

/** As `extendedStatOf`, on this thread. */
export function statusSync(directory: number, name: string): ExtendedStat | undefined {
  const found = Buffer.allocUnsafe(STATX_BYTES);
  return statx(directory, cString(name), STATX_FLAGS, STATX_MASK, found) === 0 ? toExtendedStat(found) : undefined;
}

/** Fills `found` with the struct statx of `name` in `directory`, on this thread. */
export function statxSync(directory: number, name: string, found: Uint8Array): "found" | "missing" | "failed" {
  if (statx(directory, cString(name), STATX_FLAGS, STATX_MASK, found) === 0) return "found";
  return koffi.errno() === osConstants.errno.ENOENT ? "missing" : "failed";
}

export const isNoDumpIn = (found: Buffer): boolean => (found.readUInt32LE(8) & STATX_ATTR_NODUMP) !== 0;

/** Reads the fields of struct statx. */
export const toExtendedStat = (found: Buffer): ExtendedStat => ({
  device: `${found.readUInt32LE(136)}:${found.readUInt32LE(140)}`,
  mount: found.readBigUInt64LE(144),
  isFrozen: (found.readUInt32LE(8) & FROZEN) !== 0,
  isEncrypted: (found.readUInt32LE(8) & STATX_ATTR_ENCRYPTED) !== 0,
  isNoDump: isNoDumpIn(found),
  isFile: (found.readUInt16LE(28) & constants.S_IFMT) === constants.S_IFREG,
  isSticky: (found.readUInt16LE(28) & S_ISVTX) !== 0,
  uid: found.readUInt32LE(20),
});

const XATTR_BYTES = 512;
/** XATTR_SIZE_MAX and XATTR_LIST_MAX. */
const KERNEL_BYTES_MAX = 64 * 1024;

/** Flushes the file system that `fd` is in (syncfs(2)): contents and names. */
export async function syncFileSystem(fd: number): Promise<void> {
  await callInPool(syncfs, fd);
}

/** Whether an open file has extended attributes, on this thread. True as well if that cannot be told. */
export const hasXattrsSync = (fd: number): boolean => Number(flistxattr(fd, null, 0)) !== 0;

/** Whether what is at `path` certainly has no extended attributes, on this thread. A symlink is not followed. */
export const isBareSync = (path: string): boolean => Number(llistxattr(cString(path), null, 0)) === 0;

/** An open file, or a path. A symbolic link at that path is not followed. */
export type XattrHolder = number | string;

export async function setXattr(holder: XattrHolder, name: string, value: Uint8Array): Promise<void> {
  if (typeof holder === "number") await callInPool(fsetxattr, holder, cString(name), value, value.length, 0);
  else await callInPool(lsetxattr, cString(holder), cString(name), value, value.length, 0);
}

export function setXattrSync(holder: XattrHolder, name: string, value: Uint8Array): void {
  const [set, target] = typeof holder === "number" ? [fsetxattr, holder] : [lsetxattr, cString(holder)];
  if (set(target, cString(name), value, value.length, 0) < 0) throw lastError("setxattr");
}

export async function removeXattr(holder: XattrHolder, name: string): Promise<void> {
  if (typeof holder === "number") await callInPool(fremovexattr, holder, cString(name));
  else await callInPool(lremovexattr, cString(holder), cString(name));
}

/** The names of a file's extended attributes, as `xattrNameOf` gives them; a symlink is not followed. */
export const listXattrs = async (path: string): Promise<string[]> =>
  namesIn(await xattr(llistxattr, [cString(path)], KERNEL_BYTES_MAX));

/**
 * Whether what is at `path` certainly has no extended attribute with one of these prefixes. A symlink is not followed.
 */
export const lacksXattrs = (path: string, prefixes: readonly string[]): Promise<boolean> =>
  xattr(llistxattr, [cString(path)], XATTR_BYTES).then(
    (list) => prefixes.every((prefix) => !list.includes(prefix)),
    (error: unknown) => ["ENOTSUP", "EOPNOTSUPP"].includes(codeOf(error) ?? ""),
  );

/** The value of one extended attribute; a symlink is not followed. Throws ENODATA when there is none. */
export const readXattr = (path: string, name: string): Promise<Buffer> =>
  xattr(lgetxattr, [cString(path), cString(name)], KERNEL_BYTES_MAX);

const scratch = Buffer.allocUnsafeSlow(KERNEL_BYTES_MAX);

/** As `listXattrs`, on this thread. */
export function listXattrsSync(holder: XattrHolder): string[] {
  const [list, path] =
    typeof holder === "number" ? [listxattr, `/proc/self/fd/${holder}`] : [llistxattr, cString(holder)];
  // Ask for the size first. Most files have no attributes, and then need no second call with the buffer.
  const sizeBytes = Number(list(path, null, 0)) && Number(list(path, scratch, scratch.length));
  if (sizeBytes < 0) throw lastError("listxattr");
  return sizeBytes === 0 ? [] : namesIn(scratch.subarray(0, sizeBytes));
}

/** As `readXattr`, on this thread. */
export function readXattrSync(holder: XattrHolder, name: string): Uint8Array {
  const [get, path] = typeof holder === "number" ? [getxattr, `/proc/self/fd/${holder}`] : [lgetxattr, cString(holder)];
  const sizeBytes = Number(get(path, cString(name), scratch, scratch.length));
  if (sizeBytes < 0) throw lastError("getxattr");
  return new Uint8Array(scratch.subarray(0, sizeBytes));
}

function namesIn(list: Buffer): string[] {
  const names = list.toString("latin1").split("\0").filter(Boolean);
  return names.map((name) => xattrNameOf(Buffer.from(name, "latin1")));
}

/** Lists or reads attributes by `call`. It tries a small buffer first, and one of `bytesMax` after ERANGE. */
async function xattr(
  call: typeof lgetxattr,
  values: readonly (string | Buffer)[],
  bytesMax: number,
  sizeBytes = Math.min(XATTR_BYTES, bytesMax),
): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(sizeBytes);
  try {
    return bytes.subarray(0, await callInPool(call, ...values, bytes, sizeBytes));
  } catch (error) {
    if (codeOf(error) !== "ERANGE" || sizeBytes === bytesMax) throw error;
    return await xattr(call, values, bytesMax, bytesMax);
  }
}
