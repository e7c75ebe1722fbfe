/**
 * Stages the new files of a large transaction: creates them under temporary names, from which they are renamed into
 * place after the commit. A `Unit` is the change of one path. Packs are the files of the history.
 */

import assert from "node:assert/strict";
import { createHash, hash } from "node:crypto";
import { LRUCache } from "lru-cache";
import { ChangedMeanwhileError, ChecksumMismatchError } from "../errors/index.js";
import { seenOf } from "../history/claims/work-dir.js";
import { WHOLE_BYTES_MAX as UNCHUNKED_BYTES_MAX } from "../history/packs/chunker.js";
import type { ChangeWithCopy } from "../history/store/packed-copies.js";
import type { DirectoryRights } from "../model/attributes/acl.js";
import { entriesAtMost } from "../model/cache-limit.js";
import type { ChunkList } from "../model/chunk-list.js";
import { type Content, sameBytes, unsteadyIn } from "../model/content.js";
import type { RevisionId } from "../model/delta.js";
import { sameTarget } from "../model/link.js";
import type { Operation } from "../model/operation-request.js";
import { readHandle } from "../storage/objects/store.js";
import { linkMoved } from "../storage/protocol/moved-files.js";
import { cancellable } from "../volume/cancellation.js";
import { type Made, VolumeFiller } from "../volume/fill/filler.js";
import type { Attributes, Handle, Stat } from "../volume/volume.js";
import { writeChunks } from "../write/pipeline/filling.js";
import { asksThePast, lastEntryOf } from "../write/pipeline/last-entry.js";
import { checkLink, demandLinkTree } from "../write/pipeline/link-rule.js";
import { type FileRights, isUnowned, rightsKeyOf } from "../write/pipeline/rights.js";
import { stagedMetadataOf } from "../write/pipeline/staged-metadata.js";
import { stageAttributes } from "./attributes-in-place.js";
import { type Bases, BUFFERED_BYTES_MAX, type CurrentFile, NO_BODY, type TreeBase } from "./bases.js";
import type { TreeDependencies } from "./dependencies.js";
import { Flushes, UNFLUSHED_BYTES_MAX } from "./flushes.js";
import { canBeDeltaBase } from "./head-deltas.js";
import { type ByteChunks, buffered, type ContentSources, type FileSource } from "./sources.js";
import { asIntent, type Unit } from "./survey.js";
import type { TargetDirectories } from "./target-directories.js";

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

export type DeltaBaseOf = (unit: Unit, given: FileSource) => Promise<RevisionId | undefined>;

/** A file that is about to be staged. */
export interface PlannedFile {
  readonly unit: Unit;
  readonly holding: CurrentFile | undefined;
  /** The staged path, relative to `.safefile/`. */
  readonly name: string;
  readonly given: FileSource;
  readonly deltaBase: RevisionId | undefined;
  /** Undefined for a moved file, which is staged as a hard link. */
  readonly rights: FileRights | undefined;
}

/** The most results of `FilePermissions.ofFile` that are kept for one kind of directory. A tree has only a few. */
const RIGHTS_KEPT_MAX = 256;

/**
 * Decides how each file of a transaction is staged, verifies the result, and applies the rules for contents and links.
 * `BatchStaging` creates most files. The others are created here by single calls of `Volume`. Only those can run
 * concurrently against a file server, stream a large file, use reserved space, override the mode of a read-only
 * directory or explain an error.
 */
export class Staging {
  private readonly filler: VolumeFiller | undefined;
  /** By the rights of the directory, and then by `rightsKeyOf`. */
  private readonly rights = new LRUCache<DirectoryRights, Map<string, FileRights>>(entriesAtMost(RIGHTS_KEPT_MAX));
  readonly flushes: Flushes;

  constructor(
    private readonly dependencies: TreeDependencies,
    private readonly operation: Operation,
    readonly sources: ContentSources,
    private readonly targetDirs: TargetDirectories,
    private readonly nowNs: bigint,
  ) {
    this.filler = VolumeFiller.of(dependencies.volume);
    this.flushes = new Flushes(dependencies.volume);
  }

