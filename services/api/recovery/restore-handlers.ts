import type { RecoveryService } from "#gen/recovery_service_pb.js";
import type { Handlers } from "../grpc/call.js";
import { cancelRestore } from "./cancel-restore.js";
import type { RecoveryDependencies } from "./dependencies.js";
import { getRestore } from "./get-restore.js";
import { listRestores } from "./list-restores.js";
import { startRestore } from "./start-restore.js";
import { watchRestore } from "./watch-restore.js";

/** The handlers of the RPCs about restore jobs. */
export const restoreHandlers = (on: RecoveryDependencies): Handlers<typeof RecoveryService> => ({
  startRestore: startRestore(on),
  getRestore: getRestore(on),
  listRestores: listRestores(on),
  cancelRestore: cancelRestore(on),
  watchRestore: watchRestore(on),
});
