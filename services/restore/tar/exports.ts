import { hash } from "node:crypto";
import { BackupVersionError } from "../../errors/index.js";
import { bodySeenOf, isListedIn } from "../../history/packs/packed-change.js";
import { lookUpPieces } from "../../history/store/layouts.js";
import { BATCH_PATHS_MAX, type LocatedChange } from "../../history/store/tree-reader.js";
import { mapBatches } from "../../model/async/batches.js";
import { allOf, batchesOf } from "../../model/async/each.js";
import { forEachInSlices, mapInSlices } from "../../model/async/event-loop.js";
import type { Items } from "../../model/async/sequences.js";
import { type Content, sameBytes } from "../../model/content.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import { freeBuffer } from "../../model/spent-buffers.js";
import { noteOn } from "../../past/lacking.js";
import { liveFile, liveStampOf } from "../../past/live-file.js";
import { isUnknown } from "../../past/past-tree.js";
import { readStoredContent } from "../../past/side.js";
import { revisionsOf } from "../../read/query/revisions.js";
import { digested, type Store } from "../../storage/objects/store.js";
import { outsideEtagOf } from "../../storage/protocol/heads.js";
import { Spill } from "../../volume/spill/spill.js";
import { NotPlainError, unless } from "../../volume/volume.js";
import { ChangingFiles, seemsInUse, type TakenFile } from "./changing-files.js";
import { DamagedFiles } from "./damaged-files.js";
import { ExportOvertakenError, TORN } from "./errors.js";
import {
  type ExportEntry,
  type ExportParts,
  ExportPlan,
  type ExportRequest,
  type LiveExportEntry,
} from "./export-plan.js";
import { archivedBytesOf, END_BYTES, type WrittenEntry, writeTar } from "./tar-writer.js";
import { hardLinkEntry, linkEntry, placeholderEntry, storedEntry } from "./written-entries.js";

/**
 * The most entries of a batch that need calls of their own. It is small because two batches are in flight, and each of
 * these entries may hold a journal record of a megabyte.
 */
const SINGLES_MAX = 16;
/** The content of such an entry is read ahead with its batch up to this size, so that their I/O overlaps. */
const AHEAD_BYTES_MAX = 64 * 1024;
/** The most bytes of packed contents that a batch reads together. A larger content is streamed at its turn. */
const BATCH_BYTES_MAX = 2 * 1024 * 1024;
/**
 * Records are read from packs in large batches, called windows. This is the estimated memory per entry of a window,
 * including its record and its share of the read-ahead contents.
 */
const WINDOW_ENTRY_BYTES = 4_800;

export interface Export extends AsyncDisposable {
  readonly sizeBytes: number;
  /** The archive gets another size if files of other programs change, or if damaged files are left out. */
  readonly isSizeEstimated: boolean;
  readonly warnings: string[];
  readonly pointNote: string;
  readonly unsteady: ExportPlan["unsteady"];
  readonly chunks: AsyncIterable<Uint8Array>;
  /** After the last chunk: the files that were left out at their turn. */
  lateWarnings(): string[];
}

/** A selected entry, with the properties that depend on the rest of the archive. */
interface Member {
  readonly planned: ExportEntry;
  /** For a hard link: the earlier path in the archive that carries the content. */
  readonly firstName: FilePath | undefined;
  /** The entry's size in the archive; 0 until that is known. */
  archivedBytes: number;
}

/** A member with its entry. That is undefined for a live file that must be read at its turn. */
interface Found {
  readonly member: Member;
  entry: WrittenEntry | undefined;
  /** Set if the batch reads this packed content. */
  readonly content?: Content | undefined;
}

/** How contents are read, where entries are not only measured. */
interface Reading {
  readonly skipDigests: boolean;
  /** Prepares an entry that was looked up alone. */
  ready(entry: WrittenEntry, each: Member): Promise<WrittenEntry | undefined>;
}

/**
 * Makes tar archives of trees. Takes no lease: a revision never changes, and any other file is checked as it is read.
 */
export class Exports {
  constructor(
    private readonly parts: ExportParts & { readonly store: Store },
    private readonly onDamage: (error: unknown) => void,
  ) {}

