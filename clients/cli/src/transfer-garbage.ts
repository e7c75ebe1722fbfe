import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { spend } from "#services/model/spent-buffers.js";

/**
 * The number of transferred bytes from which garbage collection is forced. A smaller transfer gains nothing from that,
 * because it ends before V8 would run an expensive full collection.
 */
const BYTES_MIN = 8 * 1024 * 1024;

/**
 * Frees the used buffers of an upload or download early, by forcing a cheap minor garbage collection every few MiB
 * (through `spend`). Otherwise the buffers pile up and cause repeated full collections, which take a third of the
 * transfer's time.
 */
export class TransferGarbage {
  #bytesDone = 0;

  /** Takes the number of bytes that have passed so far. */
  note(bytesDone: number): void {
    if (bytesDone >= BYTES_MIN) globalThis.gc ??= exposedGc();
    spend(Math.max(0, bytesDone - this.#bytesDone));
    this.#bytesDone = bytesDone;
  }
}

/**
 * Returns V8's `gc` function, although Node was started without --expose-gc. Setting the flag at run time makes `gc`
 * appear in new contexts. The flag is then cleared again: the command writes a V8 code cache at exit (safefile.cts),
 * and the next run would reject a cache that was written under other flags.
 */
function exposedGc(): typeof globalThis.gc {
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("globalThis.gc");
  setFlagsFromString("--no-expose-gc");
  return gc;
}
