/**
 * Stages the new files of a large transaction: creates them under temporary names, from which they are renamed into
 * place after the commit. A `Unit` is the change of one path. Packs are the files of the history.
 */

import assert from "node:assert/strict";
import { createHash, hash } from "node:crypto";
import { ChangedMeanwhileError, ChecksumMismatchError } from "../errors/index.js";
import { seenOf } from "../history/claims/work-dir.js";
import { WHOLE_BYTES_MAX as UNCHUNKED_BYTES_MAX } from "../history/packs/chunker.js";
import { eachOf } from "../model/async/each.js";
import type { ChunkList } from "../model/chunk-list.js";
import { type Content, sameBytes, unsteadyIn } from "../model/content.js";
import type { RevisionId } from "../model/delta.js";
import { sameTarget } from "../model/link.js";
import type { Operation } from "../model/operation-request.js";
import { parentOf } from "../model/paths/path.js";
import { spend } from "../model/spent-buffers.js";
import { readHandle } from "../storage/objects/store.js";
import { linkMoved } from "../storage/protocol/moved-files.js";
import { cancellable } from "../volume/cancellation.js";
import { type Made, VolumeFiller } from "../volume/fill/filler.js";
import type { StageStep } from "../volume/fill/job.js";
import type { Attributes, Handle, Stat } from "../volume/volume.js";
import { stepAttributesOf } from "../volume/xattr-writes.js";
import { writeChunks } from "../write/pipeline/filling.js";
import { asksThePast, lastEntryOf } from "../write/pipeline/last-entry.js";
import { checkLink, demandLinkTree } from "../write/pipeline/link-rule.js";
import { type FileRights, isUnowned } from "../write/pipeline/rights.js";
import { stagedMetadataOf } from "../write/pipeline/staged-metadata.js";
import { stageAttributes } from "./attributes-in-place.js";
import { type Bases, BUFFERED_BYTES_MAX, type CurrentFile, NO_BODY, type TreeBase } from "./bases.js";
import type { TreeDependencies } from "./dependencies.js";
import { Flushes, UNFLUSHED_BYTES_MAX } from "./flushes.js";
import { canBeDeltaBase } from "./head-deltas.js";
import { type ByteChunks, type ContentSources, type FileSource, gathered } from "./sources.js";
import { asIntent, type Unit } from "./survey.js";
import type { TargetDirectories } from "./target-directories.js";

/** Up to this size, a file is sent to the worker thread (`VolumeFiller`) in one piece. A larger one is streamed. */
const WHOLE_BYTES_MAX = 1024 * 1024;
/**
 * The size that a streamed file counts as in a batch: about one pack block. A batch is limited in bytes, so this limits
 * how many files are streamed at once. Too many streams would evict each other's blocks from the cache.
 */
const STREAMED_BYTES = 512 * 1024;

/** The new file or link of one path. */
export interface StagedEntry extends Pick<Stat, "inode" | "mtimeNs"> {
  readonly content: Content;
  /** The staged file's ctime. Set only if the file will still have this ctime at its final path. */
  readonly ctimeNs?: bigint | undefined;
  /**
   * Set for a move that keeps the file's inode. The source was either staged as a hard link, or was staged as a copy
   * that the source itself will replace after the commit.
   */
  readonly isLinked?: true;
  /** A packed revision with the same bytes, which the new revision can reference. */
  readonly deltaBase?: RevisionId | undefined;
  readonly chunkList?: ChunkList | undefined;
  /** For a file that has or is to become a hard link: its staged name, and the attributes that it should have. */
  readonly linkable?: { readonly name: string; readonly wanted: FileRights } | undefined;
  read(): ByteChunks;
}

/** A change that needs a staged file or link. `holding` is the content of the live file `unit.origin`. */
export interface StagingRequest {
  readonly unit: Unit;
  readonly holding: CurrentFile | undefined;
}

export type DeltaBaseOf = (unit: Unit, given: FileSource) => Promise<RevisionId | undefined>;

type Wanted = FileRights & Pick<Attributes, "mtimeNs" | "isNoDump">;

/** A file that is about to be staged. */
interface Planned extends StagingRequest {
  /** The staged path, relative to `.safefile/`. */
  readonly name: string;
  readonly given: FileSource;
  readonly deltaBase: RevisionId | undefined;
  /**
   * Whether the file keeps its ctime when it is put into place. A rename changes the ctime, but a file inside a new
   * directory is not renamed itself: only the directory is.
   */
  readonly keepsCtime: boolean;
  /** The attributes to set. Undefined for a moved file, which is staged as a hard link. */
  readonly wanted: Wanted | undefined;
}

