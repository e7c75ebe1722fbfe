import { hash } from "node:crypto";
import { metadataOf, sameDirectoryRights, sameMetadata, sameStatFields } from "../../model/attributes/file-metadata.js";
import { type Content, sameBytes } from "../../model/content.js";
import { hasContent, sameLinkMetadata, sameTarget } from "../../model/link.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import { type Left, leavesNothing } from "../../model/record.js";
import {
  codeOf,
  ignoreNotPlain,
  type Name,
  NotPlainError,
  type Stat,
  succeeded,
  unless,
  type Volume,
} from "../../volume/volume.js";
import { digestOf } from "../objects/store.js";
import { type Heads, ignoreDamage } from "../protocol/heads.js";
import { type Replacement, reportKept } from "../protocol/replacement.js";
import type { PathHistory } from "./history.js";

/**
 * How many revisions from before the last journal checkpoint `isRevision` compares a file with. It also compares all
 * revisions since the checkpoint.
 */
const OLDER_MAX = 16;

/** Whether a file with this digest has the size of `content`, and only zeros. Only an inline content is not flushed. */
const isUnwritten = ({ body, sizeBytes }: Content, sha256: Uint8Array): boolean =>
  "inline" in body && sameBytes(sha256, hash("sha256", Buffer.alloc(sizeBytes), "buffer"));

/**
 * Inspects live files after a power cut: whether each matches its head (newest committed revision), and whether it
 * holds unknown data that must be saved in `found/`.
 */
export class Live {
  constructor(
    private readonly volume: Volume,
    private readonly heads: Heads,
  ) {}

  /**
   * Moves the directory `gone` into `found/`. Recovery was about to delete it, but another program has added entries.
   */
  async keepFound(operation: OperationId, gone: Name): Promise<void> {
    await succeeded(this.volume.makeDirectory(this.volume.control("found")), ["EEXIST"]);
    await succeeded(this.volume.rename(gone, this.volume.control(`found/${operation}`)), ["ENOENT"]);
  }

  /**
   * Before recovery replaces the live file, hard-links it into `found/` unless it matches a known revision. Another
   * program may have written it.
   */
  async keepUnknown(replacement: Replacement, known: PathHistory, live: Name, stats: Stat | undefined): Promise<void> {
    const { path } = replacement;
    if (!stats || !hasContent(stats.type) || stats.sizeBytes === 0) return;
    const link = stats.type === "symlink" ? await this.volume.readLink(live) : undefined;
    const sha256 = link ? undefined : await this.digestAt(live, stats.sizeBytes);
    if ((link || sha256) && (await this.isRevision(path, known, { link, sha256 }, stats.inode))) return;
    await succeeded(this.volume.makeDirectory(this.volume.control("found")), ["EEXIST"]);
    const name = `found/${pathHash(path)}.${stats.inode}.${stats.mtimeNs}`;
    const kept = this.volume.control(name);
    // A symlink is recreated, because the kernel refuses a hard link to another user's symlink.
    const keeping = link ? this.volume.makeLink(kept, link, stats) : this.volume.link(live, kept);
    if (await succeeded(keeping, ["EEXIST", "ENOENT"])) reportKept(replacement, name);
  }

  /**
   * Whether the digest or link target equals that of a recent revision, to which the power cut may have reverted the
   * file. The file of a revision also counts if the power cut has left only zeros of it.
   */
  private async isRevision(
    path: FilePath,
    { chain, head: newest }: PathHistory,
    { link, sha256 }: Partial<Content>,
    inode: bigint,
  ): Promise<boolean> {
    const stepsMax = chain.length + OLDER_MAX;
    let operation = newest;
    for (let step = 0; step < stepsMax && operation !== NO_OPERATION; step++) {
      // A damaged record ends the search. The file then counts as unknown data, and is saved.
      const head = await this.heads.headAt(path, operation).catch(ignoreDamage);
      const { content, external } = head?.change ?? {};
      if (sha256 && content && !content.link && sameBytes(sha256, content.sha256)) return true;
      if (sha256 && content && head?.change.inode === inode && isUnwritten(content, sha256)) return true;
      const found = external?.deleted === false ? external.content : undefined;
      if (link && (sameTarget(link, content?.link) || sameTarget(link, found?.link))) return true;
      operation = head?.change.baseOperation ?? NO_OPERATION;
    }
    return false;
  }

