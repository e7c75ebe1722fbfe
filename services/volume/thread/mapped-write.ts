import fs, { constants } from "node:fs";
import type { FailedClose, MappedWrite } from "../calls.js";
import { lastError, libc } from "../native.js";
import { codeOf, type WriteOutcome } from "../volume.js";
import { readAtSync, releaseSync, statIfExistsSync, statOfSync } from "./sync-calls.js";

const mmap = libc.func("intptr_t mmap(void *at, size_t size, int protection, int flags, int fd, int64_t offset)");
const munmap = libc.func("int munmap(intptr_t at, size_t size)");
const pwrite = libc.func("int64_t pwrite(int fd, intptr_t bytes, size_t size, int64_t position)");

const APPENDING = constants.O_WRONLY | constants.O_APPEND;
const PROT_READ = 1;
/** MAP_PRIVATE and MAP_POPULATE. */
const MAPPING = 0x2 | 0x8000;

/**
 * Writes from a memory mapping of the source. A truncation removes a file's pages from all mappings, and a write from
 * such a page fails with EFAULT. So another process can stop this write, wherever this one is frozen. Only the kernel
 * may read the mapping: this process would get SIGBUS.
 */
export function mappedWriteSync(write: MappedWrite): WriteOutcome | FailedClose {
  if (write.position !== undefined) return writeMapped(write.target, write);
  using held = new DisposableStack();
  const fd = held.adopt(fs.openSync(`/proc/self/fd/${write.target}`, APPENDING), releaseSync);
  const outcome = writeMapped(fd, write);
  if (typeof outcome !== "number") return outcome;
  held.move();
  try {
    fs.closeSync(fd);
    return outcome;
  } catch (error) {
    return { code: codeOf(error), message: (error as Error).message };
  }
}

function writeMapped(fd: number, { target, source, from, to, position, at }: MappedWrite): WriteOutcome {
  using held = new DisposableStack();
  const address = BigInt(mmap(null, to, PROT_READ, MAPPING, source, 0));
  if (address === -1n) throw lastError("mmap");
  held.defer(() => munmap(address, to));
  if (position !== undefined) {
    const own = readAtSync(source, to - from, from);
    if (own.length < to - from) return "fenced";
    if (readAtSync(target, own.length, position).some((byte, index) => byte !== 0 && byte !== own[index]))
      return "changed";
  }
  // This check comes last, so that a rotation has no more time to come between than with `>>`.
  const { inode } = statOfSync(fd);
  const found = statIfExistsSync(at);
  if (found?.inode !== inode || found.sizeBytes < (position ?? 0)) return "changed";
  // With O_APPEND, Linux ignores the position.
  const written = Number(pwrite(fd, address + BigInt(from), to - from, position ?? 0));
  if (written >= 0) return written;
  const error = lastError("pwrite");
  if (codeOf(error) === "EFAULT") return "fenced";
  throw error;
}
