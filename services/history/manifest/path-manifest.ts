import type { Snapshot } from "../../model/snapshot.js";
import type { SnapshotCatalog } from "../catalog/catalog.js";
import type { Manifest } from "./manifest.js";

export interface Catalogs {
  catalogOf(manifest: Manifest): SnapshotCatalog;
}

/** A manifest with what its catalog says about one path. The rules of retention need both. */
export interface PathManifest extends Manifest {
  /** The snapshots of the path and of the trees above it, sorted by generation. */
  readonly snapshots: readonly Snapshot[];
  /** Whether the path lies in a captured tree. */
  readonly isCaptured: boolean;
}

export async function manifestAt(catalogs: Catalogs, manifest: Manifest, path: string): Promise<PathManifest> {
  const catalog = catalogs.catalogOf(manifest);
  const snapshots = await catalog.snapshotsAbove(path);
  return { ...manifest, snapshots, isCaptured: (await catalog.capturesAbove(path)).length > 0 };
}
