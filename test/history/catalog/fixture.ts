/** Records for the tests of the catalog, and ways to read and replace all of them. */

import { catalogFrom } from "../../../services/history/catalog/edit.js";
import type { Manifests } from "../../../services/history/manifest/manifests.js";
import type { CapturedState } from "../../../services/model/captured-state.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Snapshot } from "../../../services/model/snapshot.js";

/** Oldest first. */
export const allSnapshots = async (of: Pick<Manifests, "catalog">): Promise<Snapshot[]> =>
  await Array.fromAsync((await of.catalog()).snapshotsAfter(0));

/** Makes `snapshots` the only records, as a repair does that finds only an older manifest. */
export const setSnapshots = (manifests: Manifests, snapshots: readonly Snapshot[]): Promise<boolean> =>
  manifests.update((now) => ({ ...now, catalog: catalogFrom(snapshots, [], now.catalog.lastId) }));

export const snapshotOf = (id: number, path: string, more: Partial<Snapshot> = {}): Snapshot => ({
  ...{ id, name: `s${id}`, path: path as FilePath, generation: id, timeMs: 1_700_000_000_000 + id },
  ...{ exclude: [], uncaptured: [], hasCapture: true, leftOut: 0, identity: "", requestId: `request-${id}` },
  ...more,
});

export const stateAt = (timeMs: number): CapturedState => ({
  ...{ beginMs: timeMs - 1, timeMs, endMs: timeMs, lastMs: timeMs },
  ...{ uncaptured: [], leftOut: 0, counts: { added: 1, changed: 0, deleted: 0 } },
});

/** Excludes so long that their snapshot does not stay in the manifest. */
export const longExcludes = (word: string): string[] =>
  Array.from({ length: 20 }, (_, at) => `${word}-${at}-${"x".repeat(900)}`);