/**
 * Creates the staged files and links of a transaction, reads them back, and applies the rules for contents and links.
 *
 * There are two ways to stage a file. The "filler" (`VolumeFiller`) stages many files in one round trip to a worker
 * thread. That is faster on a local volume, where the round trip costs more than a system call.
 *
 * The other way is by individual calls of `Volume`. Only those can run concurrently against a file server, stream a
 * large file, use reserved space, override the mode of a read-only directory or explain an error.
 *
 * Invariant: if the filler meets anything unusual, it leaves nothing of that file behind, and the file is staged again
 * by individual calls. This class chooses the attributes and verifies the result for both ways.
 */
export class Staging {
  private readonly filler: VolumeFiller | undefined;
  private readonly wholeBytesMax: number;
  readonly flushes: Flushes;

  constructor(
    private readonly dependencies: TreeDependencies,
    private readonly operation: Operation,
    private readonly sources: ContentSources,
    private readonly targetDirs: TargetDirectories,
    private readonly nowNs: bigint,
  ) {
    this.filler = VolumeFiller.of(dependencies.volume);
    this.wholeBytesMax = Math.min(
      this.filler ? WHOLE_BYTES_MAX : BUFFERED_BYTES_MAX,
      dependencies.limits.uploadBytesMax,
    );
    this.flushes = new Flushes(dependencies.volume);
  }

  /** How many bytes a unit counts towards the size of its staging batch. */
  loadOf(unit: Unit): number {
    const isStreamed = this.filler && !unit.moved && (sizeOf(unit) ?? 0) > this.wholeBytesMax;
    return isStreamed ? STREAMED_BYTES : this.weightOf(unit);
  }

  /** The most bytes of a unit's content that `stage` keeps in memory. */
  private weightOf(unit: Unit): number {
    const sizeBytes = sizeOf(unit) ?? Infinity;
    return Math.min(sizeBytes, sizeBytes <= this.wholeBytesMax && !unit.moved ? sizeBytes : BUFFERED_BYTES_MAX);
  }

  /**
   * Stages a batch, and returns the entries by unit. Most files share one round trip to the filler's thread. The
   * others, and all on a network volume, use individual calls, `parallel` files at once. A large file stays open in
   * `held` until it is packed.
   */
  async stage(
    orders: readonly StagingRequest[],
    parallel: number,
    deltaBaseOf: DeltaBaseOf,
    held: AsyncDisposableStack,
  ) {
    const entries = new Map<Unit, StagedEntry>();
    const whole = orders.map(({ unit }) => unit).filter((unit) => (sizeOf(unit) ?? 0) <= this.wholeBytesMax);
    const sent = await this.sources.sentFor(whole, held);
    const packed = await this.sources.revisionsFor(orders.map(({ unit }) => unit));
    const accept = async (unit: Unit, entry: StagedEntry): Promise<void> => {
      entries.set(unit, entry);
      this.targetDirs.changes.noteFile(unit.intent, unit.base.stat, { mode: entry.content.mode, inode: entry.inode });
      if (this.hasRules(unit)) await this.checkRules(unit, entry.content, entry.read);
    };
    const finish = async (file: Planned, made?: Made): Promise<void> =>
      await accept(file.unit, made ? await this.entryOf(file, made) : await this.byCalls(file, held));
    const waiting: { file: Planned; step: StageStep }[] = [];
    await eachOf(orders, parallel, async (order, at) => {
      const { unit, holding } = order;
      const given = await this.sources.of(unit, holding, sent.get(unit), packed.get(unit));
      const { workDir } = this.targetDirs;
      const keepsBytes = unit.intent.source?.from === "base" && holding && workDir;
      const inPlace = keepsBytes && (await stageAttributes(this.dependencies.volume, workDir, unit, holding));
      if (inPlace)
        return await accept(unit, { ...inPlace, deltaBase: await deltaBaseOf(unit, given), read: given.read });
      const name = await this.targetDirs.nameFor(unit.intent.path, seenOf(unit.base.stat));
      const target = targetOf(unit, given);
      if (target) return void entries.set(unit, await this.link(unit, name, target, given));
      const file = await this.plan(order, name, given, await deltaBaseOf(unit, given), held);
      const step = this.filler && this.stepOf(file);
      if (step) waiting[at] = { file, step };
      else await finish(file);
    });
    const inBulk = waiting.filter(Boolean);
    const made = (await this.filler?.stage(inBulk.map(({ step }) => step))) ?? [];
    await eachOf(inBulk, parallel, ({ file }, at) => finish(file, made[at]));
    await this.flushes.add(made.flatMap((each) => (each?.sha256 ? each.stat.sizeBytes : [])));
    return entries;
  }

