import { BackupVersionError } from "../../errors/index.js";
import { readWindow, WINDOW, type WindowChange } from "../../history/store/window.js";
import { mapBatches } from "../../model/async/batches.js";
import { allOf, batchesOf } from "../../model/async/each.js";
import type { Items } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import { noteOn } from "../../past/lacking.js";
import { fitsStamp, liveFile, stampedMs } from "../../past/live-file.js";
import { readStoredContent } from "../../past/side.js";
import { revisionsOf } from "../../read/query/revisions.js";
import { isOutside } from "../../read/query/timeline.js";
import type { Store } from "../../storage/objects/store.js";
import { Spill } from "../../volume/spill/spill.js";
import { ExportOvertakenError, TORN } from "./errors.js";
import { type ExportEntry, type ExportParts, ExportPlan, type ExportRequest } from "./export-plan.js";
import { archivedBytesOf, END_BYTES, type WrittenEntry, writeTar } from "./tar-writer.js";
import { hardLinkEntry, linkEntry, placeholderEntry, storedEntry } from "./written-entries.js";

/**
 * How many entries are looked up in one batch. It is small because two batches are in flight, and each entry may hold a
 * journal record of a megabyte.
 */
const PARALLEL = 16;
/** Contents up to this size are read ahead with their batch, so that their I/O overlaps. */
const AHEAD_BYTES_MAX = 64 * 1024;
/**
 * Records are read from packs in large batches, called windows. This is the estimated memory per entry of a window,
 * including its record and its share of the read-ahead contents.
 */
const WINDOW_ENTRY_BYTES = 4_800;
/** How far back the history of a file is searched for the state that the export has selected. */
const LATER_REVISIONS_MAX = 10_000;

export interface Export extends AsyncDisposable {
  readonly sizeBytes: number;
  readonly warnings: string[];
  readonly pointNote: string;
  readonly unsteady: ExportPlan["unsteady"];
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** A selected entry, with the properties that depend on the rest of the archive. */
interface Member {
  readonly planned: ExportEntry;
  /** For a hard link: the earlier path in the archive that carries the content. */
  readonly firstName: FilePath | undefined;
  /** The entry's size in the archive; 0 until that is known. */
  archivedBytes: number;
}

/**
 * Makes tar archives of trees. Takes no lease: a revision never changes, and any other file is checked as it is read.
 */
export class Exports {
  constructor(private readonly parts: ExportParts & { readonly store: Store }) {}

  /** `onHeld` is called with the number of bytes in memory, and throws if they are too many. */
  async open(request: ExportRequest, signal: AbortSignal, onHeld: (bytes: number) => void): Promise<Export> {
    await using onFailure = new AsyncDisposableStack();
    const held = { spillBytes: 0, windowBytes: 0 };
    const hold = (now: Partial<typeof held>): void => {
      Object.assign(held, now);
      onHeld(held.spillBytes + held.windowBytes);
    };
    const spill = onFailure.use(new Spill(this.parts.volume, (spillBytes) => hold({ spillBytes })));
    const plan = new ExportPlan(this.parts, request, signal);
    const { path: tree, archivedPath = tree } = request;
    const nameOf = (path: string) => (archivedPath + path.slice(tree.length)) as FilePath;
    const renamed = (entry: WrittenEntry): WrittenEntry =>
      archivedPath === tree
        ? entry
        : { ...entry, path: nameOf(entry.path), ...(entry.hardLinkOf && { hardLinkOf: nameOf(entry.hardLinkOf) }) };
    const measure = async (entry: WrittenEntry, each: Member): Promise<WrittenEntry> => {
      each.archivedBytes = archivedBytesOf(renamed(entry));
      return entry;
    };
    const standIn = async ({ planned, archivedBytes }: Member): Promise<WrittenEntry | undefined> => {
      const { path } = planned;
      // Size and mtime do not prove what a file held at a point, but any state of another program's file is a live one.
      const saved = !request.point && planned.from === "live" ? await this.savedEntry(path, planned.stamp) : undefined;
      // A caller that checks digests, and accepts a part, can read the file by itself.
      if (saved || !request.allowIncomplete || !request.skipDigests) return saved;
      return placeholderEntry(path, Math.max(0, archivedBytes - archivedBytesOf(renamed(placeholderEntry(path, 0)))));
    };
    const all = spill.list<Member>();
    let sizeBytes = END_BYTES;
    for await (const window of batchesOf(membersOf(plan.select(spill), spill, archivedPath !== tree), WINDOW)) {
      if (all.length === 0) hold({ windowBytes: WINDOW_ENTRY_BYTES * window.length });
      const unsized = window.filter(({ archivedBytes }) => archivedBytes === 0);
      for await (const _measured of this.entriesOf(unsized, signal, measure, standIn));
      for (const each of window) sizeBytes += each.archivedBytes;
      await all.pushAll(window);
    }
    // The client is told the archive's size in advance, so fail if a live file no longer takes the measured size.
    // `liveFile` detects most changes by the ctime. But it misses an attribute change within the same clock tick, and
    // attributes affect the size of the tar header.
    const ready = (found: WrittenEntry, { planned, archivedBytes }: Member): Promise<WrittenEntry> => {
      const entry = renamed(found);
      if (planned.from === "live" && archivedBytesOf(entry) !== archivedBytes)
        throw new ExportOvertakenError({ path: planned.path });
      return readAhead(entry);
    };
    const kept = onFailure.move();
    return {
      [Symbol.asyncDispose]: () => kept.disposeAsync(),
      sizeBytes,
      warnings: plan.warnings.sentences,
      unsteady: plan.unsteady,
      pointNote: plan.isTorn ? `The tree ${TORN}.` : noteOn(request.point),
      chunks: writeTar(this.entriesOf(all, signal, ready, standIn, request.skipDigests)),
    };
  }

