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
import { type Content, sameBytes } from "../model/content.js";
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
    const { sha256, sizeBytes = 0, earlier, earlierBody } = given;
    if (!sha256 || sizeBytes < DELTA_CONTENT_BYTES_MIN) return undefined;
    const content = { sha256, sizeBytes };
    const own = earlier && isHeadOf(base, earlier, content) ? base.head : undefined;
    const head = origin && !isExternal(origin) ? origin.head : own;
    const deltaBase = head
      ? { operation: head.record.operation, path: head.change.path, revision: head.change.revision }
      : earlier;
    if (!deltaBase) return undefined;
    const layouts = this.dependencies.archive.layoutsOf();
    const isSound = async (body: PackedBody | undefined): Promise<boolean> => {
      if (!body || body === "lost") return false;
      const layout = isDelta(body) ? await layouts.of(body) : undefined;
      return !layout || (layout.runs.every(({ source }) => source?.pack) && !isScattered(layout, content.sizeBytes));
    };
    try {
      const found =
        head || earlierBody ? { body: head ? head.body : earlierBody, content } : await layouts.find(deltaBase);
      if (!found || !sameBytes(found.content.sha256, content.sha256) || !(await isSound(found.body))) return undefined;
    } catch (error) {
      // The pack is damaged, or was replaced a moment ago. The bytes are then stored again.
      if (!isPackDamage(error)) throw error;
      return undefined;
    }
    if (!head) this.uncertain.push(deltaBase);
    return deltaBase;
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
    const deltaBase = staged?.deltaBase;
    const { moved, intent, targetDir } = unit;
    const newBytes = deltaBase || movedExternal ? 0 : (staged?.content.sizeBytes ?? 0);
    const keptBytes = (external?.content.sizeBytes ?? 0) + (movedExternal?.content.sizeBytes ?? 0);
    const pack = await this.drafts.packFor(newBytes + keptBytes);
    pack.expect(external || movedExternal ? 2 : 1);
    const revision = revisionOf(unit.base) + 1;
    const kept = external && (await this.keep(pack, unit.base, external, intent.sameAs));
    const movedKept = moved && movedExternal && (await this.keep(pack, moved.base, movedExternal));
    const depth = intent.movedFrom?.depth ?? 0;
    if (moved)
      await this.addChange(pack, moved, movedKept, undefined, { movedTo: { path: intent.path, revision, depth } });
    // A hard-linked target is the source file itself, so record the content that was just saved for the source.
    const content = (staged?.isLinked && movedKept?.content) || staged?.content;
    // If this operation has just saved an external change of the source, that revision can be the delta base.
    const found = unit.origin === unit.base ? kept : movedKept;
    const isSame =
      found &&
      content &&
      content.sizeBytes >= DELTA_CONTENT_BYTES_MIN &&
      sameBytes(found.content.sha256, content.sha256);
    const { operation } = this.drafts.header;
    const from =
      isSame && unit.origin ? { operation, path: unit.origin.path, revision: revisionOf(unit.origin) } : deltaBase;
    const id = { operation, path: intent.path, revision };
    const body = staged && content && (await this.bodyOf(pack, id, unit, content, from, staged));
    const source = intent.source?.from === "revision" ? intent.source : undefined;
    await this.addChange(
      pack,
      unit,
      kept,
      body,
      {
        content,
        ...(staged && { inode: staged.inode, mtimeNs: staged.mtimeNs }),
        ...(targetDir && { directoryMode: targetDir.mode, directoryRights: targetDir.rights }),
        ...((staged || targetDir) && { kind: intent.kind, directoryBefore: unit.directoryBefore }),
        ...(staged && { directoryMode: 0, directoryRights: undefined }),
        ...(targetDir && { mtimeNs: intent.directoryTimeNs ?? 0n }),
        sourceRevision: source?.revision ?? 0,
        movedFrom: intent.movedFrom && { ...intent.movedFrom, revision: moved ? revisionOf(moved.base) : 0 },
      },
      staged?.ctimeNs,
    );
  }

  private async bodyOf(
    pack: NewPack,
    id: RevisionId,
    { base, intent }: Unit,
    content: Content,
    deltaBase: RevisionId | undefined,
    staged: StagedEntry,
  ) {
    const read = async function* () {
      yield* staged.read();
    };
    const { headDeltas } = this;
    const similar = (await headDeltas.named(intent.deltaBasePath, content)) ?? base.entry;
    const added = deltaBase
      ? await pack.addDelta(id, content, deltaBase, wholeOf(content), [])
      : ((await headDeltas.add(pack, id, similar, content, read)) ??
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

  /** Adds a change record. By default it records a removal; `fields` overrides that for any other change. */
  private async addChange(
    pack: NewPack,
    { intent, base, directoryBefore }: CheckedPath,
    kept: Kept | undefined,
    body: AddedBody | undefined,
    fields: Partial<PathChange>,
    ctimeNs = 0n,
  ): Promise<void> {
    const { path, entry, head, stat } = base;
    const { header } = this.drafts;
    const before = revisionOf(base);
    const found = kept &&
      stat && {
        content: kept.content,
        mtimeNs: stat.mtimeNs,
        timeMs: outsideSinceMs(stat, entry && { record: entry }),
      };
    const change: PathChange = {
      path,
      kind: directoryBefore ? "REMOVE_DIRECTORY" : intent.kind,
      // The epoch is the path's fencing token, and must not decrease from one change to the next. The path's next
      // ordinary writer gets an epoch just above the manifest's `epochFloor`, so this change must not use a higher
      // value.
      epoch: this.manifest.epochFloor ?? 0,
      baseOperation: entry?.operation ?? NO_OPERATION,
      baseRevision: entry?.revision ?? 0,
      external: isExternal(base) ? (found ? { deleted: false, ...found } : { deleted: true }) : undefined,
      ...(found && isStoredAgain(base, found.content) && { isStoredAgain: true }),
      revision: before + 1,
      content: undefined,
      createOnly: isCreateOnly(asIntent(intent)),
      inode: 0n,
      mtimeNs: directoryBefore ? (intent.directoryTimeNs ?? stat?.mtimeNs ?? 0n) : 0n,
      sourceRevision: 0,
      backupRevision: kept || (base.isHead && head) ? before : 0,
      directoryMode: directoryBefore?.mode ?? 0,
      directoryRights: directoryBefore?.rights,
      parents: await this.targetDirs.parentsFor(path),
      ...fields,
    };
    const record = { ...header, labels: intent.labels ?? header.labels, changes: [change] };
    const packed = { record, generation: this.manifest.generation + 1 };
    await pack.addPath(path, [packed], [], async (_, __, which) => (which === "body" ? body : kept?.body) as AddedBody);
    this.drafts.note(change, { ...headAfter(this.manifest, entry, [packed]), ctimeNs });
    if (entry && entry.timeMs > this.newestMs && timeAfter(Date.now(), [entry.timeMs]) > entry.timeMs)
      this.newestMs = entry.timeMs;
  }
}