  /** Checks that the caller may replace, remove or move the symbolic links that the unit affects. */
  checkLinksBefore(unit: Unit): void {
    for (const { intent, base } of unit.moved ? [unit, unit.moved] : [unit])
      if (base.stat?.type === "symlink") demandLinkTree(asIntent(intent), this.operation.linkRights);
  }

  /** The checks of `stage` that need no staged file. */
  async validate(unit: Unit, bases: Bases): Promise<void> {
    const { intent, origin } = unit;
    const { source } = intent;
    if (source?.from === "sent") return;
    if (origin?.stat?.type === "file" && !this.hasRules(unit)) return;
    if (source?.from === "copy") {
      await source.check();
      return await this.dependencies.contents?.checkExpected(asIntent(intent), this.operation);
    }
    const given = await this.sources.of(unit, origin && (await bases.holding(origin)));
    const target = targetOf(unit, given);
    if (target) await this.checkLink(unit, target);
    else await this.checkRules(unit, given as Required<FileSource>, given.read);
  }

  private async plan(
    order: StagingRequest,
    name: string,
    found: FileSource,
    deltaBase: RevisionId | undefined,
    held: AsyncDisposableStack,
  ): Promise<Planned> {
    const { unit, holding } = order;
    const keepsCtime = (await this.targetDirs.of(parentOf(unit.intent.path))).staged !== undefined;
    const isLinked = holding && unit.moved?.base.stat && !unit.keepsOldName;
    const wanted = isLinked ? undefined : await this.wantedFor(unit, found);
    const bytesMax = this.weightOf(unit);
    const isGathered = this.filler && !found.live && !found.bytes && (found.sizeBytes ?? 0) <= bytesMax;
    // `owner` frees the content's buffer when the batch ends. If content rules (checks such as parsing the file) apply,
    // leave that to the garbage collector: after a cancellation, the parser may still be reading the buffer.
    const owner = this.hasRules(unit) ? undefined : held;
    const given = isGathered ? await gathered(found, Math.min(bytesMax, this.wholeBytesMax), owner) : found;
    return { unit, holding, name, given, deltaBase, keepsCtime, wanted };
  }

  private async wantedFor(unit: Unit, { attributes }: FileSource): Promise<Wanted> {
    const { intent, base, isNoDump } = unit;
    const isMadeAgain = !attributes && !base.stat && base.entry && asksThePast(intent, this.operation);
    const last = isMadeAgain ? await this.lastEntryAt(base) : undefined;
    const circumstances = { options: this.operation, last, present: base.stat };
    const rights = await this.targetDirs.permissions.ofFile(asIntent(intent), attributes, intent.mode, circumstances);
    if (rights.closedText) this.targetDirs.warnings.add(`${intent.path} ${rights.closedText}`);
    return { ...rights, mtimeNs: this.mtimeOf(unit), isNoDump };
  }

  private lastEntryAt({ head, entry }: TreeBase) {
    const { archive, heads } = this.dependencies;
    // If no pack has the record, `headAt` throws that it is lost.
    const newest = async () =>
      head ?? (entry && ((await archive.changeAt(entry)) ?? (await heads.headAt(entry.path, entry.operation))));
    return lastEntryOf(heads, newest());
  }

  /** The filler's step for a file; undefined if the file is too large or has a flag, and so needs individual calls. */
  private stepOf(file: Planned): StageStep | undefined {
    const { unit, name: path, given, deltaBase, wanted } = file;
    const { live: of, bytes, sizeBytes = Infinity } = given;
    // Whether the filler must return the bytes. With a `deltaBase`, the pack needs none, but content rules may.
    const isRead = !bytes && (!deltaBase || this.hasRules(unit));
    if (!wanted)
      return (
        of && {
          is: "hard link",
          path,
          of,
          readBytes: isRead && sizeBytes <= BUFFERED_BYTES_MAX ? sizeBytes : undefined,
        }
      );
    if (wanted.isNoDump) return undefined;
    const attributes = stepAttributesOf(wanted);
    const listsChunks = needsChunks(file, bytes?.length ?? sizeBytes);
    if (bytes && bytes.length <= this.wholeBytesMax)
      return { is: "file", path, offset: 0, bytes: [bytes], attributes, listsChunks };
    return of && sizeBytes <= this.weightOf(unit)
      ? { is: "copy", path, of, sizeBytes, attributes, isRead, listsChunks }
      : undefined;
  }

