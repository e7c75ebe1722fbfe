import { setTimeout as sleep } from "node:timers/promises";
import { ChangedMeanwhileError } from "../errors/index.js";
import type { PackedBody } from "../history/packs/pack.js";
import { type Content, sameBytes } from "../model/content.js";
import { eachOf } from "../model/each.js";
import { metadataOf, NO_ATTRIBUTES, sameMetadata } from "../model/file-metadata.js";
import { hasContent, typeOfContent } from "../model/link.js";
import type { FilePath } from "../model/path.js";
import type { HeadEntry } from "../storage/journal/packed.js";
import { digestOf } from "../storage/objects/store.js";
import { type Head, ignoreDamage, outsideEtagOf } from "../storage/protocol/heads.js";
import { type LiveProbe, VolumeFiller } from "../volume/fill/filler.js";
import { readAnyway } from "../volume/scan/consistent-read.js";
import { type Direction, type DryRunCache, type RestoredEntry, type Stat, unless } from "../volume/volume.js";
import type { TreeDependencies } from "./dependencies.js";

/** Up to this size a content is read at once, and stays in memory until it is packed. */
export const BUFFERED_BYTES_MAX = 64 * 1024;
const SETTLE_STEP_MS = 20;
/** A pack stores contents without their bodies. */
export const NO_BODY = { object: "" };

/** A path before the transaction. */
export interface TreeBase {
  readonly path: FilePath;
  /** Undefined for a path without a history. */
  readonly entry: HeadEntry | undefined;
  /** Only for a head with a content, and only if its record reads. */
  readonly head: (Head & { readonly body?: PackedBody }) | undefined;
  readonly stat: Stat | undefined;
  /** Whether the path holds what its head left. */
  readonly isHead: boolean;
}

/** A file or link as it is, with its bytes if it is small and no revision. */
export interface CurrentFile {
  readonly content: Content;
  readonly bytes: Uint8Array | undefined;
}

/** Whether the store lacks what the path holds, so that this becomes a revision of its own (I4). */
export const isExternal = ({ isHead, head }: TreeBase): boolean => !isHead || head?.body === "lost";

/** Whether the newest revision of `base` is that one, with those bytes. */
export const isHeadOf = (
  { path, head }: TreeBase,
  wanted: { readonly path: FilePath; readonly revision: number },
  { sha256 }: Pick<Content, "sha256">,
): boolean =>
  path === wanted.path &&
  head?.change.revision === wanted.revision &&
  head.change.content !== undefined &&
  sameBytes(head.change.content.sha256, sha256);

const NOTHING_THERE: LiveProbe = { stat: undefined, isChangeable: false, sha256: undefined };

/** Whether a file is its head: by its change time, or else by `sha256`, which only a file without attributes and ACL has. */
function isProven(entry: HeadEntry | undefined, { change: { content } }: Head, stat: Stat, sha256?: Uint8Array) {
  if (entry?.type !== "file" || stat.type !== "file" || stat.sizeBytes !== entry.sizeBytes) return false;
  if (entry.ctimeNs !== 0n && stat.ctimeNs === entry.ctimeNs)
    return stat.inode === entry.inode && stat.mtimeNs === entry.mtimeNs;
  if (!sha256 || !content || !sameBytes(sha256, content.sha256)) return false;
  return sameMetadata(content, metadataOf(stat, NO_ATTRIBUTES));
}

/** A path that a transaction is about to ask for. `direction` is that of its `dryRun`. */
export interface Coming {
  readonly path: FilePath;
  readonly direction?: Direction;
  readonly isMissing?: boolean;
}

interface Ahead extends Coming, Pick<TreeBase, "entry" | "head"> {
  probe?: LiveProbe | undefined;
}

/** Finds what paths hold, and which revisions that is. */
export class Bases {
  /** Of the paths that `prefetch` got last. */
  private readonly ahead = new Map<FilePath, Ahead>();
  private readonly verdicts: DryRunCache = new Map();

  constructor(
    private readonly dependencies: TreeDependencies,
    /** Without a claim paths may be hot, so the head tables do not have their heads. */
    private readonly isClaimed: boolean,
    private readonly signal: AbortSignal,
  ) {}