  /** `onHeld` is called with the number of bytes in memory, and throws if they are too many. */
  async open(request: ExportRequest, signal: AbortSignal, onHeld: (bytes: number) => void): Promise<Export> {
    await using onFailure = new AsyncDisposableStack();
    const held = { spillBytes: 0, windowBytes: 0, batchBytes: 0 };
    const hold = (now: Partial<typeof held>): void => {
      Object.assign(held, now);
      onHeld(held.spillBytes + held.windowBytes + held.batchBytes);
    };
    const spill = onFailure.use(new Spill(this.parts.volume, (spillBytes) => hold({ spillBytes })));
    const plan = new ExportPlan(this.parts, request, signal);
    const { path: tree, archivedPath = tree } = request;
    const nameOf = (path: string) => (archivedPath + path.slice(tree.length)) as FilePath;
    const renamed = (entry: WrittenEntry): WrittenEntry =>
      archivedPath === tree
        ? entry
        : { ...entry, path: nameOf(entry.path), ...(entry.hardLinkOf && { hardLinkOf: nameOf(entry.hardLinkOf) }) };
    const all = spill.list<Member>();
    let [sizeBytes, storedBytes] = [END_BYTES, 0];
    let isSizeEstimated = request.skipDamaged === true;
    for await (const window of batchesOf(
      membersOf(plan.select(spill), spill, archivedPath !== tree),
      BATCH_PATHS_MAX,
    )) {
      if (all.length === 0) hold({ windowBytes: WINDOW_ENTRY_BYTES * window.length });
      const unsized = window.filter(({ archivedBytes }) => archivedBytes === 0);
      for await (const batch of this.entriesOf([unsized], signal))
        for (const { member, entry } of batch) member.archivedBytes = entry ? archivedBytesOf(renamed(entry)) : 0;
      for (const { planned, archivedBytes } of window) {
        sizeBytes += archivedBytes;
        if (planned.from === "revision") storedBytes += archivedBytes;
      }
      isSizeEstimated ||= window.some(({ planned }) => planned.from === "live");
      await all.pushAll(window);
    }
    hold({ batchBytes: Math.min(storedBytes, 2 * BATCH_BYTES_MAX) });
    const kept = onFailure.move();
    const damaged = request.skipDamaged ? new DamagedFiles(signal, this.onDamage) : undefined;
    return {
      [Symbol.asyncDispose]: () => kept.disposeAsync(),
      sizeBytes,
      isSizeEstimated,
      warnings: plan.warnings.sentences,
      unsteady: plan.unsteady,
      // An export needs the right to read its whole tree.
      pointNote: plan.isTorn ? `The tree ${TORN}.` : noteOn(request.point, { tree, mayRead: () => true }),
      chunks: writeTar(this.sent(all, request, spill, renamed, damaged, signal)),
      lateWarnings: () => damaged?.warnings.sentences ?? [],
    };
  }

