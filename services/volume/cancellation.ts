/** Lets a caller end the copy or the digest of a large file, through all the layers that wrap a volume. */
import { AsyncLocalStorage } from "node:async_hooks";

/** Work on fewer bytes ends soon by itself. */
const BYTES_MIN = 16 * 1024 * 1024;
const signals = new AsyncLocalStorage<AbortSignal | undefined>();

/** Runs `work` under `signal`. Only for work before the commit point, where it is safe to fail at any step. */
export const cancellable = <T>(signal: AbortSignal | undefined, work: () => T): T => signals.run(signal, work);

/** Between two pieces of a file: throws the reason of the signal under which the work runs. */
export function throwIfCancelled(doneBytes: number): void {
  if (doneBytes >= BYTES_MIN) signals.getStore()?.throwIfAborted();
}