  /**
   * Whether the path needs no recovery. That is so if the live entry matches `left`, the state that the head left. It
   * is also so if another program has put a directory or special file there, which is left alone. Files are compared by
   * digest, because size and times prove nothing after a power cut.
   */
  async holds(path: FilePath, left: Left): Promise<boolean> {
    const { content } = left;
    const examined = this.volume.examine(path, content?.sizeBytes ?? 0);
    const live = await unless(["ENOENT"], examined).catch((error: unknown) => {
      if (error instanceof NotPlainError) return "outside" as const;
      if (codeOf(error) === "EACCES") return "unreadable" as const;
      throw error;
    });
    if (live === "outside") return true;
    // An unreadable file cannot be compared, so recovery rewrites it. If the directory is what denies access, the
    // rewrite fails as well.
    if (live === "unreadable") return false;
    if (!live) return leavesNothing(left);
    const { stat, extended, sha256 } = live;
    if (stat.type === "directory" && left.directoryBefore) return await this.hasRights(path, left, stat);
    if (stat.type === "directory") return left.kind === "MAKE_DIRECTORY" || !(await this.cameBack(path, left));
    if (stat.type === "symlink") return await this.isLink(path, left, stat);
    if (stat.type !== "file") return true;
    if (!content || content.link || !sameMetadata(content, metadataOf(stat, extended))) return false;
    return sha256 !== undefined && sameBytes(sha256, content.sha256);
  }

  /**
   * Whether the head is a move, an append or a change of attributes, and another program has only appended to the file
   * since, as a daemon does to its log. Recovery keeps such a file, because rewriting it would drop the appended data.
   */
  async hasGrown(path: FilePath, known: PathHistory, { kind, content }: Left): Promise<boolean> {
    if (!["MOVE", "APPEND", "ATTRIBUTES"].includes(kind) || !content || content.link) return false;
    const found = await unless(["ENOENT", "EACCES"], this.volume.find(path)).catch(ignoreNotPlain);
    await using live = found?.live;
    const stat = found?.stat;
    if (!live || stat?.type !== "file" || stat.sizeBytes <= content.sizeBytes) return false;
    if (kind === "ATTRIBUTES" && !sameStatFields(content, stat)) return false;
    const moved = (await this.heads.headAt(path, known.head).catch(ignoreDamage))?.change;
    if (stat.inode !== moved?.inode || stat.mtimeNs < moved.mtimeNs) return false;
    const start = await this.digestAt(live, content.sizeBytes);
    if (!start || !sameBytes(start, content.sha256)) return false;
    // Rule out an earlier, longer revision with the same inode number, which the power cut may have brought back.
    const sha256 = await this.digestAt(live, stat.sizeBytes);
    return sha256 !== undefined && !(await this.isRevision(path, known, { sha256 }, stat.inode));
  }

  private async hasRights(path: FilePath, { directoryMode, directoryRights }: Left, stat: Stat): Promise<boolean> {
    const rights = await this.volume.rights(path);
    return stat.mode === directoryMode && (!rights || !directoryRights || sameDirectoryRights(rights, directoryRights));
  }

  private async isLink(path: FilePath, { content }: Left, stat: Stat): Promise<boolean> {
    if (!content?.link) return false;
    await using live = await this.volume.locate(path);
    if (!sameLinkMetadata(content, stat.owner, await this.volume.extended(live))) return false;
    return sameTarget(await this.volume.readLink(live), content.link);
  }

  /** Whether the directory at `path` may be one whose removal the power cut has undone. Such a directory is empty. */
  private async cameBack(path: FilePath, { kind, content }: Left): Promise<boolean> {
    if (kind !== "REMOVE_DIRECTORY" && !content) return false;
    return (await this.volume.listLive(path)).length === 0;
  }

  private async digestAt(live: Name, sizeBytes: number): Promise<Buffer | undefined> {
    const handle = await unless(["ENOENT", "EACCES"], this.volume.openRead(live)).catch(ignoreNotPlain);
    if (!handle) return undefined;
    await using open = handle;
    return await digestOf(open, sizeBytes);
  }
}
