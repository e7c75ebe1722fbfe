import { createHash } from "node:crypto";
import { pause } from "../../model/async/waiting.js";
import { metadataOf } from "../../model/attributes/file-metadata.js";
import { sameBytes } from "../../model/content.js";
import type { RevisionInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import { liveStampOf, stampedMs } from "../../past/live-file.js";
import { readStoredContent } from "../../past/side.js";
import type { Revisions } from "../../read/query/revisions.js";
import { isOutside } from "../../read/query/timeline.js";
import { readHandle, type Store } from "../../storage/objects/store.js";
import { outsideEtagOf } from "../../storage/protocol/heads.js";
import { openLive, readConsistently } from "../../volume/scan/consistent-read.js";
import type { ScannedEntry } from "../../volume/scan/scanner.js";
import type { Spill, SpillList } from "../../volume/spill/spill.js";
import { unless, type Volume } from "../../volume/volume.js";
import { ExportOvertakenError } from "./errors.js";
import type { LiveExportEntry } from "./export-plan.js";
import type { WrittenEntry } from "./tar-writer.js";
import { linkEntry, storedEntry } from "./written-entries.js";

const MIB = 1024 * 1024;
/** A file that has changed this recently may well change again while it is sent. */
const IN_USE_MS = 60_000;
/** A larger file is read ahead only once it has changed, since the client hears nothing meanwhile. */
const IN_USE_BYTES_MAX = 1024 * MIB;
/** The largest private copy, so that an export does not fill the volume. On a full one, the copy is in memory. */
const COPY_BYTES_MAX = { usual: 256 * MIB, full: 4 * MIB };
/** The pause before each attempt to read a file. */
const PAUSES_MS = [0, 20, 100, 500];
/** How far back the history of a file is searched for its state before the service changed it. */
const LATER_REVISIONS_MAX = 10_000;

/** What an archive gets for a file. `entry` is undefined if the file is gone, and can be read until this is disposed of. */
export interface TakenFile extends Disposable {
  readonly entry: WrittenEntry | undefined;
  /** Whether it is still the file that was selected, so that its other names can be hard links to it. */
  readonly isAsSelected: boolean;
}

/** Whether to read a file before its entry begins. Bytes that were sent cannot be taken back if the file then changes. */
export const seemsInUse = ({ stamp }: LiveExportEntry, sizeBytes: number): boolean =>
  sizeBytes <= IN_USE_BYTES_MAX && Date.now() - stampedMs(stamp) < IN_USE_MS;

/**
 * Reads the files that other programs change during an export of the live tree. Each comes in one whole state.
 *
 * That is its state when its turn comes, unless the service has changed the path since the export's instant. The live
 * file may then hold a part of a later transaction, so the archive gets the state that the service has saved before (I4).
 */
export class ChangingFiles {
  constructor(
    private readonly parts: { readonly volume: Volume; readonly revisions: Revisions; readonly store: Store },
    private readonly spill: Spill,
    private readonly signal: AbortSignal,
  ) {}

  /** Throws ExportOvertakenError if the file never holds still. */
  async take(planned: LiveExportEntry): Promise<TakenFile> {
    const { path } = planned;
    for (const pauseMs of PAUSES_MS) {
      if (pauseMs > 0) await pause(pauseMs, this.signal);
      using owned = new DisposableStack();
      const { found, copy } = await this.read(path, owned);
      const stat = found.is === "entry" ? found.stat : undefined;
      const isAsSelected = !!stat && planned.stamp === liveStampOf(outsideEtagOf(stat), stat.ctimeNs);
      // The history is read after the file. A change commits before it is published, so none that was read is missed.
      const saved = isAsSelected ? undefined : await this.beforeService(planned);
      if (!saved && found.is === "changing") continue;
      if (!saved && found.is === "unreadable")
        throw Object.assign(new Error(`${found.code}: ${path} cannot be read`), { code: found.code });
      const entry = saved ? saved.entry : found.is === "entry" ? this.entryOf(path, found, copy) : undefined;
      const kept = owned.move();
      return { entry, isAsSelected, [Symbol.dispose]: () => kept.dispose() };
    }
    throw new ExportOvertakenError({ path });
  }

  /** `copy` has the bytes that were read, unless there was no room for them. */
  private async read(path: FilePath, owned: DisposableStack) {
    const { spill, signal } = this;
    let copy: SpillList<Uint8Array> | undefined;
    owned.defer(() => copy?.[Symbol.dispose]());
    const sink = async (bytes: Uint8Array, position: number): Promise<void> => {
      const hasRoom = position + bytes.length <= COPY_BYTES_MAX[spill.isVolumeFull ? "full" : "usual"];
      if (position === 0 || !hasRoom) {
        copy?.[Symbol.dispose]();
        copy = hasRoom ? spill.list() : undefined;
      }
      await copy?.push(new Uint8Array(bytes));
    };
    const reading = { reads: () => true, sink, settledNs: 0n, refreshes: true, signal };
    const found = await readConsistently(this.parts.volume, path, reading);
    return { found, copy };
  }

  /** Undefined if a directory has taken the place of the file. */
  private entryOf(path: FilePath, found: ScannedEntry, copy?: SpillList<Uint8Array>): WrittenEntry | undefined {
    const { stat, extended, bytes, sha256 } = found;
    const { type, sizeBytes, mtimeNs } = stat;
    const attributes = { mtimeNs, ...metadataOf(stat, extended) };
    if (type === "symlink") return linkEntry(path, { ...attributes, link: bytes });
    if (type !== "file") return undefined;
    return { path, type, sizeBytes, ...attributes, read: () => copy ?? this.readAgain(path, sizeBytes, sha256!) };
  }

  /** Yields the bytes of an earlier read from the live file, which may have grown since. */
  private async *readAgain(path: FilePath, sizeBytes: number, sha256: Uint8Array): AsyncGenerator<Uint8Array> {
    const { volume } = this.parts;
    await using live = await unless(["ENOENT", "ENOTDIR"], volume.locate(path));
    await using file = live && (await unless(["ENOENT"], openLive(volume, live, true)));
    const digest = createHash("sha256");
    for await (const bytes of file ? readHandle(file, 0, sizeBytes) : []) {
      digest.update(bytes);
      yield bytes;
    }
    if (!sameBytes(digest.digest(), sha256)) throw new ExportOvertakenError({ path });
  }

  /** What the path held before the service first changed it after the instant. Undefined if the service has not. */
  private async beforeService({ path, headRevision }: LiveExportEntry): Promise<Pick<TakenFile, "entry"> | undefined> {
    const { revisions, store } = this.parts;
    const head = await revisions.head(path);
    let due = head?.change.revision ?? 0;
    if (due === headRevision) return undefined;
    if (due - headRevision > LATER_REVISIONS_MAX) throw new ExportOvertakenError({ path });
    let wanted: number | undefined;
    let before: RevisionInfo | undefined;
    for await (const info of revisions.back(path, head)) {
      if (info.revision === wanted) before = info;
      if (info.revision <= headRevision || info.revision !== due || info.kind === "LOST") break;
      if (!isOutside(info)) [wanted, before] = [info.revision - 1, undefined];
      due -= 1;
    }
    // A revision that is lost or removed may have been the first change of the service, or the state before it.
    if (due !== headRevision || (wanted && (!before || before.kind === "LOST")))
      throw new ExportOvertakenError({ path });
    if (wanted === undefined) return undefined;
    if (!before?.content) return { entry: undefined };
    const { content, revision } = before;
    return { entry: storedEntry(before, () => readStoredContent(store, content, path, revision, false)) };
  }
}