  /** Verifies a staged file by what was read back from it, and builds its entry. */
  private async entryOf(file: Planned, made: Made, chunks = file.given.read): Promise<StagedEntry> {
    const { unit, given, deltaBase, wanted } = file;
    const { intent } = unit;
    const { stat, sha256, bytes = given.bytes, chunkList } = made;
    const read = bytes ? () => [bytes] : chunks;
    if (!wanted) {
      const { path, stat: seen } = (unit.moved as NonNullable<Unit["moved"]>).base;
      if (stat.inode !== seen?.inode) throw new ChangedMeanwhileError({ path });
      const { content } = file.holding as CurrentFile;
      return { content, inode: seen.inode, mtimeNs: seen.mtimeNs, isLinked: true, deltaBase, read };
    }
    const expected = given.sha256 ?? hash("sha256", given.bytes as Uint8Array, "buffer");
    if (!sha256 || !sameBytes(sha256, expected)) throw await this.mismatch(file);
    const { volume } = this.dependencies;
    const { metadata, isStripped } = await stagedMetadataOf(volume, volume.control(file.name), stat, wanted);
    assert.equal(stat.mode, metadata.mode, "the staged file has another mode than asked for");
    if (isUnowned(wanted.owner, stat.owner)) this.targetDirs.unowned.add(intent.path);
    if (isStripped) this.targetDirs.stripped.add(intent.path);
    const { sizeBytes, inode, mtimeNs } = stat;
    const content: Content = {
      ...{ sha256: expected, sizeBytes, ...metadata, body: NO_BODY },
      ...unsteadyIn(given.attributes, expected),
      ...(intent.hardLink && !intent.hardLink.of && { hardLink: inode }),
    };
    const ctimeNs = file.keepsCtime ? stat.ctimeNs : undefined;
    const linkable = intent.hardLink && { name: file.name, wanted };
    return { content, inode, mtimeNs, ctimeNs, deltaBase, chunkList, linkable, read };
  }

  /** Stages one file by individual calls of `Volume`, without the filler. */
  private async byCalls(file: Planned, held: AsyncDisposableStack): Promise<StagedEntry> {
    const { volume } = this.dependencies;
    const { unit, given } = file;
    const name = volume.control(file.name);
    const { path, stat } = unit.moved?.base ?? {};
    if (!file.wanted && path && stat && (await linkMoved(volume, { path, inode: stat.inode }, name)))
      return await this.entryOf(file, { stat });
    const wanted = file.wanted ?? (await this.wantedFor(unit, given));
    await using own = new AsyncDisposableStack();
    const handle = own.use(await volume.create(name, wanted.mode | 0o600));
    const { bytes, sha256, inspected } = await this.fill(file, handle, wanted);
    const read = () => readHandle(handle, 0, inspected.stat.sizeBytes);
    const entry = await this.entryOf({ ...file, wanted, given: { ...given, sha256 } }, { ...inspected, bytes }, read);
    // Flush large files now. Otherwise the syncfs before the commit would take long, and stall other writers' fsyncs.
    const { sizeBytes } = inspected.stat;
    if (!bytes && this.filler && sizeBytes <= UNFLUSHED_BYTES_MAX) await this.flushes.add([sizeBytes]);
    else if (!bytes || volume.kind === "network") await handle.sync();
    if (!bytes) held.use(own.move());
    return entry;
  }

  /** Writes the staged file and reads it back. Returns the expected `sha256`, and `bytes` if the content is small. */
  private async fill(
    file: Planned,
    handle: Handle,
    wanted: Attributes,
  ): Promise<{ bytes?: Uint8Array; sha256: Uint8Array; inspected: Made }> {
    const { volume, limits } = this.dependencies;
    const { signal } = this.operation;
    const { unit, given } = file;
    const inspect = async (sizeBytes: number): Promise<Made> =>
      (await this.filler?.readBack(handle, sizeBytes, needsChunks(file, sizeBytes), signal)) ??
      (await cancellable(signal, () => handle.inspect(sizeBytes)));
    if (given.live && given.sha256 && (given.sizeBytes ?? 0) > BUFFERED_BYTES_MAX) {
      await using live = await volume.locate(given.live);
      await cancellable(signal, () => handle.copyFrom(live));
      // Cut off anything that another program has appended to the source since it was hashed.
      await handle.truncate(given.sizeBytes ?? 0);
      await handle.setAttributes(wanted);
      return { sha256: given.sha256, inspected: await inspect(given.sizeBytes ?? 0) };
    }
    const digest = given.sha256 ? undefined : createHash("sha256");
    const chunks = given.bytes ? [given.bytes] : (given.readUndigested ?? given.read)();
    const { sizeBytes, held: bytes } = await writeChunks(chunks, handle, {
      heldBytesMax: BUFFERED_BYTES_MAX,
      uploadBytesMax: limits.uploadBytesMax,
      field: unit.intent.path,
      onChunk: (chunk) => {
        signal.throwIfAborted();
        spend(chunk.length);
        digest?.update(chunk);
      },
    });
    const sha256 = given.sha256 ?? (digest?.digest() as Buffer);
    if (bytes) return { bytes, sha256, inspected: await handle.fill(bytes, wanted) };
    await handle.setAttributes(wanted);
    return { sha256, inspected: await inspect(sizeBytes) };
  }

