import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import { checkSnapshotName } from "../grpc/point.js";
import type { Handler } from "../grpc/services.js";
import { toSnapshot } from "./messages.js";

export const deleteSnapshot =
  ({ volumeName, history }: ApiDependencies): Handler<"deleteSnapshot"> =>
  async ({ volume, name, snapshotId }, { rights, audit }) => {
    checkVolume(volume, volumeName);
    checkSnapshotName(name, "name");
    // An earlier call may have removed it by a swap that is not durable yet.
    const { snapshots = [] } = (await history.manifests.durable()).manifest;
    const snapshot = snapshots.find((each) => each.name === name && ["", String(each.id)].includes(snapshotId));
    if (!snapshot) return {};
    const { path } = snapshot;
    audit?.concerns([path]);
    if (!rights.mayReadIn(path)) return {};
    rights.admitNeeds([{ action: "delete", path, field: "name", extent: "tree" }], {});
    return (await history.snapshotting.delete(snapshot)) ? { snapshot: toSnapshot(snapshot, rights) } : {};
  };
