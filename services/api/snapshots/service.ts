import type { ApiDependencies } from "../dependencies.js";
import type { Services } from "../grpc/services.js";
import { createSnapshot } from "./create-snapshot.js";
import { snapshotHandlers } from "./snapshots.js";

/** The handlers of SnapshotService. */
export const snapshotService = (on: ApiDependencies): Services["snapshots"] => ({
  createSnapshot: createSnapshot(on),
  ...snapshotHandlers(on),
});
