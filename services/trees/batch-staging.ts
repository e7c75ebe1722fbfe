import { eachOf } from "../model/async/each.js";
import { freeBuffer } from "../model/spent-buffers.js";
import { VolumeFiller } from "../volume/fill/filler.js";
import type { StageStep } from "../volume/fill/job.js";
import { BUFFERED_BYTES_MAX, type CurrentFile, isExternal, type TreeBase } from "./bases.js";
import { BatchBytes, type Slot } from "./batch-bytes.js";
import type { TreeDependencies } from "./dependencies.js";
import { type DeltaBaseOf, needsChunks, type PlannedFile, type StagedEntry, type Staging } from "./staging.js";
import type { Unit } from "./survey.js";

/** A batch ends at this many bytes. Until it is packed, its contents stay in memory and its larger files stay open. */
export const BATCH_BYTES = 4 * 1024 * 1024;
/**
 * How many larger files a batch streams. Too many would evict each other's blocks from the cache. Without the filler,
 * "larger" begins at `BUFFERED_BYTES_MAX`.
 */
const STREAMS_MAX = { withFiller: 4, without: 32 };

/** A file of a batch, and its place in the batch's buffer. */
interface BatchFile {
  readonly file: PlannedFile;
  readonly slot: Slot | undefined;
}

/**
 * Stages the files of a batch. On a local volume, one job of the filler (`VolumeFiller`) writes, copies or links them and
 * reads them back, since a round trip to a thread costs more than a system call.
 *
 * Invariant: if the filler meets anything unusual, it leaves nothing of that file behind, and the single calls stage the
 * file again. `Staging` chooses the attributes and verifies the result for both.
 */
export class BatchStaging {
  private readonly filler: VolumeFiller | undefined;
  /** Up to this size, a file is held in memory. */
  private readonly wholeBytesMax: number;

  constructor(
    private readonly dependencies: TreeDependencies,
    private readonly staging: Staging,
    private readonly deltaBaseOf: DeltaBaseOf,
  ) {
    this.filler = VolumeFiller.of(dependencies.volume);
    this.wholeBytesMax = Math.min(this.filler ? BATCH_BYTES : BUFFERED_BYTES_MAX, dependencies.limits.uploadBytesMax);
  }

  /** How much of `BATCH_BYTES` a unit takes. */
  bytesOf({ intent: { source }, base, moved, origin }: Unit): number {
    const kept = externalBytesOf(base);
    if (!source || source.from === "link") return kept;
    const sizeBytes = "sizeBytes" in source ? source.sizeBytes : (origin?.stat?.sizeBytes ?? BUFFERED_BYTES_MAX);
    if (moved) return kept + Math.min(sizeBytes, BUFFERED_BYTES_MAX);
    const streamedBytes = BATCH_BYTES / STREAMS_MAX[this.filler ? "withFiller" : "without"];
    return kept + (sizeBytes > this.wholeBytesMax ? streamedBytes : sizeBytes);
  }

  /** Returns the entries by unit. Single calls handle `parallel` files at once. `held` must last until they are packed. */
  async stage(
    all: readonly { readonly unit: Unit; readonly holding: CurrentFile | undefined }[],
    parallel: number,
    held: AsyncDisposableStack,
  ): Promise<Map<Unit, StagedEntry>> {
    const { staging } = this;
    const entries = new Map<Unit, StagedEntry>();
    const records = await staging.sources.recordsFor(all.map(({ unit }) => unit));
    const planned: (PlannedFile | undefined)[] = all.map(() => undefined);
    await eachOf(all, parallel, async ({ unit, holding }, at) => {
      const result = await staging.plan(unit, holding, records[at], this.deltaBaseOf);
      if ("given" in result) planned[at] = result;
      else entries.set(unit, result);
    });
    const files = planned.filter((file) => file !== undefined);
    const single = this.filler ? await this.byJob(files, parallel, held, entries) : await this.loaded(files, held);
    await eachOf(single, parallel, async (file) => entries.set(file.unit, await staging.byCalls(file, held)));
    return entries;
  }