  /** Reads the heads of many paths, and looks at the paths in one trip where the volume can. `of` and `dryRun` use that. */
  async prefetch(coming: readonly Coming[], parallel: number): Promise<void> {
    const { ahead } = this;
    ahead.clear();
    this.verdicts.clear();
    const all: Ahead[] = [];
    await eachOf(coming, parallel, async (each, at) => {
      all[at] = { ...each, ...(await this.headOf(each.path)) };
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

  /** As `Volume.dryRun`. */
  dryRun(path: FilePath, direction: Direction, restoredEntry?: RestoredEntry): Promise<void> | undefined {
    const ahead = this.ahead.get(path);
    if (ahead?.direction === direction && ahead.probe?.isChangeable) return undefined;
    return this.dependencies.volume.dryRun(path, direction, { verdicts: this.verdicts, restoredEntry });
  }

  /**
   * `isMissing` spares the look at a path whose directory is not there. `etag` is the one that the caller expects: it may
   * have learned from another replica that the file is no revision. Throws NotPlainError.
   */
  async of(path: FilePath, isMissing = false, etag?: string): Promise<TreeBase> {
    const { volume, heads, limits } = this.dependencies;
    const ahead = this.ahead.get(path);
    const { entry, head } = ahead ?? (await this.headOf(path));
    const hadContent = head ? head.change.content !== undefined : entry?.type === "file" || entry?.type === "link";
    const hadDirectory = head ? head.change.kind === "MAKE_DIRECTORY" : entry?.type === "directory";
    // Parents come and go without revisions. A directory that has one and is gone was removed from outside.
    const isStillEmpty = (stat: Stat | undefined) => !hadContent && !hasContent(stat?.type) && !(hadDirectory && !stat);
    const probe = isMissing ? NOTHING_THERE : ahead?.probe;
    if (probe && !(hadContent && probe.stat))
      return { path, entry, head, stat: probe.stat, isHead: isStillEmpty(probe.stat) };
    if (probe?.stat && head && isProven(entry, head, probe.stat, probe.sha256))
      return { path, entry, head, stat: probe.stat, isHead: true };
    const untilMs = performance.now() + limits.baseSettleMs;
    for (let attempts = 1; ; attempts++) {
      const found = await unless(["ENOENT"], volume.find(path));
      await using live = found?.live;
      const stat = found?.stat;
      if (stat && head && isProven(entry, head, stat)) return { path, entry, head, stat, isHead: true };
      const isHead = hadContent
        ? Boolean(live && head && (await heads.isLive(head, live, stat, stat && etag === outsideEtagOf(stat))))
        : isStillEmpty(stat);
      // The cache of a network volume may show what was there before.
      const isSure = volume.kind === "local" || (isHead && hadContent);
      const isOld = !isSure && !isHead && head && performance.now() < untilMs && (await heads.isFromBefore(head, stat));
      if (isSure || (attempts > 1 && !isOld)) return { path, entry, head, stat, isHead };
      if (attempts > 1) await sleep(SETTLE_STEP_MS);
      await volume.refresh(path);
    }
  }

  private async headOf(path: FilePath): Promise<Pick<TreeBase, "entry" | "head">> {
    const { archive, revisions, journals } = this.dependencies;
    if (!this.isClaimed) return { entry: undefined, head: await revisions.head(path) };
    const entry = await archive.headOf(path);
    if (entry?.type !== "file" && entry?.type !== "link") return { entry, head: undefined };
    // A file whose record is lost is kept like one from outside (I18).
    const head = await archive.changeAt(entry).catch((error: unknown) => {
      ignoreDamage(error);
      journals.onDamage(error);
      return undefined;
    });
    return { entry, head };
  }

  /** The content of a base that is a file or link. One that the store lacks is read. */
  async holding(base: TreeBase): Promise<CurrentFile> {
    const { volume } = this.dependencies;
    const { path, head } = base;
    if (!isExternal(base) && head?.change.content)
      return { content: head.change.content, bytes: head.change.content.link };
    const read = async () => {
      await using live = await volume.locate(path);
      // Its bytes are read once more for the pack, which compares them with this digest.
      const large = async () => {
        await using handle = await volume.openRead(live);
        const { sizeBytes } = await handle.stat();
        return { sha256: await digestOf(handle, sizeBytes, this.signal), sizeBytes, body: NO_BODY };
      };
      const isExact = this.dependencies.archive.allows("exactTrees");
      return await readAnyway(volume, live, base.stat, { inlineBytesMax: BUFFERED_BYTES_MAX, isExact, large });
    };
    const content = (await unless(["ENOENT"], read()))?.content;
    if (!content || typeOfContent(content) !== base.stat?.type) throw new ChangedMeanwhileError({ path });
    return {
      content: content.link ? content : { ...content, body: NO_BODY },
      bytes: "inline" in content.body ? content.body.inline : undefined,
    };
  }
}
