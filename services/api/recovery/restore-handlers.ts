import type { RecoveryParts } from "./parts.js";
import { startRestore } from "./start-restore.js";
import { watchRestore } from "./watch-restore.js";

/** The handlers of the RPCs about restore jobs. */
export const restoreHandlers = (on: RecoveryParts) => ({
  startRestore: startRestore(on),
  watchRestore: watchRestore(on),
});