  /** Plans a file. A link, and a change of attributes in place, are staged at once. See `ContentSources.of`. */
  async plan(
    unit: Unit,
    holding: CurrentFile | undefined,
    packed: ChangeWithCopy | undefined,
    deltaBaseOf: DeltaBaseOf,
  ): Promise<PlannedFile | StagedEntry> {
    const found = await this.sources.of(unit, holding, packed);
    const { workDir } = this.targetDirs;
    const keepsBytes = unit.intent.source?.from === "base" && holding && workDir;
    const inPlace = keepsBytes && (await stageAttributes(this.dependencies.volume, workDir, unit, holding));
    if (inPlace)
      return await this.accept(unit, { ...inPlace, deltaBase: await deltaBaseOf(unit, found), read: found.read });
    const name = this.targetDirs.nameFor(unit.intent.path, unit.parent!, seenOf(unit.base.stat));
    const target = targetOf(unit, found);
    if (target) return await this.link(unit, name, target, found);
    const deltaBase = await deltaBaseOf(unit, found);
    const rights = unit.moved?.base.stat && !unit.keepsOldName ? undefined : await this.rightsFor(unit, found);
    const given = this.filler && found.sizeBytes === undefined ? await buffered(found, BUFFERED_BYTES_MAX) : found;
    return { unit, holding, name, given, deltaBase, rights };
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

  private async rightsFor({ intent, base, parent }: Unit, { attributes }: FileSource): Promise<FileRights> {
    const isMadeAgain = !attributes && !base.stat && base.entry && asksThePast(intent, this.operation);
    const key = isMadeAgain ? undefined : rightsKeyOf(asIntent(intent), attributes, base.stat);
    const kept = this.rights.get(parent!.rights) ?? new Map<string, FileRights>();
    if (key && kept.has(key)) return kept.get(key)!;
    const last = isMadeAgain ? await this.lastEntryAt(base) : undefined;
    const circumstances = { options: this.operation, last, present: base.stat };
    const rights = await this.targetDirs.permissions.ofFile(asIntent(intent), attributes, intent.mode, circumstances);
    if (rights.closedText) this.targetDirs.warnings.add(`${intent.path} ${rights.closedText}`);
    if (key && kept.size < RIGHTS_KEPT_MAX) this.rights.set(parent!.rights, kept.set(key, rights));
    return rights;
  }

  private lastEntryAt({ head, entry }: TreeBase) {
    const { archive, heads } = this.dependencies;
    // If no pack has the record, `headAt` throws that it is lost.
    const newest = async () =>
      head ?? (entry && ((await archive.changeAt(entry)) ?? (await heads.headAt(entry.path, entry.operation))));
    return lastEntryOf(heads, newest());
  }

  /** Verifies a staged file by what was read back from it, and builds its entry. */
  async finish(file: PlannedFile, { stat, sha256, chunkList }: Made, read: FileSource["read"]): Promise<StagedEntry> {
    const { unit, name, given, deltaBase, rights } = file;
    const { intent } = unit;
    const { sizeBytes, inode, mtimeNs } = stat;
    if (!rights) {
      const { path, stat: seen } = unit.moved!.base;
      if (inode !== seen?.inode) throw new ChangedMeanwhileError({ path });
      const { content } = file.holding!;
      return await this.accept(unit, { content, inode, mtimeNs: seen.mtimeNs, isLinked: true, deltaBase, read });
    }
    const expected = given.sha256 ?? hash("sha256", given.bytes as Uint8Array, "buffer");
    if (!sha256 || !sameBytes(sha256, expected)) throw await this.mismatch(file);
    const { volume } = this.dependencies;
    const { metadata, isStripped } = await stagedMetadataOf(volume, volume.control(name), stat, rights);
    const { mode, specialBits, owner, xattrs, acl, systemXattrs } = metadata;
    assert.equal(stat.mode, mode, "the staged file has another mode than asked for");
    if (isUnowned(rights.owner, stat.owner)) this.targetDirs.unowned.add(intent.path);
    if (isStripped) this.targetDirs.stripped.add(intent.path);
    const content: Content = Object.assign(
      { sha256: expected, sizeBytes, mode, specialBits, owner, xattrs, acl, systemXattrs, body: NO_BODY },
      unsteadyIn(given.attributes, expected),
      intent.hardLink && !intent.hardLink.of ? { hardLink: inode } : undefined,
    );
    // A rename changes the ctime, but a file inside a new directory is not renamed itself: only the directory is.
    const ctimeNs = unit.parent?.staged === undefined ? undefined : stat.ctimeNs;
    const linkable = intent.hardLink && { name, wanted: rights };
    return await this.accept(unit, { content, inode, mtimeNs, ctimeNs, deltaBase, chunkList, linkable, read });
  }

  private async accept(unit: Unit, entry: StagedEntry): Promise<StagedEntry> {
    this.targetDirs.changes.noteFile(unit.intent, unit.base.stat, { mode: entry.content.mode, inode: entry.inode });
    if (this.hasRules(unit)) await this.checkRules(unit, entry.content, entry.read);
    return entry;
  }

  /** Stages one file by single calls of `Volume`. A large file stays open in `held` until it is packed. */
  async byCalls(file: PlannedFile, held: AsyncDisposableStack): Promise<StagedEntry> {
    const { volume } = this.dependencies;
    const { unit, given } = file;
    const name = volume.control(file.name);
    const { path, stat } = unit.moved?.base ?? {};
    if (!file.rights && path && stat && (await linkMoved(volume, { path, inode: stat.inode }, name)))
      return await this.finish(file, { stat }, given.read);
    const rights = file.rights ?? (await this.rightsFor(unit, given));
    await using own = new AsyncDisposableStack();
    const handle = own.use(await volume.create(name, rights.mode | 0o600));
    const wanted = { ...rights, mtimeNs: this.mtimeOf(unit), isNoDump: unit.isNoDump };
    const { bytes, sha256, inspected } = await this.fill(file, handle, wanted);
    const { sizeBytes } = inspected.stat;
    const read = () => (bytes ? [bytes] : readHandle(handle, 0, sizeBytes));
    const entry = await this.finish({ ...file, rights, given: { ...given, sha256 } }, inspected, read);
    // Flush large files now. Otherwise the syncfs before the commit would take long, and stall other writers' fsyncs.
    if (!bytes && this.filler && sizeBytes <= UNFLUSHED_BYTES_MAX) await this.flushes.add([sizeBytes]);
    else if (!bytes || volume.kind === "network") await handle.sync();
    if (!bytes) held.use(own.move());
    return entry;
  }

  /** Writes the staged file and reads it back. Returns the expected `sha256`, and `bytes` if the content is small. */
  private async fill(
    file: PlannedFile,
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
        digest?.update(chunk);
      },
    });
    const sha256 = given.sha256 ?? (digest?.digest() as Buffer);
    if (bytes) return { bytes, sha256, inspected: await handle.fill(bytes, wanted) };
    await handle.setAttributes(wanted);
    return { sha256, inspected: await inspect(sizeBytes) };
  }

  mtimeOf({ intent: { mtimeNs }, origin }: Unit): bigint {
    return (mtimeNs === "keep" ? origin?.stat?.mtimeNs : mtimeNs) ?? this.nowNs;
  }

  /** Whether content rules remain to be applied. `LargeTransactions.validate` has already checked uploads. */
  hasRules({ intent }: Unit): boolean {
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

  private async mismatch({ unit: { intent, origin }, given }: PlannedFile): Promise<Error> {
    const { path, source } = intent;
    // Read the source again with verification. If the store is corrupt, this throws and reports the pack (I9).
    if (given.readUndigested) for await (const _chunk of given.read()) this.operation.signal.throwIfAborted();
    if (source?.from === "sent") return new ChecksumMismatchError({ field: "write.sha256", path });
    if (origin) return new ChangedMeanwhileError({ path: origin.path });
    return new assert.AssertionError({ message: "the staged file reads back other bytes than were written" });
  }
}

/** Whether the pack will store a file in chunks, and not as a delta. */
export const needsChunks = ({ unit, deltaBase }: PlannedFile, sizeBytes: number): boolean =>
  !deltaBase && sizeBytes > UNCHUNKED_BYTES_MAX && !canBeDeltaBase(unit.base.entry, sizeBytes);

const targetOf = ({ intent: { source } }: Unit, { attributes }: FileSource): Uint8Array | undefined =>
  source?.from === "link" ? source.target : attributes?.link;
