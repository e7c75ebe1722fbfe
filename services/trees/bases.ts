/**
 * Finds the base of each path in a large transaction: its state before the change. That state consists of the live
 * (user-visible) entry and the head, the newest revision in the history. A real transaction has first claimed its
 * trees, which keeps other writers out. A validate-only transaction has not.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { ChangedMeanwhileError } from "../errors/index.js";
import type { PackedBody } from "../history/packs/pack.js";
import { changesWithCopies, type PackedCopy } from "../history/store/packed-copies.js";
import type { BulkBackupCheck } from "../history/store/stored-heads.js";
import { allOf, eachOf } from "../model/async/each.js";
import { type Content, sameBytes } from "../model/content.js";
import type { TreeIntent } from "../model/large-change.js";
import { hasContent, typeOfContent } from "../model/link.js";
import type { FilePath } from "../model/paths/path.js";
import { probedAs } from "../read/query/touched-files.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { digestOf } from "../storage/objects/store.js";
import { type Head, ignoreDamage, outsideEtagOf } from "../storage/protocol/heads.js";
import { type LiveProbe, VolumeFiller } from "../volume/fill/filler.js";
import { readAnyway } from "../volume/scan/consistent-read.js";
import { isProven } from "../volume/unchanged.js";
import { type Direction, type DryRunCache, type RestoredEntry, type Stat, unless } from "../volume/volume.js";
import { isLinked, lacksHardLink } from "../write/pipeline/replaced-hard-link.js";
import type { TreeDependencies } from "./dependencies.js";

/** The largest content that is read in one piece and kept in memory until it is written to a pack (a history file). */
export const BUFFERED_BYTES_MAX = 64 * 1024;
const SETTLE_STEP_MS = 20;
/** Placeholder for `Content.body`. A pack records the location of the bytes itself. */
export const NO_BODY = { object: "" };

/** A path before the transaction. */
export interface TreeBase {
  readonly path: FilePath;
  /**
   * The path's row in the head tables, which index the packs. Undefined if the path has no history, or the transaction
   * is validate-only.
   */
  readonly entry: HeadEntry | undefined;
  /**
   * The record of the head. If the trees are claimed, it is loaded only for a file or link, and only if it is readable.
   */
  readonly head: (Head & { readonly body?: PackedBody; readonly copy?: PackedCopy | undefined }) | undefined;
  readonly stat: Stat | undefined;
  /** Whether the live entry still matches the newest revision (the head). */
  readonly isHead: boolean;
  /** The live file matches the head, except that the head lacks its hard link. */
  readonly lacksHardLink?: boolean;
}

/** A live file or link. `bytes` is set for a link, and for a small file that the history does not have yet. */
export interface CurrentFile {
  readonly content: Content;
  readonly bytes: Uint8Array | undefined;
}

/** Whether the history lacks the live state of the path, which must then be saved as a revision first (I4). */
export const isExternal = (base: TreeBase): boolean =>
  !base.isHead || base.head?.body === "lost" || base.lacksHardLink === true;

/** The live file or link, if the history has it. */
export function storedFileOf(base: TreeBase): CurrentFile | undefined {
  const content = isExternal(base) ? undefined : base.head?.change.content;
  return content && { content, bytes: content.link };
}

/** Whether `saved`, the live file, may well be the newest revision, which the history has lost or lacks a part of. */
export const isStoredAgain = (base: TreeBase, saved: Content): boolean => {
  const { entry, head } = base;
  if (base.isHead || head?.change.isLost) return isExternal(base);
  return !head && entry !== undefined && sameBytes(entry.sha256, saved.sha256);
};

/** Whether the newest revision of the base is `wanted`, and has the digest `sha256`. */
export const isHeadOf = (
  { path, head }: TreeBase,
  wanted: { readonly path: FilePath; readonly revision: number },
  { sha256 }: Pick<Content, "sha256">,
): boolean =>
  path === wanted.path &&
  head?.change.revision === wanted.revision &&
  head.change.content !== undefined &&
  sameBytes(head.change.content.sha256, sha256);

const NOTHING_THERE: LiveProbe = { stat: undefined, isChangeable: false, isNoDump: false, sha256: undefined };

/**
 * Whether a live file provably equals its head. If its ctime is unchanged, it is enough to compare inode and mtime.
 * Otherwise the digest `sha256` and the metadata must match.
 */
function equalsHead(entry: HeadEntry | undefined, { change: { content } }: Head, stat: Stat, sha256?: Uint8Array) {
  if (entry?.type !== "file" || stat.type !== "file" || stat.sizeBytes !== entry.sizeBytes) return false;
  if (entry.ctimeNs !== 0n && stat.ctimeNs === entry.ctimeNs) return isProven(entry, stat);
  return probedAs(content, stat, sha256);
}

