import { longListOf, plainExclude } from "../../model/patterns/exclude.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import { checkSnapshotName, findSnapshot } from "../grpc/point.js";
import type { Services } from "../grpc/services.js";
import { listSnapshots } from "./list-snapshots.js";
import { suspectsFor, toSnapshot } from "./messages.js";

/** The RPCs about snapshots that have been made. */
export const snapshotHandlers = (on: ApiDependencies): Services["snapshots"] => ({
  async getSnapshot({ volume, name }, { rights }) {
    checkVolume(volume, on.volumeName);
    const snapshot = await findSnapshot(name, "name", rights, on.history);
    // Long .gitignore lists are stored compressed. Decompress only the first, since more might not fit into the
    // response.
    const long = snapshot.exclude.findIndex(longListOf);
    const exclude = snapshot.exclude.map((entry, at) => (at === long ? plainExclude(entry) : entry));
    const isSuspect = await suspectsFor(on, rights, [snapshot]);
    const captures = await (await on.history.catalog()).capturesAbove(snapshot.path);
    return { snapshot: toSnapshot({ ...snapshot, exclude }, rights, isSuspect, captures) };
  },

  listSnapshots: listSnapshots(on),

  async deleteSnapshot({ volume, name, snapshotId }, { rights, audit }) {
    const { volumeName, history } = on;
    checkVolume(volume, volumeName);
    checkSnapshotName(name, "name");
    // Read the durable manifest: an earlier call may have deleted the snapshot by a compare-and-swap that is not
    // fsynced yet. Reporting the snapshot as gone would then be wrong after a power cut.
    const snapshot = await history.manifests.catalogOf((await history.manifests.durable()).manifest).named(name);
    if (snapshot && ["", String(snapshot.id)].includes(snapshotId)) {
      const { path } = snapshot;
      audit?.concerns([path]);
      if (rights.mayKnowSnapshots(path)) {
        rights.demandTree("delete", path);
        const isSuspect = await suspectsFor(on, rights, [snapshot]);
        if (await history.snapshotting.delete(snapshot)) return { snapshot: toSnapshot(snapshot, rights, isSuspect) };
      } else rights.concealed = [path];
    }
    audit?.changesNothing();
    return {};
  },
});
