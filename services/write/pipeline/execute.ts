/**
 * The stage `execute` of the write pipeline. It writes each new content into a staged (temporary) file, and stores it
 * for the history: inline in the journal record, as a delta, or as a separate file called an object.
 */

import { crc32c } from "@node-rs/crc32";
import { ChecksumMismatchError, RevisionCorruptError } from "../../errors/index.js";
import { allOf, eachOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import { lacksAttributes } from "../../model/attributes/file-metadata.js";
import { type Content, sameBytes, unsteadyIn } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import { type Intent, isGuarded, type Source } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { ContentCorruptError, digested, type SealedWriter, type Store } from "../../storage/objects/store.js";
import { directoryLeaf } from "../../storage/protocol/names.js";
import { cancellable } from "../../volume/cancellation.js";
import type { Handle, Volume } from "../../volume/volume.js";
import { XattrRefusedError } from "../../volume/volume.js";
import { inlineBytesOf } from "./backup.js";
import type { Base, PathBase } from "./base.js";
import type { Contents } from "./contents.js";
import { DeltaPlanner, replacedBy } from "./delta-planner.js";
import { Digests } from "./digests.js";
import { isFileAt, readLive, writeChunks } from "./filling.js";
import { type Group, intentOf } from "./group.js";
import type { Appending } from "./in-place/appending.js";
import { withXattrs } from "./in-place/attributes.js";
import { RestartAppend } from "./in-place/restart-append.js";
import { KeptInodes } from "./kept-inodes.js";
import { asksThePast, type LastEntryAt } from "./last-entry.js";
import type { LockedOperation } from "./locked-operation.js";
import { MissingParents } from "./missing-parents.js";
import type { ParentRights } from "./parent-rights.js";
import type { Prefilled } from "./prefilled.js";
import type { Prepared, PreparedPath } from "./prepare.js";
import { type ReadBack, ReadBackSums, readBack } from "./read-back.js";
import { type FillSource, type ResolvedSource, replacedFile, resolveSource } from "./resolved-source.js";
import { FilePermissions, isUnowned, type NewDirectory } from "./rights.js";
import type { Staged, StagedFile } from "./staged.js";
import { stageHardLink } from "./staged-hard-link.js";
import { type FoundLink, stageLink } from "./staged-link.js";
import { stagedMetadataOf } from "./staged-metadata.js";

/** How many files of one operation are written concurrently. Each keeps one or two chunks in memory. */
const PARALLEL = 16;
const OWNER_READS = 0o400;

/** For the read-back of a staged file: the number of paths in the record, and what cancels it. */
interface Reading {
  readonly paths: number;
  readonly signal: AbortSignal;
}

/** What was written into a staged file. */
interface Written {
  readonly sha256: Uint8Array;
  readonly sizeBytes: number;
  /** Where these bytes are kept for the history; undefined while only the staged file has them. */
  readonly body: Content["body"] | undefined;
  readonly attributes: ResolvedSource["attributes"];
  /**
   * The bytes of a small content, which are only buffered so far. One call later writes them and sets the attributes.
   */
  readonly held: Uint8Array | undefined;
  readonly prefixes?: StagedFile["prefixes"];
  readonly crc32c?: StagedFile["crc32c"];
  /** Set if the file has been read back already. */
  readonly read?: ReadBack | undefined;
  /** The revision that the file is a copy of, if nothing has compared their digests yet. */
  readonly unverified?: ResolvedSource["known"];
  /**
   * Set if the source was read without a checksum error. Only then may the new content be stored as a delta against the
   * source.
   */
  readonly from?: Pick<ResolvedSource, "known">;
}

/**
 * Writes the staged files, unless their prefills (contents that `prepare` wrote speculatively) are already correct.
 * Never touches a live file.
 */
export class Execute {
  private readonly rights: FilePermissions;
  private readonly deltaPlanner: DeltaPlanner;
  private readonly keptInodes: KeptInodes;
  private readonly missingParents: MissingParents;

  constructor(
    private readonly volume: Volume,
    private readonly store: Store,
    private readonly limits: {
      readonly inlineBytesMax: number;
      readonly recordBytesMax: number;
      readonly uploadBytesMax: number;
    },
    private readonly contents: Contents | undefined,
    private readonly appending: Appending,
    private readonly parentRights: ParentRights,
    private readonly newLastEntrySearch: () => LastEntryAt,
  ) {
    this.missingParents = new MissingParents(volume, newLastEntrySearch);
    this.rights = new FilePermissions(volume);
    this.deltaPlanner = new DeltaPlanner(store, limits);
    this.keptInodes = new KeptInodes(volume, store, this.deltaPlanner, limits);
  }

  async run(locked: LockedOperation, prepared: Prepared, base: Base): Promise<Staged> {
    const staged = await this.stage(locked, prepared, base);
    const intents = base.paths.map(({ intent }) => intent);
    const { madeDirectories } = locked.attempt;
    const parents = await this.parentRights.of(prepared, intents, staged.directories, madeDirectories);
    return { ...staged, parents };
  }

  private async stage(locked: LockedOperation, prepared: Prepared, base: Base): Promise<Staged> {
    const timeMs = Math.max(locked.timeMs, ...base.paths.map(({ head }) => (head?.record.timeMs ?? 0) + 1));
    const [first] = base.paths;
    if (first?.intent.inPlace) return { files: [await this.appending.stage(locked, first, timeMs)], directories: [] };
    if (first?.intent.replacesOnly !== undefined && first.intent.replacesOnly !== (first.content ? first.inode : 0n))
      throw new RestartAppend();
    const directories: (NewDirectory | undefined)[] = [];
    const files: (StagedFile | undefined)[] = [];
    const paths = locked.group ? [await this.admit(locked.group, base.paths[0] as PathBase)] : base.paths;
    const unplaced = paths.filter((path, part) => mayLackParent(path, prepared.paths[part]));
    if (unplaced.length > 0) await this.missingParents.make(locked, unplaced);
    await eachOf(paths, PARALLEL, async (path, part) => {
      const { source, kind } = path.intent;
      if (kind === "MAKE_DIRECTORY") directories[part] = await this.makeDirectory(locked, path, part);
      if (kind === "REMOVE_DIRECTORY") directories[part] = await this.removed(path.intent);
      const own = prepared.paths[part] as PreparedPath;
      const fill = () => this.fill(locked, own, path, paths, part, source as Source, timeMs);
      if (kind === "MOVE" && source?.from === "path")
        files[part] = await this.keptInodes.stageMove(locked, paths, part, source, fill);
      else if (source?.from === "base")
        files[part] = await this.keptInodes.stageAttributes(locked, paths, part, (own.file as Prefilled).handle, fill);
      else files[part] = source && (await fill());
      locked.assertHeld();
    });
    return { files, directories };
  }

  /**
   * In a group commit, this operation also carries out queued changes of the same path, its followers. This checks each
   * follower's resulting content against the configured content rules, and drops the followers that fail. Returns
   * `base` with the combined change of the remaining members.
   */
  private async admit(group: Group, base: PathBase): Promise<PathBase> {
    const { contents, store } = this;
    await group.keep(async ({ operation }, before) => {
      const intent = intentOf(operation);
      if (!contents?.rulesOf(intent)) return true;
      const { source } = group.intentAfter(before, operation);
      const read = async function* () {
        yield* (await resolveSource(source as FillSource, base, [base], store)).chunks;
      };
      // A dropped follower is retried alone, and reports the failure then.
      return await contents.checkMade(intent, read, true, operation).then(
        () => true,
        () => false,
      );
    });
    return { ...base, intent: group.intent };
  }

  /** The mode, owner and ACLs of a directory that is being removed. The record stores them for a later restore. */
  private async removed({ path, mode = 0 }: Intent): Promise<NewDirectory | undefined> {
    const rights = await this.volume.rights(path);
    return rights && { mode, rights };
  }

  /** Sets the rights of a new directory before it is published. */
  private async makeDirectory(
    { attempt, plan: { operation } }: LockedOperation,
    { intent }: PathBase,
    part: number,
  ): Promise<NewDirectory> {
    const before = intent.keepsDirectory ? await this.rights.ofExisting(intent.path) : undefined;
    const kept = before && {
      mode: intent.mode ?? before.mode,
      rights: intent.rights ?? withXattrs(before.rights, intent),
    };
    const isMadeAgain = !before && asksThePast(intent, operation);
    const last = isMadeAgain ? await this.newLastEntrySearch()(intent.path) : undefined;
    const { mode, rights, closedText } = await this.rights.ofDirectory({ ...intent, ...kept }, operation, last);
    if (closedText) attempt.warnings.add(`${intent.path} ${closedText}`);
    const name = this.volume.control(`${attempt.stagedAt}/${directoryLeaf(part)}`);
    const owner = intent.owner ?? rights.owner;
    // The rights are first set on a staged directory, to learn which of them the service may set. An existing directory
    // is then changed in place. If it already has the wanted group, record that group even if it could not be set on
    // the staged directory.
    const hasGroup = before?.rights.owner.gid === owner.gid;
    const isGroupBound = !hasGroup && (intent.rights ?? intent.like) !== undefined;
    const got = await this.rights.setOnStaged(name, mode, { ...rights, owner }, isGroupBound);
    if (before && lacksAttributes(got.rights, { xattrs: intent.xattrs?.set })) throw new XattrRefusedError(undefined);
    const given = hasGroup ? { ...got.rights, owner: { ...got.rights.owner, gid: owner.gid } } : got.rights;
    const made = { mode: got.mode, before, isUnowned: isUnowned(owner, given.owner) };
    // Likewise, record the wanted system xattrs for an existing directory. It does not lose those that could not be set
    // on the staged directory.
    if (before) return { ...made, rights: { ...given, systemXattrs: rights.systemXattrs } };
    return { ...made, rights: given, isStripped: lacksAttributes(given, rights) };
  }

  private async fill(
    locked: LockedOperation,
    { file, probe }: PreparedPath,
    base: PathBase,
    bases: readonly PathBase[],
    part: number,
    source: Source,
    timeMs: number,
  ): Promise<StagedFile> {
    const { intent } = base;
    const prefill = file as Prefilled;
    const { handle } = prefill;
    const live = bases.length > 1 ? undefined : (base.live ?? (await this.makeParents(base, locked)));
    const inlineBytesMax =
      source.from === "bytes" ? this.limits.inlineBytesMax : inlineBytesOf(this.limits, bases.length, intent.path);
    const found = await this.write(prefill, source, base, bases, inlineBytesMax, {
      paths: bases.length,
      signal: locked.plan.operation.signal,
    });
    const mtimeNs = this.mtimeOf(base, bases, timeMs);
    if ("target" in found) {
      return await stageLink(this.volume, locked, base, part, found, mtimeNs);
    }
    let written = found;
    const { id } = locked.plan.operation;
    const deltaPlan =
      written.from && !written.held
        ? await this.deltaPlanner.of(id, source, base, bases, written.from.known)
        : undefined;
    if (deltaPlan?.own) {
      const of = { operation: id, path: intent.path, revision: base.revision + 1 };
      written = { ...written, body: { own: deltaPlan.own, delta: deltaPlan.delta, of } };
    } else if (written.body && "object" in written.body) {
      const object = await this.store.share(id, String(part), { ...written, body: written.body });
      if (object) locked.attempt.objects.push(object);
      const sums = written.read?.sums;
      written = { ...written, body: object ? { object, ...(sums && { sums }) } : undefined };
    }
    const { sha256, sizeBytes, attributes, held, prefixes } = written;
    // An append keeps the mode of an existing file. The requested one is for a file that the append creates.
    const modeWanted = source.from === "append" && base.content ? undefined : intent.mode;
    const rights = await this.rights.ofFile(intent, attributes, modeWanted, {
      options: locked.plan.operation,
      last: base.last,
      present: base.stat,
      inheritsNothing: probe?.inheritsNothing,
    });
    const { mode, closedText } = rights;
    if (closedText) locked.attempt.warnings.add(`${intent.path} ${closedText}`);
    const isNoDump = base.stat?.type === "file" && (probe?.isNoDump ?? (await this.volume.isNoDump?.(intent.path)));
    const wanted = { ...rights, mtimeNs, isNow: intent.mtimeNs === undefined, isNoDump };
    const filled = held && (await prefill.fill(held, wanted));
    // `settle` reopens the staged file to copy it into the store, which needs read permission. If the wanted mode denies
    // that to the owner (`isShut`), add the permission for now, and set the exact mode after the copy.
    const isShut = !written.body && !(mode & OWNER_READS);
    if (!held) await handle.setAttributes(isShut ? { ...wanted, mode: mode | OWNER_READS } : wanted);
    const { body: kept, read } = await this.settle(locked, handle, part, bases.length, written);
    if (written.unverified) await this.checkSource(written.unverified, read as ReadBack, locked.plan.operation.signal);
    const body = deltaPlan && "object" in kept ? { ...kept, delta: deltaPlan.delta } : kept;
    if (isShut) await handle.setAttributes({ ...wanted, xattrs: {} }).then(() => handle.sync());
    const stats = filled?.stat ?? (await handle.stat());
    const inspected = filled ?? (read && { ...read, stat: stats });
    const { hardLink } = intent;
    const name = this.volume.control(locked.attempt.nameAt(part));
    const { metadata, isStripped } = await stagedMetadataOf(this.volume, name, stats, rights);
    const content: Content = {
      sha256,
      sizeBytes,
      ...metadata,
      body,
      ...unsteadyIn(attributes, sha256),
      ...(hardLink && !hardLink.of && { hardLink: stats.inode }),
    };
    const made = { inode: stats.inode, mtimeNs: stats.mtimeNs, isUnowned: isUnowned(wanted.owner, stats.owner) };
    const staged = { base, live, handle, content, prefixes, inspected, crc32c: written.crc32c, isStripped, ...made };
    if (!hardLink?.of) return staged;
    return await stageHardLink(this.volume, locked, part, staged, { of: hardLink.of, wanted });
  }

  private mtimeOf({ intent, mtimeNs }: PathBase, bases: readonly PathBase[], timeMs: number): bigint {
    const { source } = intent;
    if (intent.mtimeNs === undefined) return BigInt(timeMs) * 1_000_000n;
    if (intent.mtimeNs !== "keep") return intent.mtimeNs;
    const moved = source?.from === "path" && bases.find((each) => each.intent.path === source.path);
    return moved ? moved.mtimeNs : mtimeNs;
  }

  private async makeParents({ intent }: PathBase, locked: LockedOperation) {
    const { live, made } = await this.volume.locateWithParents(intent.path, isGuarded(intent, locked.plan.operation));
    locked.held.use(live);
    locked.attempt.madeDirectories.push(...made);
    return live;
  }

  private async write(
    prefill: Prefilled,
    source: Source,
    base: PathBase,
    bases: readonly PathBase[],
    inlineBytesMax: number,
    how: Reading,
  ): Promise<Written | FoundLink> {
    const { path } = base.intent;
    // A symlink that replaces another symlink inherits its attributes.
    if (source.from === "link")
      return { target: source.target, source: source.attributes ?? (base.content?.link && base.content) };
    if (source.from === "upload") {
      const { sha256, sizeBytes, crc32c } = source;
      const body = sizeBytes <= inlineBytesMax ? { inline: await readAll(prefill.handle, sizeBytes) } : undefined;
      return { sha256, sizeBytes, crc32c, body, attributes: replacedFile(base), held: undefined };
    }
    if (source.from === "bytes" && source.bytes.length <= Math.min(inlineBytesMax, this.limits.uploadBytesMax)) {
      // Reuse the digest of the received bytes. The stage `verify` compares the staged file with it.
      const { sha256, bytes } = source;
      return { sha256, sizeBytes: bytes.length, body: { inline: bytes }, attributes: replacedFile(base), held: bytes };
    }
    const stored = source.from === "revision" ? await source.find() : undefined;
    if (stored?.link) return { target: stored.link, source: stored };
    const held =
      stored && stored.sizeBytes <= Math.min(inlineBytesMax, this.limits.uploadBytesMax) && prefill.holding(stored);
    // The staged file was already prefilled with this revision, so skip `writeChunks`. That also skips its check of the
    // content rules' size limit, which the stage `verify` repeats.
    if (held)
      return { sha256: stored.sha256, sizeBytes: held.length, body: { inline: held }, attributes: stored, held };
    // A copy of a large revision is digested where it arrives, and not also where it comes from.
    const isRepeat = source.from !== "append" && source.from !== "patch";
    const read = (content: Content) =>
      isRepeat && content.sizeBytes > inlineBytesMax ? this.store.readUnverified(content) : this.store.read(content);
    const given = await resolveSource(source, base, bases, { read });
    if (given.attributes?.link) return { target: given.attributes.link, source: given.attributes };
    const copy = async (): Promise<Written> => {
      const written = { ...(await this.writeChunks(given, prefill, inlineBytesMax, base.intent)), from: given };
      // `settle` reads a new content while it stores it. That is too late for `copyLive`.
      return written.body || liveSourceOf(source, base, bases) ? await this.readCopy(prefill, written, how) : written;
    };
    const written = await copy().catch((error: unknown) =>
      this.copyLive(error, prefill, source, base, bases, inlineBytesMax),
    );
    if (source.from === "patch" && source.sha256 && !sameBytes(source.sha256, written.sha256))
      throw new ChecksumMismatchError({ field: "sha256", path });
    return written;
  }

  /**
   * Handles an `error` from reading the source's revision. If the stored copy is corrupt, writes the staged file again
   * from the live file. The new content is then stored in full, not as a delta on the corrupt copy. Rethrows `error` if
   * the live file does not match the revision's digest either.
   */
  private async copyLive(
    error: unknown,
    prefill: Prefilled,
    source: FillSource,
    base: PathBase,
    bases: readonly PathBase[],
    inlineBytesMax: number,
  ): Promise<Written> {
    const path = liveSourceOf(source, base, bases);
    if (!(error instanceof RevisionCorruptError && path)) throw error;
    // The source of a copy is not locked. It may be gone, or no longer a file.
    if (source.from === "copy" && !(await asHint(isFileAt(this.volume, path)))) throw error;
    const read = (content: Content) => digested(readLive(this.volume, path, content.sizeBytes), content, "live file");
    await prefill.restart();
    const given = { ...(await resolveSource(source, base, bases, { read })), known: undefined };
    return await this.writeChunks(given, prefill, inlineBytesMax, base.intent).catch((again: unknown) => {
      throw again instanceof RevisionCorruptError ? error : again;
    });
  }

  /** Writes the chunks into the staged file. A small content is only buffered, for the record and `Handle.fill`. */
  private async writeChunks(
    { chunks, ends, known, attributes, sha256: given = known?.content.sha256 }: ResolvedSource,
    prefill: Prefilled,
    inlineBytesMax: number,
    intent: Intent,
  ): Promise<Written> {
    const rules = this.contents?.rulesOf(intent);
    const digest = new Digests(ends);
    let crc = 0;
    const { sizeBytes, held } = await writeChunks(chunks, prefill.handle, {
      heldBytesMax: inlineBytesMax,
      uploadBytesMax: this.limits.uploadBytesMax,
      field: "data",
      onChunk: (chunk, endBytes) => {
        rules?.checkSize(known?.content.sizeBytes ?? endBytes);
        if (!given) digest.update(chunk);
        if (!known) crc = crc32c(chunk, crc);
      },
      onLarge: () => prefill.discard(),
    }).catch((error: unknown) => throwAsOf(known ?? { path: intent.path, revision: 0 }, error));
    const unverified = known && known.content.sizeBytes > inlineBytesMax ? known : undefined;
    const inline = held && { inline: held };
    // A small content is stored inline. A larger one that equals a stored revision shares that revision's object, if
    // any.
    const body = inline ?? (known && (await this.store.objectOf(known.content)));
    const sums = { sha256: given ?? digest.digest(), prefixes: digest.prefixes, crc32c: known ? undefined : crc };
    return { ...sums, sizeBytes, body, attributes, held, unverified };
  }

  /** Reads the staged file back, if it is an unverified copy of a revision. */
  private async readCopy({ handle }: Prefilled, written: Written, { paths, signal }: Reading): Promise<Written> {
    const { unverified, sizeBytes, body } = written;
    if (!unverified) return written;
    // Only a plain object needs block checksums. A large one that is shared has them if its source does.
    const needsSums = sizeBytes <= this.store.sealing.plainBytesMax || (body && "object" in body && body.sums);
    const wanted = { sizeBytes, by: "sha256", ...(needsSums && { paths }) } as const;
    const read = await cancellable(signal, () => readBack(this.volume, handle, wanted));
    await this.checkSource(unverified, read, signal);
    return { ...written, read, unverified: undefined };
  }

  /**
   * Throws RevisionCorruptError if the copy of a revision has read back wrong because the revision is damaged. The stage
   * `verify` refuses a copy that is wrong for another reason.
   */
  private async checkSource(source: NonNullable<Written["unverified"]>, read: ReadBack, signal: AbortSignal) {
    if (sameBytes(read.sha256 as Uint8Array, source.content.sha256)) return;
    try {
      for await (const _chunk of this.store.read(source.content)) signal.throwIfAborted();
    } catch (error) {
      throwAsOf(source, error);
    }
  }

  /**
   * Makes the staged file durable (I1), reads it back, and copies a new content into the store (I4), all at once.
   *
   * On a network volume the flush comes first. A file server may allocate space only at the flush, and a failed flush
   * ends the process. So the copy must not take the last free space first. If the copy itself runs out of space, only
   * this request fails (I11).
   */
  private async settle(locked: LockedOperation, handle: Handle, part: number, paths: number, written: Written) {
    const { body, held, sizeBytes } = written;
    const isNetwork = this.volume.kind === "network";
    if (body && "inline" in body) {
      // Inline bytes need no fsync on a local volume, because crash recovery rewrites the file from the journal.
      // Network volumes have no such recovery, so there the fsync starts now and runs during the journal write.
      if (isNetwork) handle.beginSync();
      // The commit writes the file's dirty pages to the disk before its rename, on a thread that all operations share.
      // Write them now, so that the commit does not block that thread.
      else if (!held) await handle.writeBack();
      return { body, read: undefined };
    }
    const { id, signal } = locked.plan.operation;
    if (isNetwork) await handle.sync();
    const { store, volume } = this;
    const by = written.crc32c === undefined ? "sha256" : "crc32c";
    const isSealed = !body && sizeBytes > store.sealing.plainBytesMax;
    // A sealed object needs no block checksums, since it has a digest of each block.
    const wanted = { sizeBytes, by, ...(!body && !isSealed && { paths }) } as const;
    // A sealed copy passes through this process, so its read is also the read-back.
    const sums = isSealed && !written.read ? new ReadBackSums(wanted) : undefined;
    const fill = async (to: SealedWriter) => {
      await store.copyInto(to, handle, sizeBytes, (chunk) => sums?.update(chunk));
      return written.sha256;
    };
    const put = async () => {
      const name = volume.control(locked.attempt.nameAt(part));
      const object = await (isSealed ? store.seal(id, String(part), fill) : store.put(id, String(part), name));
      locked.attempt.objects.push(object);
      return { object };
    };
    const [kept, , found] = await cancellable(signal, () =>
      allOf([
        body ?? put(),
        isNetwork ? undefined : handle.sync(),
        written.read ?? sums ?? readBack(volume, handle, wanted),
      ]),
    );
    const read = found instanceof ReadBackSums ? found.finish() : found;
    return { body: body ?? { ...kept, ...(read.sums && { sums: read.sums }) }, read };
  }
}

/** The path whose live file may have the bytes that `source` reads from the store. */
const liveSourceOf = (source: Source, base: PathBase, bases: readonly PathBase[]): FilePath | undefined =>
  source.from === "copy" ? source.path : replacedBy(source, base, bases)?.intent.path;

/** Throws `error`, and names the revision in it if a content is corrupt. */
function throwAsOf({ path, revision }: Pick<RevisionId, "path" | "revision">, error: unknown): never {
  if (!(error instanceof ContentCorruptError)) throw error;
  throw new RevisionCorruptError({ path, revision, where: error.where }, error);
}

/** Whether the intent creates an entry, and no earlier stage has seen its directory. */
const mayLackParent = ({ intent, live, content }: PathBase, prepared: PreparedPath | undefined): boolean =>
  !live && !content && !prepared?.probe && (intent.source !== undefined || intent.kind === "MAKE_DIRECTORY");

async function readAll(handle: Handle, sizeBytes: number): Promise<Uint8Array> {
  const bytes = Buffer.alloc(sizeBytes);
  await handle.read(bytes, 0);
  return bytes;
}