/**
 * A path to prefetch. `direction` says whether an entry will be renamed into or out of the path, so that the permission
 * for that can be checked in advance.
 */
export interface PathToPrefetch {
  readonly path: FilePath;
  readonly direction?: Direction | undefined;
  readonly isMissing?: boolean | undefined;
}

type KnownHead = Pick<TreeBase, "entry" | "head">;

interface Ahead extends PathToPrefetch, KnownHead {
  probe?: LiveProbe | undefined;
}

/** Determines the state of paths before a transaction: the live entry, the newest revision, and whether they match. */
export class Bases {
  /** The results of the last `prefetch`. */
  private readonly ahead = new Map<FilePath, Ahead>();
  private readonly verdicts: DryRunCache = new Map();
  private readonly stored: BulkBackupCheck;

  constructor(
    private readonly dependencies: TreeDependencies,
    /**
     * Whether the transaction has claimed its trees. If not, paths may have newer changes than the head tables show.
     */
    private readonly isClaimed: boolean,
    private readonly signal: AbortSignal,
  ) {
    this.stored = dependencies.backups.begin(signal);
  }

  /**
   * Reads the heads of many paths, and probes their live entries in one batch where possible, for `of` and `dryRun`.
   */
  async prefetch(coming: readonly PathToPrefetch[], parallel: number): Promise<void> {
    const { ahead } = this;
    ahead.clear();
    this.verdicts.clear();
    const paths = coming.map(({ path }) => path);
    const heads = await this.headsOf(paths, parallel);
    const all = coming.map(({ path, direction, isMissing }, at): Ahead => {
      const { entry, head } = heads[at]!;
      return { path, direction, isMissing, entry, head, probe: undefined };
    });
    const present = all.filter(({ isMissing }) => !isMissing);
    const probes = await VolumeFiller.of(this.dependencies.volume)?.probe(
      present.map(({ path, direction, entry }) => {
        const isRead = entry?.type === "file" && entry.sizeBytes <= BUFFERED_BYTES_MAX;
        return [path, direction, isRead ? entry.sizeBytes : -1, entry?.ctimeNs ?? 0n];
      }),
    );
    for (const [at, each] of present.entries()) each.probe = probes?.[at];
    for (const each of all) ahead.set(each.path, each);
  }

  /** Checks that the service may change `path` (`Volume.dryRun`), unless `prefetch` has already shown that. */
  dryRun(path: FilePath, direction: Direction, restoredEntry?: RestoredEntry): Promise<void> | undefined {
    const ahead = this.ahead.get(path);
    if (ahead?.direction === direction && ahead.probe?.isChangeable) return undefined;
    return this.dependencies.volume.dryRun(path, direction, { verdicts: this.verdicts, restoredEntry });
  }

  /** Whether the live file has the flag "no dump". */
  async isNoDump(path: FilePath): Promise<boolean> {
    return this.ahead.get(path)?.probe?.isNoDump ?? (await this.dependencies.volume.isNoDump?.(path)) ?? false;
  }

  /**
   * Determines the base of `path`. `isMissing` says that the parent directory does not exist, which saves the stat.
   * Throws NotPlainError.
   *
   * A program can keep a file's inode, size and mtime, so those suffice only for a file that `isOnlyRead`.
   * `etag` is the client's precondition. A file that another program has modified gets a special etag
   * (`outsideEtagOf`). If the client has that etag, some replica has already seen a modification, so the file is
   * compared with its head more strictly.
   */
  async of(path: FilePath, isMissing = false, etag?: string, isOnlyRead = false): Promise<TreeBase> {
    const { volume, heads, limits } = this.dependencies;
    const ahead = this.ahead.get(path);
    const { entry, head } = ahead ?? (await this.headsOf([path], 1))[0]!;
    const hadContent = head ? head.change.content !== undefined : entry?.type === "file" || entry?.type === "link";
    const hadDirectory = head ? head.change.kind === "MAKE_DIRECTORY" : entry?.type === "directory";
    // Whether the path has not changed, given that it holds no file or link now and held none at its head. A directory
    // without a revision is no change, since parent directories are created without one. But if the head is a directory
    // and nothing is there, another program has removed it.
    const isStillEmpty = (stat: Stat | undefined) => !hadContent && !hasContent(stat?.type) && !(hadDirectory && !stat);
    const probe = isMissing ? NOTHING_THERE : ahead?.probe;
    if (probe && !(hadContent && probe.stat))
      return { path, entry, head, stat: probe.stat, isHead: isStillEmpty(probe.stat) };
    if (probe?.stat && head && equalsHead(entry, head, probe.stat, probe.sha256))
      return { path, entry, head, stat: probe.stat, isHead: true };
    const untilMs = performance.now() + limits.baseSettleMs;
    for (let attempts = 1; ; attempts++) {
      const found = await unless(["ENOENT"], volume.find(path));
      await using live = found?.live;
      const stat = found?.stat;
      if (stat && head && equalsHead(entry, head, stat)) return { path, entry, head, stat, isHead: true };
      const needsProof = !isOnlyRead || (stat && etag === outsideEtagOf(stat, head));
      const isHead = hadContent
        ? Boolean(live && head && (await heads.isLive(head, live, stat, needsProof)))
        : isStillEmpty(stat);
      // A network volume's cache may be stale. Unless the file matches the head, refresh the cache and check again.
      const isSure = volume.kind === "local" || (isHead && hadContent);
      const isOld = !isSure && !isHead && head && performance.now() < untilMs && (await heads.isFromBefore(head, stat));
      if (isSure || (attempts > 1 && !isOld)) return { path, entry, head, stat, isHead };
      if (attempts > 1) await sleep(SETTLE_STEP_MS);
      await volume.refresh(path);
    }
  }

