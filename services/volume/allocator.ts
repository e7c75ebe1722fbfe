import { libc } from "./native.js";

const MIB = 1024 * 1024;

const M_TRIM_THRESHOLD = -1;
const M_MMAP_THRESHOLD = -3;
/**
 * The mmap threshold of malloc (mallopt(3)), normally and when memory is tight. An allocation of at least this size
 * gets its own mapping, which returns to the system when it is freed.
 *
 * Without a fixed threshold, glibc raises it up to 32 MiB, and keeps twice that much free memory in each arena. A lower
 * threshold than these would make malloc map pack blocks and zstd tables again for each use, which is 10 % slower.
 */
const MAPPED_BYTES = { usual: 8 * MIB, tight: 4 * MIB };

const mallocTrim = libc.func("int malloc_trim(size_t pad)");
const mallopt = libc.func("int mallopt(int parameter, int value)");

/**
 * Returns freed memory to the system, off the event loop (malloc_trim(3)). glibc otherwise keeps the free gaps between
 * allocations, in one arena per thread. In a replica that compacts, these gaps would become most of its memory.
 */
export function trim(isTight: boolean): void {
  const mappedBytes = isTight ? MAPPED_BYTES.tight : MAPPED_BYTES.usual;
  mallopt(M_MMAP_THRESHOLD, mappedBytes);
  mallopt(M_TRIM_THRESHOLD, 2 * mappedBytes);
  mallocTrim.async(0, () => undefined);
}