  /** Yields the entries in batches, each as `ready` returns it. `standIn` replaces a live file that has changed. */
  private async *entriesOf(
    all: Items<Member>,
    signal: AbortSignal,
    ready: (entry: WrittenEntry, each: Member) => Promise<WrittenEntry>,
    standIn: (each: Member) => Promise<WrittenEntry | undefined>,
    skipDigests = false,
  ): AsyncGenerator<WrittenEntry[]> {
    const one = async (each: Member, change: WindowChange | undefined): Promise<WrittenEntry> => {
      const { planned, firstName } = each;
      const finish = (entry: WrittenEntry) => ready(firstName ? hardLinkEntry(entry, firstName) : entry, each);
      try {
        return await finish(await this.entryOf(planned, change, skipDigests));
      } catch (error) {
        const other = error instanceof ExportOvertakenError ? await standIn(each) : undefined;
        if (!other) throw error;
        // Only a placeholder has a digest, and it must keep it.
        return await (other.sha256 ? ready(other, each) : finish(other));
      }
    };
    for await (const window of batchesOf(all, WINDOW)) {
      const changes = await readWindow(this.parts.archive, window.map(revisionIdOf));
      yield* mapBatches(batchesOf(window.keys(), PARALLEL), async (batch) => {
        signal.throwIfAborted();
        return await allOf(batch.map((at) => one(window[at]!, changes[at])));
      });
    }
  }

  /** The selected state of another program's file, if the service has saved it since, as it does before a change. */
  private async savedEntry(path: FilePath, stamp: string): Promise<WrittenEntry | undefined> {
    const { revisions, store } = this.parts;
    let count = 0;
    for await (const info of revisions.back(path, await revisions.head(path))) {
      const { content, record, revision, sizeBytes, mtimeNs } = info;
      if (record.timeMs < stampedMs(stamp)) break;
      if (content && isOutside(info) && fitsStamp(stamp, sizeBytes, mtimeNs)) {
        // The entry was measured without a digest.
        const { sha256: _, ...entry } = storedEntry(info);
        return entry.link ? entry : { ...entry, read: () => readStoredContent(store, content, path, revision, false) };
      }
      if (++count === LATER_REVISIONS_MAX) break;
    }
    return undefined;
  }

  private async entryOf(
    each: ExportEntry,
    change: WindowChange | undefined,
    skipDigests: boolean,
  ): Promise<WrittenEntry> {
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
    // The path was purged after it was selected, and a new file has reused the revision number.
    if (operation && info.operation !== operation) throw new BackupVersionError({ path, revision });
    const entry = storedEntry(info);
    return entry.link
      ? entry
      : { ...entry, read: () => readStoredContent(store, info.content!, path, revision, skipDigests) };
  }
}

const revisionIdOf = ({ planned: each }: Member) =>
  each.from === "revision" && each.operation
    ? { operation: each.operation, path: each.path, revision: each.revision }
    : undefined;

async function* membersOf(all: Items<ExportEntry>, spill: Spill, isRenamed: boolean): AsyncGenerator<Member> {
  using firstNames = spill.map<string, FilePath>();
  for await (const planned of all) {
    const { path, hardLinkId } = planned;
    const firstName = hardLinkId ? await firstNames.update(hardLinkId, (first) => first ?? path) : undefined;
    // A renamed entry must be measured again (size 0), because the size of its header depends on its path.
    const archivedBytes = planned.from === "revision" && !isRenamed ? (planned.archivedBytes ?? 0) : 0;
    yield { planned, firstName, archivedBytes };
  }
}

/**
 * Reads a small content into memory. If that cannot be read, it returns the entry unchanged, so that the error recurs
 * only when the entry is written, after all earlier entries.
 */
async function readAhead(entry: WrittenEntry): Promise<WrittenEntry> {
  if (!entry.read || entry.sizeBytes > AHEAD_BYTES_MAX) return entry;
  const chunks: Uint8Array[] = [];
  try {
    for await (const chunk of entry.read()) chunks.push(chunk);
  } catch (error) {
    if (error instanceof ExportOvertakenError) throw error;
    return entry;
  }
  return { ...entry, read: () => chunks };
}
