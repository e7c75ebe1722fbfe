import { libc } from "./native.js";

const MIB = 1024 * 1024;

const M_TRIM_THRESHOLD = -1;
const M_MMAP_THRESHOLD = -3;
/**
 * A block from this size on gets a mapping of its own, which goes back to the system when it is freed. Left alone,
 * glibc raises the size to that of the largest block so far, up to 32 MiB, and keeps twice that in each arena
 * (mallopt(3)). The blocks of a pack and the tables of zstd stay below it: mapping their pages on each use costs 10 %
 * more.
 */
const MAPPED_BYTES = { usual: 8 * MIB, tight: 4 * MIB };

const mallocTrim = libc.func("int malloc_trim(size_t pad)");
const mallopt = libc.func("int mallopt(int parameter, int value)");

/**
 * Gives freed memory back to the system, off the event loop. glibc keeps what lies between used blocks, in an
 * arena for each thread (malloc_trim(3)). In a replica that compacts, that would become most of its memory.
 */
export function trim(isTight: boolean): void {
  const mappedBytes = isTight ? MAPPED_BYTES.tight : MAPPED_BYTES.usual;
  mallopt(M_MMAP_THRESHOLD, mappedBytes);
  mallopt(M_TRIM_THRESHOLD, 2 * mappedBytes);
  mallocTrim.async(0, () => undefined);
}