  /** Adds to `entries`, and returns the files that are left to the single calls. */
  private async byJob(
    files: readonly PlannedFile[],
    parallel: number,
    held: AsyncDisposableStack,
    entries: Map<Unit, StagedEntry>,
  ): Promise<PlannedFile[]> {
    const { staging } = this;
    const buffer = new BatchBytes(this.dependencies.archive.packs, staging.sources);
    const fitting: BatchFile[] = [];
    for (const file of files) {
      const { unit, given, rights } = file;
      const { sizeBytes = Infinity } = given;
      if (rights && (unit.isNoDump || sizeBytes > this.wholeBytesMax)) continue;
      // With a delta base the pack needs no bytes, but content rules may.
      const isRead = !given.bytes && (!file.deltaBase || staging.hasRules(unit));
      if (!liveOf(file)) fitting.push({ file, slot: buffer.add(given, sizeBytes) });
      else if (isRead && (rights || sizeBytes <= BUFFERED_BYTES_MAX))
        fitting.push({ file, slot: buffer.reserve(sizeBytes) });
      else fitting.push({ file, slot: undefined });
    }
    const loaded = await buffer.load();
    const sent = fitting.filter(({ slot }) => slot?.isLoaded !== false);
    const { made, bytes = loaded } = await this.filler!.stage(
      sent.map((each) => this.stepOf(each)),
      loaded,
    );
    this.adopt(bytes, held);
    const sizes: number[] = [];
    await eachOf(sent, parallel, async ({ file, slot }, at) => {
      const result = made[at];
      if (!result) return;
      const read = slot ? () => [bytes.subarray(slot.offset, slot.offset + file.given.sizeBytes!)] : file.given.read;
      entries.set(file.unit, await staging.finish(file, result, read));
      if (file.rights) sizes.push(result.stat.sizeBytes);
    });
    await staging.flushes.add(sizes);
    return files.filter(({ unit }) => !entries.has(unit));
  }

  private stepOf({ file, slot }: BatchFile): StageStep {
    const { unit, name, rights } = file;
    const sizeBytes = file.given.sizeBytes!;
    const listsChunks = needsChunks(file, sizeBytes);
    return [name, liveOf(file), slot?.offset ?? -1, sizeBytes, rights, this.staging.mtimeOf(unit), listsChunks];
  }

  /** The files for the single calls, with the small contents that the upload or the packs have. */
  private async loaded(files: readonly PlannedFile[], held: AsyncDisposableStack): Promise<PlannedFile[]> {
    const { volume, archive } = this.dependencies;
    const buffer = new BatchBytes(archive.packs, this.staging.sources);
    const slots = files.map(({ unit: { intent }, given }) => {
      const { range, copy, live, bytes, sizeBytes = Infinity } = given;
      // On a network volume, opening each live file would cost round trips, while one block of a pack serves many.
      const isByEtag = intent.source?.from === "held" && intent.source.precondition.etag !== undefined;
      const isLoaded = range ?? (copy && !bytes && (!live || (isByEtag && volume.kind === "network")));
      return isLoaded && sizeBytes <= this.wholeBytesMax ? buffer.add(given, sizeBytes) : undefined;
    });
    const all = this.adopt(await buffer.load(), held);
    return files.map((file, at) => {
      const slot = slots[at];
      if (!slot?.isLoaded) return file;
      return {
        ...file,
        given: { ...file.given, bytes: all.subarray(slot.offset, slot.offset + file.given.sizeBytes!) },
      };
    });
  }

  /** With content rules the buffer is left to the garbage collector: after a cancellation, a parser may still read it. */
  private adopt(bytes: Uint8Array, held: AsyncDisposableStack): Uint8Array {
    return this.dependencies.contents ? bytes : held.adopt(bytes, freeBuffer);
  }
}

/** The live file that the filler links or copies. A content that is in memory already is written instead. */
const liveOf = ({ given, rights }: PlannedFile) => (rights && given.bytes ? undefined : given.live);

const externalBytesOf = (base: TreeBase): number =>
  base.stat && isExternal(base) ? Math.min(base.stat.sizeBytes, BUFFERED_BYTES_MAX) : 0;
