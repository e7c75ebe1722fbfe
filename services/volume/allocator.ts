import { libc } from "./native.js";

const TRIM_MS = 30_000;

const trim = libc.func("int malloc_trim(size_t pad)");

/**
 * Gives freed memory back to the system now and then, off the event loop. glibc keeps what lies between used blocks, in an
 * arena for each thread (malloc_trim(3)). In a replica that compacts, that would become most of its memory.
 */
export function keepTrimming(): void {
  setInterval(() => trim.async(0, () => undefined), TRIM_MS).unref();
}