  /** Yields the entries of the archive in batches. A changing file is read at its turn, so only one has a copy. */
  private async *sent(
    all: Items<Member>,
    { point, allowIncomplete, skipDigests = false }: ExportRequest,
    spill: Spill,
    renamed: (entry: WrittenEntry) => WrittenEntry,
    damaged: DamagedFiles | undefined,
    signal: AbortSignal,
  ): AsyncGenerator<WrittenEntry[]> {
    const changing = new ChangingFiles(this.parts, spill, signal);
    const take = async (planned: LiveExportEntry): Promise<TakenFile> => {
      const same = await this.entryOf(planned, skipDigests).then(readAhead).catch(ignoreOvertaken);
      if (same && (point || same.sizeBytes <= AHEAD_BYTES_MAX || !seemsInUse(planned, same.sizeBytes)))
        return { entry: same, isAsSelected: true, [Symbol.dispose]: () => undefined };
      // Only the selected state is known to be that of a point in the past.
      const taken = point ? undefined : await changing.take(planned).catch(ignoreOvertaken);
      if (taken) return taken;
      // A caller that checks digests, and accepts a part, can read the file by itself.
      if (!allowIncomplete || !skipDigests) throw new ExportOvertakenError({ path: planned.path });
      return { entry: placeholderEntry(planned.path), isAsSelected: false, [Symbol.dispose]: () => undefined };
    };
    // A large live file is looked at again at its turn, which may come long after that of its batch.
    const ready = async (entry: WrittenEntry, { planned }: Member) =>
      planned.from === "live" && entry.sizeBytes > AHEAD_BYTES_MAX ? undefined : await readAhead(entry);
    // The first names of hard links that the archive lacks, or has with another content.
    using unlinkable = spill.set<FilePath>();
    for await (const batch of this.entriesOf(batchesOf(all, BATCH_PATHS_MAX), signal, { ready, skipDigests })) {
      const entries: WrittenEntry[] = [];
      for (const { member, entry } of batch) {
        const { planned, firstName } = member;
        const isCutOff = firstName !== undefined && unlinkable.size > 0 && (await unlinkable.has(firstName));
        const found = isCutOff ? undefined : entry;
        if (!found && planned.from === "live") {
          yield entries.splice(0);
          using taken = await take(planned);
          if (planned.hardLinkId && !taken.isAsSelected) await unlinkable.add(planned.path);
          if (taken.entry) yield [renamed(taken.entry)];
          continue;
        }
        const named = renamed(found ?? (await this.entryOf(planned, skipDigests)));
        if (!damaged || planned.from !== "revision") {
          entries.push(named);
          continue;
        }
        // The checks of a batch of large files must not add up to one long silence.
        if (named.sizeBytes > AHEAD_BYTES_MAX) yield entries.splice(0);
        const sound = await damaged.sound(named, () => this.fromLive(planned, named));
        if (sound) entries.push(sound);
        else if (planned.hardLinkId) await unlinkable.add(planned.path);
      }
      yield entries;
    }
  }

  /** Looks up the entries in batches. The contents of a batch can be read only until the next one is asked for. */
  private async *entriesOf(windows: Items<Member[]>, signal: AbortSignal, reading?: Reading): AsyncGenerator<Found[]> {
    const skipDigests = reading?.skipDigests ?? false;
    const alone = async (found: Found): Promise<void> => {
      const { member } = found;
      found.entry = await this.entryOf(member.planned, skipDigests)
        .then((entry) => (reading ? reading.ready(linked(entry, member), member) : linked(entry, member)))
        .catch(ignoreOvertaken);
    };
    const complete = async (batch: readonly Found[]) => {
      signal.throwIfAborted();
      const singles = batch.filter(({ entry }) => !entry).map(alone);
      const [bytes] = await allOf([reading && this.readTogether(batch, skipDigests), allOf(singles)]);
      return [{ batch: batch as Found[], bytes }];
    };
    for await (const window of windows) {
      const changes = await this.parts.archive.reader().changes(window.map(revisionIdOf));
      const found = await mapInSlices(window.keys(), (at) => this.foundIn(window[at]!, changes[at], skipDigests));
      for await (const [done] of mapBatches(cut(found), complete)) {
        yield done!.batch;
        if (done!.bytes) freeBuffer(done!.bytes);
      }
    }
  }

  /** The entry is undefined if it needs calls of its own. */
  private foundIn(member: Member, change: LocatedChange | undefined, skipDigests: boolean): Found {
    const { planned } = member;
    if (planned.from !== "revision") return { member, entry: planned.from === "live" ? undefined : planned.entry };
    const info = change && revisionsOf(planned.path, change).find(({ revision }) => revision === planned.revision);
    if (!info || info.operation !== planned.operation) return { member, entry: undefined };
    const entry = linked(this.revisionEntryOf(info, skipDigests), member);
    return { member, entry, content: entry.read && entry.sizeBytes <= BATCH_BYTES_MAX ? info.content : undefined };
  }

