import type { HeadEntry } from "../../storage/journal/packed.js";
import { readVolumeId } from "../../storage/protocol/format.js";
import { DurabilityError, succeeded } from "../../volume/volume.js";
import type { HistoryDependencies } from "../dependencies.js";
import { byKey, toRow } from "../heads/entry.js";
import { type Rows, writeTable } from "../heads/table-writer.js";
import type { ListedTable, Manifest } from "../manifest/manifest.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import type { Throttle } from "../packs/throttle.js";

export interface TableDependencies extends Pick<HistoryDependencies, "volume" | "archive"> {
  readonly incarnation: Pick<HistoryDependencies["incarnation"], "nextOperation">;
  readonly limits: Pick<HistoryDependencies["limits"], "compactBytesPerSecond">;
}

/**
 * The name prefix of a "draft": a file that is not yet named after a generation of the manifest. Garbage collection
 * removes a draft once the replica that wrote it has ended.
 */
export const DRAFT = "draft";

export const rowsOf = (entries: Iterable<HeadEntry>): Rows => [
  Array.from(entries, (entry) => toRow(entry)).sort(byKey),
];

/** Writes a head table (an index of paths' newest changes), to be committed on top of `generation`, or as a draft. */
export async function newTable(
  { volume, incarnation, archive }: TableDependencies,
  generation: number | typeof DRAFT,
  rows: Rows,
  throttle: Throttle,
): Promise<ListedTable> {
  const volumeId = await readVolumeId(volume);
  const operation = incarnation.nextOperation();
  const name = `${generation}.${operation}.heads`;
  return await writeTable(archive.packs, { name, volumeId, operation, throttle }, rows);
}

/** Removes files of `history/packs/` that no manifest has named. */
export async function discard({ volume }: TableDependencies, files: readonly { name: string }[]): Promise<void> {
  for (const { name } of files)
    await succeeded(volume.unlink(volume.control(`${PACKS_DIRECTORY}/${name}`)), ["ENOENT"]);
}

const doubts = new WeakSet<object>();

/** Whether `commitPacks` has thrown `error` although the manifest may list the files. That is no lost conflict. */
export const mayHaveCommitted = (error: unknown): boolean => doubts.has(error as object);

/**
 * Commits new packs and tables by applying `change` to the manifest. If `change` throws at its first call, the files
 * are removed.
 */
export async function commitPacks(
  dependencies: TableDependencies,
  files: readonly { name: string }[],
  change: (manifest: Manifest) => Manifest | Promise<Manifest>,
): Promise<void> {
  const { manifests } = dependencies.archive;
  let mayBeListed = false;
  try {
    await manifests.update(async (manifest) => {
      // Already committed: an earlier attempt's rename succeeded, but its reply was lost.
      if (isListedIn(manifest, files)) return undefined;
      const next = await change(manifest);
      mayBeListed = true;
      return next;
    });
  } catch (error) {
    // Delete the files only if no commit was attempted. A commit that reported a failure may still have taken effect,
    // so in that case the files are left to garbage collection.
    if (!mayBeListed) await discard(dependencies, files);
    if (!mayBeListed || error instanceof DurabilityError) throw error;
    try {
      if (!isListedIn((await manifests.current()).manifest, files)) throw error;
      // The error came after the commit point. An update without a change repeats the steps that follow it.
      await manifests.update(() => undefined);
    } catch (again) {
      if (again !== error) doubts.add(again as object);
      throw again;
    }
  }
}

export const isListedIn = ({ packs, heads = [] }: Manifest, [first]: readonly { name: string }[]): boolean =>
  [...packs, ...heads].some(({ name }) => name === first?.name);
