import { LimitExceededError } from "../../errors/index.js";
import { ERASED_MAX, isErased, withErased } from "../../model/erased-paths.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { withRecords } from "../manifest/catalog-changes.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";

/**
 * Takes the path of a purge out of the snapshots that keep its revisions.
 *
 * Invariant: a snapshot is whole, or whole without that path. One update of the manifest edits all the snapshots, and
 * it is durable before any of their revisions is removed. From then on no reader of them looks at the path, so it does
 * not matter how far the removal gets.
 */
export class SnapshotEdit {
  constructor(
    private readonly manifests: Manifests,
    private readonly path: FilePath,
    readonly snapshots: readonly Snapshot[],
    private readonly timeMs: number,
  ) {}

  readonly applyTo = async (manifest: Manifest): Promise<Manifest> => {
    const before = await this.manifests.catalogOf(manifest).withIds(this.snapshots.map(({ id }) => id));
    const after = before.map((each) => this.edited(each));
    return await withRecords(this.manifests, manifest, { snapshots: { before, after } });
  };

  private edited(snapshot: Snapshot): Snapshot {
    const { path } = this;
    if (isErased(snapshot.erased, path)) return snapshot;
    const erased = withErased(snapshot.erased, path, this.timeMs);
    if (erased.digests.length > ERASED_MAX) {
      const limit = `${ERASED_MAX} purges of one snapshot`;
      throw new LimitExceededError({ field: "rewrite_snapshots", limit, advice: `delete ${snapshot.name}` });
    }
    // The paths that the capture has missed would keep erased names. With the last of them goes their count, since a
    // count without paths stands for unknown names.
    const uncaptured = snapshot.uncaptured.filter((each) => !isWithin(each, path));
    const leftOut = uncaptured.length === 0 && snapshot.uncaptured.length > 0 ? 0 : snapshot.leftOut;
    const unsteady = snapshot.unsteadyDirectories?.filter((each) => !isWithin(each, path));
    const unsteadyDirectories = unsteady?.length ? unsteady : undefined;
    return { ...snapshot, erased, uncaptured, leftOut, ...(unsteady && { unsteadyDirectories }) };
  }
}
