import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { spend } from "#services/model/spent-buffers.js";

/** A shorter transfer ends before V8 collects the whole heap. */
const BYTES_MIN = 8 * 1024 * 1024;

/** Collects the spent buffers of one transfer early, as a replica does. Left to V8, they take a third of its time. */
export class TransferGarbage {
  #bytesDone = 0;

  /** Takes the number of bytes that have passed so far. */
  note(bytesDone: number): void {
    if (bytesDone >= BYTES_MIN) globalThis.gc ??= exposedGc();
    spend(Math.max(0, bytesDone - this.#bytesDone));
    this.#bytesDone = bytesDone;
  }
}

/** The command cannot choose Node's arguments. The flag is reset, since V8 refuses code cached under other flags. */
function exposedGc(): typeof globalThis.gc {
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("globalThis.gc");
  setFlagsFromString("--no-expose-gc");
  return gc;
}
