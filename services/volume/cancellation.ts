/**
 * Lets a caller cancel the copying or hashing of a large file. The abort signal is kept in AsyncLocalStorage, so the
 * layers that wrap a volume need not pass it on.
 */
import { AsyncLocalStorage } from "node:async_hooks";

/** Cancellation is checked only after this many bytes, because work on a smaller file ends soon anyway. */
const BYTES_MIN = 16 * 1024 * 1024;
const signals = new AsyncLocalStorage<AbortSignal | undefined>();

/** Runs `work` under `signal`. Only for work before the commit point, where it is safe to fail at any step. */
export const cancellable = <T>(signal: AbortSignal | undefined, work: () => T): T => signals.run(signal, work);

/** Throws if the signal of the enclosing `cancellable` is aborted. Call it between two chunks of a file. */
export function throwIfCancelled(doneBytes: number): void {
  if (doneBytes >= BYTES_MIN) signals.getStore()?.throwIfAborted();
}
