import type { ApiDependencies } from "../dependencies.js";
import type { Services } from "../grpc/services.js";
import { createSnapshot } from "./create-snapshot.js";
import { deleteSnapshot } from "./delete-snapshot.js";
import { getSnapshot } from "./get-snapshot.js";
import { listSnapshots } from "./list-snapshots.js";

/** The handlers of SnapshotService. */
export const snapshotService = (on: ApiDependencies): Services["snapshots"] => ({
  createSnapshot: createSnapshot(on),
  getSnapshot: getSnapshot(on),
  listSnapshots: listSnapshots(on),
  deleteSnapshot: deleteSnapshot(on),
});
