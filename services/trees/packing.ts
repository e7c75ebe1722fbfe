/**
 * Writes the revisions of a large transaction into packs, the files of the history. A unit is the checked change of one
 * path; for a move it includes the source. A path's head is its newest revision. An external change is a live state
 * that another program made, which is saved as a revision before it is replaced.
 */

import { ChangedMeanwhileError } from "../errors/index.js";
import { BlockVerifier } from "../history/deltas/block-verifier.js";
import type { Manifest } from "../history/manifest/manifest.js";
import { isPackDamage } from "../history/packs/failures.js";
import { isDelta, type PackedBody } from "../history/packs/pack.js";
import type { AddedBody } from "../history/packs/writer.js";
import { isScattered } from "../history/store/layouts.js";
import { headAfter } from "../history/writers/new-heads.js";
import type { NewPack } from "../history/writers/new-pack.js";
import { type Content, type Digested, sameBytes } from "../model/content.js";
import { DELTA_CONTENT_BYTES_MIN, type RevisionId } from "../model/delta.js";
import { NO_OPERATION } from "../model/operation.js";
import { isCreateOnly } from "../model/operation-request.js";
import type { PathChange } from "../model/record.js";
import { digestOf, readHandle } from "../storage/objects/store.js";
import { timeAfter } from "../storage/protocol/clock.js";
import { outsideSinceMs } from "../storage/protocol/heads.js";
import { cancellable } from "../volume/cancellation.js";
import { succeeded } from "../volume/volume.js";
import { readLive } from "../write/pipeline/filling.js";
import { type CurrentFile, isExternal, isHeadOf, isStoredAgain, type TreeBase } from "./bases.js";
import type { TreeDependencies } from "./dependencies.js";
import type { Drafts } from "./drafts.js";
import { HeadDeltas } from "./head-deltas.js";
import type { FileSource } from "./sources.js";
import type { StagedEntry } from "./staging.js";
import { asIntent, type CheckedPath, type Unit } from "./survey.js";
import type { TargetDirectories } from "./target-directories.js";

/** A unit with its new file, which has been staged under a temporary name. */
export interface StagedUnit {
  readonly unit: Unit;
  readonly staged: StagedEntry | undefined;
  /** The live contents of the path and of a move's source, if the history lacks them. */
  readonly external: CurrentFile | undefined;
  readonly movedExternal: CurrentFile | undefined;
}

interface Kept {
  readonly content: Content;
  readonly body: AddedBody;
}

/**
 * The revision number of the path's current state: the head's number, plus one if an external change is saved first.
 */
const revisionOf = (base: TreeBase): number => (base.entry?.revision ?? 0) + Number(isExternal(base));

/** The runs of a delta that equals its base. */
const wholeOf = ({ sizeBytes }: Content) => [{ source: undefined, offset: 0, length: sizeBytes }];

const isWorthDelta = ({ sha256, sizeBytes = 0 }: Partial<Digested>): boolean =>
  !!sha256 && sizeBytes >= DELTA_CONTENT_BYTES_MIN;

type OpenChange = { -readonly [Name in keyof PathChange]: PathChange[Name] };

/** Puts the changes of a transaction into its packs. Calls of `add` must not overlap. */
export class Packing {
  /**
   * The delta bases that are not heads of the transaction's paths. Retention keeps those (H3), but may remove these, so
   * the commit checks them again.
   */
  readonly uncertain: RevisionId[] = [];
  /**
   * The latest timestamp of the replaced heads. The transaction is dated after it, so that the times of a path's
   * revisions increase. Timestamps that lie implausibly far in the future are ignored.
   */
  newestMs = 0;
  private readonly headDeltas: HeadDeltas;
  private readonly soundness: BlockVerifier;

  constructor(
    private readonly dependencies: TreeDependencies,
    /** The manifest as read after all earlier changes of the transaction's paths were packed. */
    private readonly manifest: Manifest,
    private readonly drafts: Drafts,
    private readonly targetDirs: Pick<TargetDirectories, "parentsFor">,
    /** The path of a temporary copy, for a live file that changes while it is packed. */
    private readonly scratch: string,
    private readonly signal: AbortSignal,
  ) {
    this.headDeltas = new HeadDeltas(dependencies.archive, this.uncertain);
    this.soundness = new BlockVerifier(dependencies.archive.packs, async () => signal.throwIfAborted());
  }

