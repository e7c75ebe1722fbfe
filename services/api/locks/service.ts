import { toClientError } from "../../storage/protocol/client-error.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Services } from "../grpc/services.js";
import { acquireLock } from "./acquire-lock.js";
import { breakLock } from "./break-lock.js";
import { getWaitGraph } from "./get-wait-graph.js";
import { listLocks } from "./list-locks.js";
import { releaseLock, renewLock } from "./own-lock.js";
import { watchLocks } from "./watch-locks.js";

/** The handlers of LockService. */
export const lockService = (on: ApiDependencies): Services["locks"] => ({
  acquireLock: unchanged(acquireLock(on)),
  renewLock: unchanged(renewLock(on)),
  releaseLock: unchanged(releaseLock(on)),
  listLocks: listLocks(on),
  getWaitGraph: getWaitGraph(on),
  breakLock: breakLock(on),
  watchLocks: watchLocks(on),
});

/** Maps errors to client errors with the outcome NOT_COMMITTED: these RPCs change no file. */
const unchanged =
  <Args extends unknown[], Answer>(handler: (...args: Args) => Promise<Answer>) =>
  (...args: Args): Promise<Answer> =>
    handler(...args).catch((error: unknown) => {
      throw toClientError(error);
    });
