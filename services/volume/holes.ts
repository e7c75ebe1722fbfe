/** Writes and copies sparse files, and preserves their holes: the ranges that read as zeros and take no space. */
import fs, { constants } from "node:fs";
import { promisify } from "node:util";
import { throwIfCancelled } from "./cancellation.js";
import { beginWriteBack, callInPool, libc } from "./native.js";
import { tracked } from "./stall-detector.js";
import { codeOf, type Handle, succeeded, unless } from "./volume.js";

/** Most file systems allocate blocks of this size. */
const BLOCK_BYTES = 4096;
const ZEROS = Buffer.alloc(BLOCK_BYTES);
const PIECE_BYTES = 1024 * 1024;
/**
 * The size from which a file without holes is copied by `copyInKernel`, which overlaps the copy with its write-back.
 */
const LARGE_BYTES = 32 * 1024 * 1024;
const RANGE_BYTES = 16 * 1024 * 1024;
/** The errnos of a reflink or an in-kernel copy that the file system does not support. */
const NOT_SHARED = ["ENOTSUP", "EOPNOTSUPP", "ENOTTY", "ENOSYS", "EXDEV", "EINVAL"];

const open = tracked(promisify(fs.open));
const close = tracked(promisify(fs.close));
const read = tracked(promisify(fs.read));
const write = tracked(promisify(fs.write));
const stat = tracked(promisify(fs.stat));
const truncate = tracked(promisify(fs.ftruncate));
const copyFile = tracked(promisify(fs.copyFile));
const chmod = tracked(promisify(fs.chmod));
const unlink = tracked(promisify(fs.unlink));
const copyRange = libc.func(
  "int64_t copy_file_range(int from, void *at, int to, void *end, size_t size, uint32_t flags)",
);

/** Appends `bytes` to a file that ends at `position`. Blocks of zeros are left out, and become holes. */
export async function appendWithHoles(
  file: Pick<Handle, "write" | "truncate">,
  bytes: Uint8Array,
  position: number,
): Promise<void> {
  let written = 0;
  for (const [from, to] of dataIn(bytes, position)) {
    await file.write(bytes.subarray(from, to), position + from);
    written = to;
  }
  if (written < bytes.length) await file.truncate(position + bytes.length);
}

/** The ranges of `bytes`, which belong at `position` of a file, that are not blocks of zeros. */
export function* dataIn(bytes: Uint8Array, position: number): Generator<readonly [from: number, to: number]> {
  let from = 0;
  let at = 0;
  while (at < bytes.length) {
    const next = Math.min(bytes.length, at + BLOCK_BYTES - ((position + at) % BLOCK_BYTES));
    // The first byte rules out nearly all data blocks without a comparison.
    if (bytes[at] === 0 && Buffer.compare(bytes.subarray(at, next), ZEROS.subarray(0, next - at)) === 0) {
      if (from < at) yield [from, at];
      from = next;
    }
    at = next;
  }
  if (from < at) yield [from, at];
}

/**
 * Copies a file, and preserves its holes. Node's copyFile is not enough: unless it can make a reflink, it uses
 * sendfile(2) or copy_file_range(2), which write the holes out as zeros.
 */
export async function copyWithHoles(source: string, target: string | Buffer, flags: number): Promise<void> {
  const { size, blocks, mode } = await stat(source);
  const isDense = blocks * 512 >= size;
  if (isDense && size < LARGE_BYTES) return await copyFile(source, target, flags);
  const exclusive = flags & constants.COPYFILE_EXCL;
  try {
    return await copyFile(source, target, exclusive | constants.COPYFILE_FICLONE_FORCE);
  } catch (error) {
    // Fall back to the copy below if reflinks are unsupported. For a file without holes, fall back after any error, as
    // Node does. That hides nothing, because a real problem also makes the fallback fail.
    if (!isDense && !NOT_SHARED.includes(codeOf(error) ?? "")) throw error;
  }
  // The failed reflink may have left the target with the source's mode, which may be read-only. Make the target
  // writable, so that it can be opened below.
  if (!exclusive) await succeeded(chmod(target, 0o600), ["ENOENT"]);
  const made = constants.O_WRONLY | constants.O_CREAT | (exclusive ? constants.O_EXCL : constants.O_TRUNC);
  const from = await open(source, constants.O_RDONLY);
  try {
    const to = await open(target, made, mode);
    try {
      const copy = async () => await copyPieces(from, to, isDense ? await copyInKernel(from, to, size) : 0, size);
      // Do not ignore an error of this close: a network file system may report a failed write only then.
      await copy().finally(() => close(to));
    } catch (error) {
      if (exclusive) await unlink(target).catch(() => undefined);
      throw error;
    }
  } finally {
    // Ignore a failed close of the source: it was only read.
    await close(from).catch(() => undefined);
  }
}

/**
 * Copies with copy_file_range(2), and starts the write-back after each range, so that the caller's fsync has little to
 * wait for. Returns the number of bytes copied. The caller must copy any rest, because some file systems and sandboxes
 * refuse the call.
 */
async function copyInKernel(from: number, to: number, sizeBytes: number): Promise<number> {
  let position = 0;
  while (position < sizeBytes) {
    throwIfCancelled(position);
    const copying = callInPool(copyRange, from, null, to, null, Math.min(RANGE_BYTES, sizeBytes - position), 0);
    const copiedBytes = await unless([...NOT_SHARED, "EPERM", "EACCES", "EINTR", "ETXTBSY"], copying);
    if (!copiedBytes) break;
    position += copiedBytes;
    await beginWriteBack(to);
  }
  return position;
}

async function copyPieces(from: number, to: number, start: number, sizeBytes: number): Promise<void> {
  const file = {
    write: async (bytes: Uint8Array, position: number): Promise<void> => {
      for (let done = 0; done < bytes.length; )
        done += (await write(to, bytes, done, bytes.length - done, position + done)).bytesWritten;
    },
    truncate: (end: number): Promise<void> => truncate(to, end),
  };
  const piece = Buffer.allocUnsafe(PIECE_BYTES);
  for (let position = start; position < sizeBytes; ) {
    throwIfCancelled(position);
    const { bytesRead } = await read(from, piece, 0, Math.min(piece.length, sizeBytes - position), position);
    if (bytesRead === 0) return;
    await appendWithHoles(file, piece.subarray(0, bytesRead), position);
    position += bytesRead;
  }
}
