import { BackupVersionError } from "../../errors/index.js";
import { readWindow, WINDOW, type WindowChange } from "../../history/store/window.js";
import { mapBatches } from "../../model/batches.js";
import { allOf, batchesOf } from "../../model/each.js";
import { filterInSlices, forEachInSlices } from "../../model/event-loop.js";
import type { FilePath } from "../../model/path.js";
import type { PastParts } from "../../past/dependencies.js";
import { noteOn } from "../../past/lacking.js";
import { liveFile } from "../../past/live-file.js";
import { readRevision } from "../../past/side.js";
import { revisionsOf } from "../../read/query/revisions.js";
import type { Store } from "../../storage/objects/store.js";
import { ExportOvertakenError } from "./errors.js";
import { ExportPlan, type ExportRequest, type Planned } from "./export-plan.js";
import { archivedBytesOf, END_BYTES, type WrittenEntry, writeTar } from "./tar-writer.js";
import { hardLinkEntry, linkEntry, storedEntry } from "./written-entries.js";

/** Entries that are looked up together; two such batches are under way. One from a journal may hold a record of a megabyte. */
const PARALLEL = 16;
/** Contents up to this size are read with their batch, so that their trips to the volume overlap. */
const AHEAD_BYTES_MAX = 64 * 1024;

export interface Export {
  readonly sizeBytes: number;
  readonly warnings: string[];
  readonly pointNote: string;
  readonly unsteady: ExportPlan["unsteady"];
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** By a further name of a file: the name that has the content. */
type FirstNames = ReadonlyMap<FilePath, FilePath>;

/** Makes tar archives of trees. Takes no lease: a revision never changes, and any other file is checked as it is read. */
export class Exports {
  constructor(private readonly parts: PastParts & { readonly store: Store }) {}

  async open(request: ExportRequest, signal: AbortSignal): Promise<Export> {
    const plan = new ExportPlan(this.parts, request, signal);
    const planned = await plan.select();
    const firstNames = await firstNamesIn(planned);
    const { path: tree, archivedPath = tree } = request;
    const nameOf = (path: string) => (archivedPath + path.slice(tree.length)) as FilePath;
    const renamed = (entry: WrittenEntry): WrittenEntry =>
      archivedPath === tree
        ? entry
        : { ...entry, path: nameOf(entry.path), ...(entry.hardLinkOf && { hardLinkOf: nameOf(entry.hardLinkOf) }) };
    // The size of a header depends on the length of its path.
    const plannedBytesOf = (each: Planned): number | undefined =>
      each.from === "revision" && archivedPath === tree ? each.archivedBytes : undefined;
    const sizes = new Map<string, number>();
    const unsized = await filterInSlices(planned, (each) => !plannedBytesOf(each));
    for await (const entries of this.entriesOf(unsized, firstNames, signal, async (entry) => entry))
      for (const entry of entries) sizes.set(entry.path, archivedBytesOf(renamed(entry)));
    let sizeBytes = END_BYTES;
    const sizeOf = (each: Planned): number => plannedBytesOf(each) ?? sizes.get(each.path)!;
    await forEachInSlices(planned, (each) => (sizeBytes += sizeOf(each)));
    // The size of the archive has been announced. Attributes could change it within one tick of the clock.
    const ready = (found: WrittenEntry, each: Planned): Promise<WrittenEntry> => {
      const entry = renamed(found);
      if (each.from === "live" && archivedBytesOf(entry) !== sizeOf(each))
        throw new ExportOvertakenError({ path: each.path });
      return readAhead(entry);
    };
    return {
      sizeBytes,
      warnings: plan.warnings.sentences,
      unsteady: plan.unsteady,
      pointNote: noteOn(request.point),
      chunks: writeTar(this.entriesOf(planned, firstNames, signal, ready, request.skipDigests)),
    };
  }

  /** Yields the entries in batches, each as `ready` returns it. */
  private async *entriesOf(
    planned: readonly Planned[],
    firstNames: FirstNames,
    signal: AbortSignal,
    ready: (entry: WrittenEntry, each: Planned) => Promise<WrittenEntry>,
    skipDigests = false,
  ): AsyncGenerator<WrittenEntry[]> {
    const one = async (each: Planned, change: WindowChange | undefined): Promise<WrittenEntry> => {
      const entry = await this.entryOf(each, change, skipDigests);
      const first = firstNames.get(each.path);
      return await ready(first ? hardLinkEntry(entry, first) : entry, each);
    };
    for (let from = 0; from < planned.length; from += WINDOW) {
      const window = planned.slice(from, from + WINDOW);
      const changes = await readWindow(this.parts.archive, window.map(revisionIdOf));
      yield* mapBatches(batchesOf(window.keys(), PARALLEL), async (batch) => {
        signal.throwIfAborted();
        return await allOf(batch.map((at) => one(window[at]!, changes[at])));
      });
    }
  }

  private async entryOf(each: Planned, change: WindowChange | undefined, skipDigests: boolean): Promise<WrittenEntry> {
    const { revisions, store, volume } = this.parts;
    const { path } = each;
    if (each.from === "directory") return each.entry;
    if (each.from === "live") {
      const file = await liveFile(volume, path, each.stamp, () => new ExportOvertakenError({ path }));
      return file.link ? linkEntry(path, file) : { ...file, path, type: "file" };
    }
    const { revision, operation } = each;
    const packed = change && revisionsOf(path, change).find((info) => info.revision === revision);
    const info = packed ?? (await revisions.find(path, revision));
    // The path was purged since it was selected, and a new file has that number.
    if (operation && info.operation !== operation) throw new BackupVersionError({ path, revision });
    const entry = storedEntry(info);
    return entry.link
      ? entry
      : { ...entry, read: () => readRevision(store, info.content!, path, revision, skipDigests) };
  }
}

const revisionIdOf = (each: Planned) =>
  each.from === "revision" && each.operation
    ? { operation: each.operation, path: each.path, revision: each.revision }
    : undefined;

async function firstNamesIn(planned: readonly Planned[]): Promise<FirstNames> {
  const [byId, byName] = [new Map<string, FilePath>(), new Map<FilePath, FilePath>()];
  await forEachInSlices(planned, ({ path, hardLinkId }) => {
    const first = hardLinkId && byId.get(hardLinkId);
    if (first) byName.set(path, first);
    else if (hardLinkId) byId.set(hardLinkId, path);
  });
  return byName;
}

/** After a failure the content is read again at its turn, so that the archive has all entries before it. */
async function readAhead(entry: WrittenEntry): Promise<WrittenEntry> {
  if (!entry.read || entry.sizeBytes > AHEAD_BYTES_MAX) return entry;
  const chunks: Uint8Array[] = [];
  try {
    for await (const chunk of entry.read()) chunks.push(chunk);
  } catch {
    return entry;
  }
  return { ...entry, read: () => chunks };
}