  /**
   * Finds a packed revision with the same bytes as the new file. The new revision can then reference those bytes
   * instead of storing them again.
   */
  async deltaBaseOf({ origin, base }: Unit, given: FileSource): Promise<RevisionId | undefined> {
    const { sha256, earlier, earlierBody, copy } = given;
    if (!sha256 || !isWorthDelta(given)) return undefined;
    const own = earlier && isHeadOf(base, earlier, { sha256 }) ? base.head : undefined;
    const head = origin && !isExternal(origin) ? origin.head : own;
    const deltaBase = head
      ? { operation: head.record.operation, path: head.change.path, revision: head.change.revision }
      : earlier;
    if (!deltaBase || !(copy || (await this.isFit(deltaBase, head?.body ?? earlierBody, given)))) return undefined;
    if (!head) this.uncertain.push(deltaBase);
    return deltaBase;
  }

  /** Whether a revision has the bytes of `given`, none of them lost or scattered. */
  private async isFit(id: RevisionId, known: PackedBody | undefined, given: FileSource): Promise<boolean> {
    const layouts = this.dependencies.archive.layoutsOf();
    try {
      const found = known ? undefined : await layouts.find(id);
      const body = found && sameBytes(found.content.sha256, given.sha256!) ? found.body : known;
      if (!body || body === "lost") return false;
      const layout = isDelta(body) ? await layouts.of(body) : undefined;
      return !layout || (layout.runs.every(({ source }) => source?.pack) && !isScattered(layout, given.sizeBytes!));
    } catch (error) {
      // The pack is damaged, or was replaced a moment ago. The bytes are then stored again.
      if (!isPackDamage(error)) throw error;
      return false;
    }
  }

  /** Whether a revision has these bytes. Its blocks are read, since the live file may be the last sound copy (I4). */
  private async holds(id: RevisionId, { sha256 }: Content): Promise<boolean> {
    const layouts = this.dependencies.archive.layoutsOf();
    try {
      const found = await layouts.find(id);
      if (!found || found.body === "lost" || !sameBytes(found.content.sha256, sha256)) return false;
      return await this.soundness.of(await layouts.of(found.body, found.content));
    } catch (error) {
      if (!isPackDamage(error)) throw error;
      return false;
    }
  }

  async add({ unit, staged, external, movedExternal }: StagedUnit): Promise<void> {
    const { targetDirs } = this;
    const { moved, intent, targetDir } = unit;
    const { path, movedFrom } = intent;
    const newBytes = staged?.deltaBase || movedExternal ? 0 : (staged?.content.sizeBytes ?? 0);
    const keptBytes = (external?.content.sizeBytes ?? 0) + (movedExternal?.content.sizeBytes ?? 0);
    const pack = await this.drafts.packFor(newBytes + keptBytes);
    pack.expect(external || movedExternal ? 2 : 1);
    const kept = external && (await this.keep(pack, unit.base, external, intent.sameAs));
    const movedKept = moved && movedExternal && (await this.keep(pack, moved.base, movedExternal));
    const change = this.removalOf(unit, kept, await targetDirs.parentsFor(path));
    if (moved) {
      const away = this.removalOf(moved, movedKept, await targetDirs.parentsFor(moved.base.path));
      away.movedTo = { path, revision: change.revision, depth: movedFrom?.depth ?? 0 };
      if (movedKept) await pack.placeChunks();
      this.addChange(pack, moved, away, undefined, movedKept);
    }
    if (movedFrom)
      change.movedFrom = { path: movedFrom.path, depth: movedFrom.depth, revision: moved ? revisionOf(moved.base) : 0 };
    if (staged || targetDir) {
      change.kind = intent.kind;
      change.directoryBefore = unit.directoryBefore;
      change.directoryMode = targetDir?.mode ?? 0;
      change.directoryRights = targetDir?.rights;
      change.inode = staged?.inode ?? 0n;
      change.mtimeNs = staged?.mtimeNs ?? intent.directoryTimeNs ?? 0n;
    }
    let body: AddedBody | undefined;
    if (staged) {
      const { source } = intent;
      if (source?.from === "revision") change.sourceRevision = source.revision;
      // A hard-linked target is the source file itself, so record the content that was just saved for the source.
      const content = (staged.isLinked && movedKept?.content) || staged.content;
      const id = { operation: this.drafts.header.operation, path, revision: change.revision };
      const saved = unit.origin === unit.base ? kept : movedKept;
      change.content = content;
      body =
        staged.deltaBase && !saved
          ? pack.addWhole(id, staged.deltaBase, content.sizeBytes)
          : await this.bodyOf(pack, id, unit, content, saved, staged);
    }
    if (kept || movedKept) await pack.placeChunks();
    this.addChange(pack, unit, change, body, kept, staged?.ctimeNs);
  }

