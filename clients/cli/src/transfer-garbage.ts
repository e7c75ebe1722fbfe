import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { spend } from "#services/model/spent-buffers.js";

/**
 * Garbage collection is forced only after this many bytes. A smaller transfer ends before V8 would run a full
 * collection.
 */
const BYTES_MIN = 8 * 1024 * 1024;

/**
 * Triggers garbage collection of a transfer's used buffers early, as a replica does. Left to V8, collection takes a
 * third of the transfer's time.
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
 * Obtains `gc` at run time, because the command cannot choose Node's arguments. The flag is then reset, because V8
 * rejects code that was cached under other flags.
 */
function exposedGc(): typeof globalThis.gc {
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("globalThis.gc");
  setFlagsFromString("--no-expose-gc");
  return gc;
}
