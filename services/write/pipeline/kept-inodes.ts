import assert from "node:assert/strict";
import type { Content } from "../../model/content.js";
import type { Source } from "../../model/operation-request.js";
import { ContentCorruptError, type Store } from "../../storage/objects/store.js";
import { type Identified, linkMoved } from "../../storage/protocol/moved-files.js";
import { attributesLeaf, datedLeaf, linkLeaf, writeLeaf } from "../../storage/protocol/names.js";
import { codeOf, type Handle, type Volume } from "../../volume/volume.js";
import { type BackupLimits, inlineBytesOf } from "./backup.js";
import type { PathBase } from "./base.js";
import { type DeltaPlanner, replacedBy } from "./delta-planner.js";
import { needsTrial, obstacleOf, REFUSES_LINK, tryOut, withAttributes } from "./in-place/attributes.js";
import type { LockedOperation } from "./locked-operation.js";
import { OwnCtimes } from "./own-ctimes.js";
import type { StagedFile } from "./staged.js";
import { assertClosed } from "./writers.js";

/**
 * Stages the changes that need no new file: a move (storage/protocol/moved-files.ts), and a change of attributes
 * (storage/protocol/attribute-change.ts). Where possible they stage a hard link, so that the file keeps its inode.
 */
export class KeptInodes {
  constructor(
    private readonly volume: Volume,
    private readonly store: Store,
    private readonly deltaPlanner: DeltaPlanner,
    private readonly limits: Pick<BackupLimits, "inlineBytesMax" | "recordBytesMax">,
  ) {}

  /**
   * Stages the move's target, which is `bases[part]`. `copy` is the fallback: it writes the source's content into the
   * staged file, and stores a full copy in the history.
   */
  async stageMove(
    locked: LockedOperation,
    bases: readonly PathBase[],
    part: number,
    source: Source,
    copy: () => Promise<StagedFile>,
  ): Promise<StagedFile> {
    const base = bases[part] as PathBase;
    const { intent, content, stat, inode, mtimeNs } = replacedBy(source, base, bases) as PathBase;
    // A symlink is always recreated. A file is copied on volumes with `keepsOldNames`, where other hosts' caches would
    // still find a moved inode at its old path.
    if (!content || content.link || this.volume.keepsOldNames) return await copy();
    const body = await this.bodyOf(locked, source, base, bases, content);
    const copied = body ? undefined : await copy();
    const file = { base, live: undefined, inode, mtimeNs, isUnowned: false };
    const stored = { ...content, body: body ?? (copied as StagedFile).content.body };
    // With further paths, the publication would leave other programs too much time.
    const ctimes = bases.length === 2 ? OwnCtimes.of(this.volume, intent.path, stat) : undefined;
    if (await this.link(locked, part, { path: intent.path, inode }, ctimes)) {
      const readable = copied ? stored : content;
      return {
        ...file,
        content: stored,
        handle: undefined,
        inspected: copied?.inspected,
        crc32c: copied?.crc32c,
        readable,
        ctimes,
      };
    }
    const { handle, inspected, crc32c, inode: copyInode, content: made } = copied ?? (await copy());
    return { ...file, content: { ...content, body: made.body }, handle, inspected, crc32c, copyInode };
  }

