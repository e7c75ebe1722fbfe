import { eachOf } from "../model/async/each.js";
import type { OperationId } from "../model/operation.js";
import { unless, type Volume } from "../volume/volume.js";
import type { HistoryDependencies } from "./dependencies.js";
import type { ListedPack, Manifest, PackCounts } from "./manifest/manifest.js";
import { HISTORY } from "./manifest/manifests.js";
import { CONTENTS_DIRECTORY } from "./packs/content-pack.js";
import { Throttle } from "./packs/throttle.js";
import { pathsOf, revisionsIn } from "./retention/retention.js";
import { recordSizeOf } from "./writers/new-pack.js";

const STORE = ["journal", "objects", HISTORY];
/** Enough to share the round trips to the volume, and to leave writers most of the thread pool. */
const STATS_PARALLEL = 8;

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
 * Measures the history. The figures are approximate, since changes and compaction continue meanwhile.
 *
 * For some packs, such as those of format 2, the manifest has no counts of paths and revisions. Those packs are read,
 * and `counted` caches their counts by pack name. If `counted` is not given, they are not read, and only the byte
 * totals are right.
 */
export async function usageOf(dependencies: HistoryDependencies, counted?: Map<string, PackCounts>): Promise<Usage> {
  const { volume, journals, archive } = dependencies;
  await archive.refresh();
  return await archive.withManifestRetry(async (manifest) => {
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
        const paths = changes.filter(({ baseRevision }) => baseRevision === 0).map(({ path }) => path);
        young.set(operation, { paths, revisions, sizeBytes: recordSizeOf(scanned.record) });
      }
    for (const operation of aborted) young.delete(operation);
    const paths = new Set([...young.values()].flatMap((each) => each.paths));
    const usage = { paths: paths.size, revisions: 0, logicalBytes: 0 };
    for (const { revisions, sizeBytes } of young.values()) {
      usage.revisions += revisions;
      usage.logicalBytes += sizeBytes;
    }
    for (const pack of manifest.packs) {
      const counts = pack.counts ?? (counted && (await countsOf(dependencies, pack, counted)));
      usage.paths += counts?.paths ?? 0;
      usage.revisions += counts?.revisions ?? 0;
      usage.logicalBytes += pack.logicalBytes;
    }
    const listed = new Set(manifest.packs.map(({ name }) => name));
    for (const name of counted?.keys() ?? []) if (!listed.has(name)) counted?.delete(name);
    return { ...usage, storedBytes: await storeBytesOf(volume, manifest) };
  });
}

/**
 * Content packs count by the totals in `manifest`, since there may be too many for a stat of each. Those totals lack the
 * ones that are kept for repair.
 */
export async function storeBytesOf(volume: Volume, manifest: Pick<Manifest, "packs" | "keptForRepair">) {
  let sizeBytes = manifest.packs.reduce((sum, { contents }) => sum + (contents?.sizeBytes ?? 0), 0);
  const kept = [...new Set(manifest.keptForRepair)].filter((name) => name.startsWith(`${CONTENTS_DIRECTORY}/`));
  await eachOf(kept, STATS_PARALLEL, async (name) => {
    const stats = await volume.stat(volume.control(name));
    sizeBytes += stats?.sizeBytes ?? 0;
  });
  for (const directory of STORE)
    sizeBytes += await sumOf(directory, async (name) => {
      const stats = name === CONTENTS_DIRECTORY ? undefined : await volume.stat(volume.control(name));
      if (stats?.type === "directory") return [0, await volume.list(volume.control(name))];
      // Content files may be hard links to each other. Divide by the link count, so that their bytes count only once.
      return [stats ? stats.sizeBytes / Math.max(1, stats.links) : 0];
    });
  return Math.round(sizeBytes);
}

/** The space of all that `storeBytesOf` leaves out, by the topmost name in `.safefile` or the history root. */
export async function overheadOf(volume: Volume, signal: AbortSignal): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  for (const root of volume.roots ? [volume.roots.tree, volume.roots.history] : [volume]) {
    const space = root.space?.();
    const entryOf: Parameters<typeof sumOf>[1] = async (path) => {
      signal.throwIfAborted();
      // A name without its `controlPath` is listed in full, with the files of other programs.
      const name = { at: root.control(path).at };
      const stats = await root.stat(name);
      if (!stats) return [0];
      // Count blocks, since the reserve's files have no size, and directories take space, too.
      const bytes = (await space?.heldBytes(name)) ?? stats.sizeBytes;
      if (stats.type !== "directory") return [bytes / Math.max(1, stats.links)];
      return [bytes, await unless(["EACCES"], root.list(name))];
    };
    for (const name of (await root.list({ at: root.control(".").at })) ?? []) {
      const bytes = STORE.includes(name) ? 0 : Math.round(await sumOf(name, entryOf));
      if (bytes > 0) found.set(name, (found.get(name) ?? 0) + bytes);
    }
  }
  return found;
}

async function countsOf(
  dependencies: HistoryDependencies,
  pack: ListedPack,
  counted: Map<string, PackCounts>,
): Promise<PackCounts> {
  const known = counted.get(pack.name);
  if (known) return known;
  const throttle = new Throttle(dependencies.limits.compactBytesPerSecond);
  const counts = { paths: 0, revisions: 0 };
  for await (const { ranges } of pathsOf(dependencies, pack, throttle)) {
    if (ranges.some(({ first }) => first === 1)) counts.paths += 1;
    counts.revisions += revisionsIn(ranges.filter((each) => each.pack));
  }
  counted.set(pack.name, counts);
  return counts;
}

/** Adds up the entries at and below `top`, level by level. `entryOf` gives the bytes of one, and the names in it. */
async function sumOf(top: string, entryOf: (path: string) => Promise<[bytes: number, leaves?: string[] | undefined]>) {
  let sum = 0;
  for (let level = [top]; level.length > 0; )
    await eachOf(level.splice(0), STATS_PARALLEL, async (path) => {
      const [bytes, leaves = []] = await entryOf(path);
      sum += bytes;
      for (const leaf of leaves) level.push(`${path}/${leaf}`);
    });
  return sum;
}
