import type { OperationId } from "../model/operation.js";
import type { Volume } from "../volume/volume.js";
import type { HistoryDependencies } from "./dependencies.js";
import { HISTORY } from "./manifests.js";
import { sizeOf } from "./new-pack.js";
import { Throttle } from "./packs/throttle.js";
import { packedPaths, revisionsIn } from "./retention/retention.js";

export interface Usage {
  /** Paths with a history, deleted ones included. */
  readonly paths: number;
  readonly revisions: number;
  /** The sizes of all kept revisions, added up. */
  readonly logicalBytes: number;
  /** The sizes of journals, objects, packs, head tables and manifests. */
  readonly storedBytes: number;
}

/**
 * Changes and compaction go on meanwhile, so the figures are close and not exact. To count paths and revisions reads all
 * packed records. Without `countsPacked`, only the bytes are right.
 */
export async function usageOf(dependencies: HistoryDependencies, countsPacked: boolean): Promise<Usage> {
  const { volume, journals, archive, limits } = dependencies;
  const throttle = new Throttle(limits.compactBytesPerSecond);
  await archive.refresh();
  return await archive.steadily(async (manifest) => {
    const young = new Map<OperationId, { paths: string[]; revisions: number; sizeBytes: number }>();
    const aborted: OperationId[] = [];
    for (const incarnation of await journals.incarnations())
      for await (const scanned of journals.scan(incarnation)) {
        if (scanned.type === "abort") {
          aborted.push(scanned.operation);
          continue;
        }
        const { operation, changes } = scanned.record;
        const revisions = changes.reduce((sum, { revision, baseRevision }) => sum + revision - baseRevision, 0);
        young.set(operation, { paths: changes.map(({ path }) => path), revisions, sizeBytes: sizeOf(scanned.record) });
      }
    for (const operation of aborted) young.delete(operation);
    const paths = new Set([...young.values()].flatMap((each) => each.paths));
    const usage = { paths: paths.size, revisions: 0, logicalBytes: 0, storedBytes: 0 };
    for (const { revisions, sizeBytes } of young.values()) {
      usage.revisions += revisions;
      usage.logicalBytes += sizeBytes;
    }
    for await (const { path, stretches } of countsPacked ? packedPaths(dependencies, manifest, throttle) : []) {
      if (!paths.has(path)) usage.paths += 1;
      usage.revisions += revisionsIn(stretches.filter(({ pack }) => pack));
    }
    for (const { logicalBytes } of manifest.packs) usage.logicalBytes += logicalBytes;
    for (const directory of ["journal", "objects", HISTORY]) usage.storedBytes += await bytesIn(volume, directory);
    return { ...usage, storedBytes: Math.round(usage.storedBytes) };
  });
}

async function bytesIn(volume: Volume, name: string): Promise<number> {
  const stats = await volume.stat(volume.control(name));
  // Objects may be hard links of each other.
  if (stats?.type !== "directory") return stats ? stats.sizeBytes / Math.max(1, stats.links) : 0;
  let sizeBytes = 0;
  for (const leaf of (await volume.list(volume.control(name))) ?? [])
    sizeBytes += await bytesIn(volume, `${name}/${leaf}`);
  return sizeBytes;
}