  /**
   * Gives the entries of a batch their packed contents, and returns one of those, which share a buffer. An entry whose
   * content is damaged or was moved keeps its own `read`, which repairs or reports that at its turn (I18).
   */
  private async readTogether(batch: readonly Found[], skipDigests: boolean): Promise<Buffer | undefined> {
    const { archive } = this.parts;
    const reader = archive.reader();
    const pieces = await reader.map(batch, ({ content }, lookup) => {
      const body = content && bodySeenOf(content);
      return body && isListedIn(reader.manifest, body) ? lookUpPieces(lookup, body) : undefined;
    });
    const contents = await archive.packs.contents.readAll(pieces);
    await forEachInSlices(batch, (found, at) => {
      const [bytes, content] = [contents[at], found.content];
      if (!bytes || bytes.length !== content?.sizeBytes) return;
      if (skipDigests || sameBytes(hash("sha256", bytes, "buffer"), content.sha256))
        found.entry = { ...found.entry!, read: () => [bytes] };
    });
    return contents.find(Boolean);
  }

  private async entryOf(each: ExportEntry, skipDigests: boolean): Promise<WrittenEntry> {
    const { path } = each;
    if (each.from === "directory") return each.entry;
    if (each.from === "live") return await this.liveEntryOf(path, each.stamp);
    const { revision, operation } = each;
    let info: RevisionInfo;
    try {
      info = await this.parts.revisions.find(path, revision);
    } catch (error) {
      const stamp = each.wasLive && isUnknown(error) ? await this.stampOfHead(path, revision) : undefined;
      if (!stamp) throw error;
      return await this.liveEntryOf(path, stamp);
    }
    // The path was purged after it was selected, and a new file has reused the revision number.
    if (operation && info.operation !== operation) throw new BackupVersionError({ path, revision });
    return this.revisionEntryOf(info, skipDigests);
  }

  private revisionEntryOf(info: RevisionInfo, skipDigests: boolean): WrittenEntry {
    const { path, revision, content } = info;
    return storedEntry(info, () => readStoredContent(this.parts.store, content!, path, revision, skipDigests));
  }

  /** In an export of the live tree: `entry` with the bytes of the live file, which must have the same digest. */
  private async fromLive(
    { path, revision, wasLive }: Extract<ExportEntry, { from: "revision" }>,
    entry: WrittenEntry,
  ): Promise<WrittenEntry | undefined> {
    const { sha256 } = entry;
    const stamp = wasLive && (await this.stampOfHead(path, revision));
    const read = stamp && (await this.liveEntryOf(path, stamp)).read;
    return read && sha256 ? { ...entry, read: () => digested(read(), { sha256 }, "live file") } : undefined;
  }

  private async liveEntryOf(path: FilePath, stamp: string): Promise<WrittenEntry> {
    const changed = () => new ExportOvertakenError({ path });
    // A link has taken the place of a directory above the file.
    const file = await liveFile(this.parts.volume, path, stamp, changed).catch((error: unknown) => {
      throw error instanceof NotPlainError ? changed() : error;
    });
    return file.link ? linkEntry(path, file) : { ...file, path, type: "file" };
  }

  /**
   * The stamp of the live file, if that still is `revision`. It then stands in for a lost record (I18). The stamp is
   * taken first, so the reader notices any change since the check.
   */
  private async stampOfHead(path: FilePath, revision: number): Promise<string | undefined> {
    const { volume, files } = this.parts;
    const stat = await unless(["ENOENT", "ENOTDIR"], volume.peek(path));
    const isHead = stat && (await files.peekAnyway(path))?.revision === revision;
    return isHead ? liveStampOf(outsideEtagOf(stat), stat.ctimeNs) : undefined;
  }
}

function ignoreOvertaken(error: unknown): undefined {
  if (!(error instanceof ExportOvertakenError)) throw error;
  return undefined;
}

const linked = (entry: WrittenEntry, { firstName }: Member): WrittenEntry =>
  firstName ? hardLinkEntry(entry, firstName) : entry;

/** Divides a window into batches. */
function* cut(window: Found[]): Generator<Found[]> {
  while (window.length > 0) {
    let [singles, sizeBytes] = [0, 0];
    const end = window.findIndex(({ entry, content }) => {
      singles += Number(!entry);
      sizeBytes += content?.sizeBytes ?? 0;
      return singles > SINGLES_MAX || sizeBytes > BATCH_BYTES_MAX;
    });
    yield window.splice(0, end < 0 ? window.length : end);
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
