import { isWithin } from "../../model/paths/path.js";
import { shownOf } from "../../model/paths/release.js";
import { longListOf, plainExclude } from "../../model/patterns/exclude.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkVolume } from "../grpc/fields.js";
import { checkSnapshotName, findSnapshot } from "../grpc/point.js";
import type { Rights } from "../grpc/rights.js";
import type { Services } from "../grpc/services.js";
import { suspectsFor, toCapturedStates, toSnapshot } from "./messages.js";

/**
 * Lists the captures and snapshots at, above and below `path` that the caller may see. If `path` is a symlink to
 * `<path>.releases/N`, the snapshots of those releases are included.
 */
export async function listedAt(on: ApiDependencies, path: string, rights: Rights) {
  // A caller may see that a snapshot exists without being allowed to see its path. So the filter matches only if the
  // caller may read `path` or the snapshot's path. Otherwise it could find the hidden path by trying filters.
  const isAsked = (tree: string): boolean =>
    path === "" || ((isWithin(path, tree) || isWithin(tree, path)) && (rights.mayRead(tree) || rights.mayRead(path)));
  const shown = (await on.history.snapshots()).filter(
    ({ path: tree }) => rights.mayKnowSnapshots(tree) && (isAsked(tree) || isAsked(shownOf(tree)?.path ?? tree)),
  );
  const all = await on.history.captures();
  const captured = all.filter((each) => rights.mayReadAll(each.path) && isAsked(each.path));
  const isSuspect = shown.length > 0 ? await suspectsFor(on, rights, shown) : undefined;
  return {
    snapshots: shown.map((each) => toSnapshot(each, rights, isSuspect, all)),
    captures: toCapturedStates(captured),
  };
}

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
    return { snapshot: toSnapshot({ ...snapshot, exclude }, rights, isSuspect, await on.history.captures()) };
  },

  async listSnapshots({ volume, path }, { rights }) {
    checkVolume(volume, on.volumeName);
    return await listedAt(on, canonicalDirectory(path), rights);
  },

  async deleteSnapshot({ volume, name, snapshotId }, { rights, audit }) {
    const { volumeName, history } = on;
    checkVolume(volume, volumeName);
    checkSnapshotName(name, "name");
    // Read the durable manifest: an earlier call may have deleted the snapshot by a compare-and-swap that is not
    // fsynced yet. Reporting the snapshot as gone would then be wrong after a power cut.
    const { snapshots = [] } = (await history.manifests.durable()).manifest;
    const snapshot = snapshots.find((each) => each.name === name && ["", String(each.id)].includes(snapshotId));
    if (snapshot) {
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