  /** As `stageMove`, for a change of attributes. `trial` is its empty staged file. */
  async stageAttributes(
    locked: LockedOperation,
    bases: readonly PathBase[],
    part: number,
    trial: Handle,
    copy: () => Promise<StagedFile>,
  ): Promise<StagedFile> {
    const { volume } = this;
    const base = bases[part] as PathBase;
    const { intent, content: before, stat, inode } = base;
    const { path, source, mtimeNs: asked } = intent;
    assert(before && stat && source, "a change of attributes has no file");
    const obstacle = await obstacleOf(volume, path, stat, before);
    if (obstacle) return await assertClosed(volume, path, obstacle).then(copy);
    const wanted = withAttributes(before, intent);
    const body = await this.bodyOf(locked, source, base, bases, before);
    const copied = body ? undefined : await copy();
    const isDated = typeof asked === "bigint";
    const tried = copied ? copied.mtimeNs : needsTrial(intent) && (await tryOut(trial, wanted, isDated ? asked : 0n));
    const leaf = (isDated ? datedLeaf : attributesLeaf)(part);
    // After a new time, the stat does not show whether another program has written the file meanwhile.
    const ctimes = bases.length === 1 && !isDated ? OwnCtimes.of(volume, path, stat) : undefined;
    if (!(await this.link(locked, part, { path, inode }, ctimes, leaf))) {
      await assertClosed(volume, path, REFUSES_LINK);
      return copied ?? (await copy());
    }
    const content = { ...wanted, body: body ?? (copied as StagedFile).content.body };
    const mtimeNs = isDated ? (tried as bigint) : base.mtimeNs;
    const file = { base, live: undefined, handle: undefined, inspected: undefined, isUnowned: false };
    return { ...file, content, readable: copied ? content : before, inode, mtimeNs, ctimes };
  }

  /** Replaces a part's staged file with a hard link to `file`, named `leaf`. False if the kernel refuses the link. */
  private async link(
    { attempt }: LockedOperation,
    part: number,
    file: Identified,
    ctimes: OwnCtimes | undefined,
    leaf = writeLeaf(part),
  ): Promise<boolean> {
    const { volume } = this;
    await ctimes?.before();
    const trial = volume.control(`${attempt.stagedAt}/${linkLeaf(part)}`);
    // The link also fails once another replica has taken the staged directory away. That is no outside change.
    const isLinked = await linkMoved(volume, file, trial).catch(async (error: unknown) => {
      throw (await attempt.stillStaged()) ? error : attempt.fencedError();
    });
    if (!isLinked) return false;
    assert(await attempt.vacate(part), "a hard link has no staged directory");
    const name = volume.control(`${attempt.stagedAt}/${leaf}`);
    await volume.rename(trial, name).catch(async (error: unknown) => {
      // A retransmitted rename on a network volume reports ENOENT although it has succeeded.
      if (codeOf(error) !== "ENOENT" || !(await volume.isThere(name))) throw error;
    });
    await ctimes?.after();
    // Fsync the directory, so that the new link survives a power cut (I1). A local volume does not need this, because
    // crash recovery there recreates the entry from the journal.
    if (volume.kind === "network") await volume.syncDirectory(volume.control(attempt.stagedAt));
    return true;
  }

  /**
   * Tries to represent the unchanged content within the journal record: as inline bytes, or as a delta against the source's
   * revision. Undefined if the history needs a full copy instead.
   */
  private async bodyOf(
    { plan: { operation } }: LockedOperation,
    source: Source,
    base: PathBase,
    bases: readonly PathBase[],
    content: Content,
  ): Promise<Content["body"] | undefined> {
    const isSmall = content.sizeBytes <= inlineBytesOf(this.limits, bases.length, base.intent.path);
    if (!isSmall && content.sizeBytes <= this.limits.inlineBytesMax) return undefined;
    const chunks: Uint8Array[] = [];
    try {
      // A large content is not read. The stage `backup` has found that the store holds it, and that the live file is
      // unchanged. That file stays, so a verification can still repair a damaged base from it.
      if (isSmall) for await (const chunk of this.store.read(content)) chunks.push(chunk);
    } catch (error) {
      if (error instanceof ContentCorruptError) return undefined;
      throw error;
    }
    if (isSmall) return { inline: Buffer.concat(chunks) };
    const { own, delta } = (await this.deltaPlanner.of(operation.id, source, base, bases, undefined)) ?? {};
    const of = { operation: operation.id, path: base.intent.path, revision: base.revision + 1 };
    return own && delta && { own, delta, of };
  }
}