  private async headsOf(paths: readonly FilePath[], parallel: number): Promise<KnownHead[]> {
    const { archive, revisions, journals } = this.dependencies;
    if (!this.isClaimed)
      return await allOf(paths.map(async (path) => ({ entry: undefined, head: await revisions.head(path) })));
    const entries = await archive.headsOf(paths);
    const withContent = entries.map((entry) => (entry?.type === "file" || entry?.type === "link" ? entry : undefined));
    const heads: KnownHead["head"][] = await changesWithCopies(archive.reader(), withContent);
    const missed = [...heads.keys()].filter((at) => withContent[at] && !heads[at]);
    await eachOf(missed, parallel, async (at) => {
      // If the head's record is damaged, the live file is saved as if another program had written it (I18).
      heads[at] = await archive.changeAt(withContent[at]!).catch((error: unknown) => {
        ignoreDamage(error);
        journals.onDamage(error);
        return undefined;
      });
    });
    return entries.map((entry, at) => ({ entry, head: heads[at] }));
  }

  /**
   * For a base whose live file is destroyed: marks its head as lost unless the stored copy reads back (I4), and notes a
   * hard link that the head lacks.
   */
  async checked(base: TreeBase, intent: TreeIntent): Promise<TreeBase> {
    const { head, stat } = base;
    if (!head || isExternal(base)) return base;
    if (!(await this.stored.isSound(head))) return { ...base, head: { ...head, body: "lost" } };
    const isLacking = stat && !intent.discards && (await lacksHardLink(this.dependencies.volume, intent, head, stat));
    return isLacking ? { ...base, lacksHardLink: true } : base;
  }

  /** The stored copies of those bases that `checked` would return as they are. It may leave any out. */
  soundAmong(all: readonly { readonly base: TreeBase; readonly intent: TreeIntent }[]): Promise<Set<PackedCopy>> {
    const copies: PackedCopy[] = [];
    for (const { base, intent } of all)
      if (base.head?.copy && base.stat && !isExternal(base) && !isLinked(intent, base.stat))
        copies.push(base.head.copy);
    return this.stored.soundAmong(copies);
  }

  /** The content of a base that is a file or link. Reads the live entry if the history lacks it. */
  async holding(base: TreeBase): Promise<CurrentFile> {
    const { volume } = this.dependencies;
    const { path } = base;
    const stored = storedFileOf(base);
    if (stored) return stored;
    const read = async () => {
      await using live = await volume.locate(path);
      // A large file is only hashed here. Packing reads it again, and verifies the bytes against this digest.
      const large = async () => {
        await using handle = await volume.openRead(live);
        const { sizeBytes } = await handle.stat();
        return { sha256: await digestOf(handle, sizeBytes, this.signal), sizeBytes, body: NO_BODY };
      };
      return await readAnyway(volume, live, base.stat, { inlineBytesMax: BUFFERED_BYTES_MAX, large });
    };
    const content = (await unless(["ENOENT"], read()))?.content;
    if (!content || typeOfContent(content) !== base.stat?.type) throw new ChangedMeanwhileError({ path });
    return {
      content: content.link ? content : { ...content, body: NO_BODY },
      bytes: "inline" in content.body ? content.body.inline : undefined,
    };
  }
}