  private mtimeOf({ intent: { mtimeNs }, origin }: Unit): bigint {
    return (mtimeNs === "keep" ? origin?.stat?.mtimeNs : mtimeNs) ?? this.nowNs;
  }

  /** Whether content rules remain to be applied. `LargeTransactions.validate` has already checked uploads. */
  private hasRules({ intent }: Unit): boolean {
    const { contents } = this.dependencies;
    return contents?.rulesOf(asIntent(intent)) !== undefined && intent.source?.from !== "sent";
  }

  private async checkLink({ intent }: Unit, target: Uint8Array): Promise<void> {
    const { volume, contents } = this.dependencies;
    await checkLink(volume, asIntent(intent), target, this.operation.linkRights);
    await contents?.checkLink(asIntent(intent), target, this.operation);
  }

  private async checkRules(
    { intent }: Unit,
    { sha256, sizeBytes }: Pick<Content, "sha256" | "sizeBytes">,
    chunks: FileSource["read"],
  ) {
    const rules = this.dependencies.contents?.rulesOf(asIntent(intent));
    if (intent.kind === "WRITE" && !intent.hasDigest) rules?.checkWithoutDigest();
    const read = async function* () {
      yield* chunks();
    };
    // Do not cache the result by digest for a file that keeps its inode, because another program can still write to it.
    const isStable = intent.source?.from !== "path" && intent.source?.from !== "base" && !this.operation.validateOnly;
    await rules?.check({ sha256, sizeBytes, isStable, read }, this.operation);
  }

  private async link(unit: Unit, staged: string, target: Uint8Array, { attributes }: FileSource): Promise<StagedEntry> {
    const { volume } = this.dependencies;
    const { intent } = unit;
    const name = volume.control(staged);
    await this.checkLink(unit, target);
    // When a symlink replaces a symlink, `systemXattrs: undefined` makes `makeLink` copy the old link's xattrs.
    const source = attributes ?? (unit.base.stat?.type === "symlink" ? { systemXattrs: undefined } : undefined);
    const made = await this.targetDirs.permissions.makeLink(asIntent(intent), name, target, source, this.mtimeOf(unit));
    if (made.isUnowned) this.targetDirs.unowned.add(intent.path);
    if (made.isStripped) this.targetDirs.stripped.add(intent.path);
    assert(sameTarget(await volume.readLink(name), target), "the staged link reads back another target");
    return { content: made.content, inode: made.inode, mtimeNs: made.mtimeNs, read: () => [target] };
  }

  private async mismatch({ unit: { intent, origin }, given }: Planned): Promise<Error> {
    const { path, source } = intent;
    // Read the source again with verification. If the store is corrupt, this throws and reports the pack (I9).
    if (given.readUndigested) for await (const _chunk of given.read()) this.operation.signal.throwIfAborted();
    if (source?.from === "sent") return new ChecksumMismatchError({ field: "write.sha256", path });
    if (origin) return new ChangedMeanwhileError({ path: origin.path });
    return new assert.AssertionError({ message: "the staged file reads back other bytes than were written" });
  }
}

/** Whether the pack will store a file in chunks, and not as a delta. */
const needsChunks = ({ unit, deltaBase }: Planned, sizeBytes: number): boolean =>
  !deltaBase && sizeBytes > UNCHUNKED_BYTES_MAX && !canBeDeltaBase(unit.base.entry, sizeBytes);

const targetOf = ({ intent: { source } }: Unit, { attributes }: FileSource): Uint8Array | undefined =>
  source?.from === "link" ? source.target : attributes?.link;

/** The size of the new content; undefined if it is unknown until the content is read. */
function sizeOf({ intent: { source }, origin }: Unit): number | undefined {
  if (!source || source.from === "link") return 0;
  return "sizeBytes" in source ? source.sizeBytes : origin?.stat?.sizeBytes;
}