  /** `saved` is the external change of the source that this operation has just saved. It can be the delta base. */
  private async bodyOf(
    pack: NewPack,
    id: RevisionId,
    { base, intent, origin }: Unit,
    content: Content,
    saved: Kept | undefined,
    staged: StagedEntry,
  ) {
    const read = async function* () {
      yield* staged.read();
    };
    const { headDeltas } = this;
    const isSame = saved && origin && isWorthDelta(content) && sameBytes(saved.content.sha256, content.sha256);
    const deltaBase = isSame ? { ...id, path: origin.path, revision: revisionOf(origin) } : staged.deltaBase;
    const similar = (intent.deltaBasePath && (await headDeltas.named(intent.deltaBasePath, content))) || base.entry;
    const added = deltaBase
      ? await pack.addDelta(id, content, deltaBase, wholeOf(content), [])
      : ((similar && (await headDeltas.add(pack, id, similar, content, read))) ??
        (await pack.addContent(content, read, false, staged.chunkList)));
    if (added instanceof Error) throw new ChangedMeanwhileError({ path: id.path });
    return added;
  }

  /**
   * Saves what another program wrote at a path. If the file changes during the read, a private copy is stored instead.
   */
  private async keep(
    pack: NewPack,
    base: TreeBase,
    { content, bytes }: CurrentFile,
    sameAs?: RevisionId,
  ): Promise<Kept> {
    const { volume } = this.dependencies;
    const { path, entry } = base;
    const id = { operation: this.drafts.header.operation, path, revision: revisionOf(base) };
    if (sameAs && (await this.holds(sameAs, content))) {
      this.uncertain.push(sameAs);
      const reference = await pack.addDelta(id, content, sameAs, wholeOf(content), []);
      if (!(reference instanceof Error)) return { content, body: reference };
    }
    const read = async function* () {
      yield* bytes ? [bytes] : readLive(volume, path, content.sizeBytes);
    };
    const body = (await this.headDeltas.add(pack, id, entry, content, read)) ?? (await pack.addContent(content, read));
    if (!(body instanceof Error)) return { content, body };
    const scratch = volume.control(this.scratch);
    await succeeded(volume.unlink(scratch), ["ENOENT"]);
    await using copy = await volume.create(scratch);
    await using live = await volume.locate(path);
    await cancellable(this.signal, () => copy.copyFrom(live));
    const { sizeBytes } = await copy.stat();
    const still = { ...content, sizeBytes, sha256: await digestOf(copy, sizeBytes, this.signal) };
    const added = await pack.addContent(still, () => readHandle(copy, 0, sizeBytes));
    if (added instanceof Error) throw added;
    return { content: still, body: added };
  }

  /** The record of a removal, which the caller turns into that of any other change. */
  private removalOf(
    { intent, base, directoryBefore }: CheckedPath,
    kept: Kept | undefined,
    parents: Uint8Array | undefined,
  ): OpenChange {
    const { path, entry, head, stat } = base;
    const before = revisionOf(base);
    const found = kept &&
      stat && {
        content: kept.content,
        mtimeNs: stat.mtimeNs,
        timeMs: outsideSinceMs(stat, entry && { record: entry }),
      };
    const change: OpenChange = {
      path,
      kind: directoryBefore ? "REMOVE_DIRECTORY" : intent.kind,
      // The epoch is the path's fencing token, and must not decrease from one change to the next. The path's next
      // ordinary writer gets an epoch just above the manifest's `epochFloor`, so this change must not use a higher
      // value.
      epoch: this.manifest.epochFloor ?? 0,
      baseOperation: entry?.operation ?? NO_OPERATION,
      baseRevision: entry?.revision ?? 0,
      external: isExternal(base) ? (found ? { deleted: false, ...found } : { deleted: true }) : undefined,
      revision: before + 1,
      content: undefined,
      createOnly: isCreateOnly(asIntent(intent)),
      inode: 0n,
      mtimeNs: directoryBefore ? (intent.directoryTimeNs ?? stat?.mtimeNs ?? 0n) : 0n,
      sourceRevision: 0,
      backupRevision: kept || (base.isHead && head) ? before : 0,
      directoryMode: directoryBefore?.mode ?? 0,
      directoryRights: directoryBefore?.rights,
      directoryBefore: undefined,
      movedFrom: undefined,
      movedTo: undefined,
      parents,
    };
    if (found && isStoredAgain(base, found.content)) change.isStoredAgain = true;
    return change;
  }

  private addChange(
    pack: NewPack,
    { intent, base: { entry } }: CheckedPath,
    change: PathChange,
    body: AddedBody | undefined,
    kept: Kept | undefined,
    ctimeNs = 0n,
  ): void {
    const { header } = this.drafts;
    const record = { ...header, labels: intent.labels ?? header.labels, changes: [change] };
    pack.addChange(record, this.manifest.generation + 1, body, kept?.body);
    this.drafts.note(change, Object.assign(headAfter(this.manifest, entry, [{ record }]), { ctimeNs }));
    if (entry && entry.timeMs > this.newestMs && timeAfter(Date.now(), [entry.timeMs]) > entry.timeMs)
      this.newestMs = entry.timeMs;
  }
}
