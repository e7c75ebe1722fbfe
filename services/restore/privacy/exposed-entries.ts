import { batchesOf } from "../../model/async/each.js";
import { type Access, type Audience, audienceOf, EVERYBODY } from "../../model/attributes/audience.js";
import { accessOf, isNoWider } from "../../model/attributes/directory-access.js";
import { sameBytes } from "../../model/content.js";
import type { FileInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import { TICK_MS } from "../../past/directory-then.js";
import { MovedDirectories } from "../../past/moved-directories.js";
import type { PastPath } from "../../past/past-tree.js";
import { isLeftOut } from "../../read/query/listing.js";
import { hasNewUsers, narrowingOf } from "../../read/query/live-audiences.js";
import { isDenied } from "../../volume/denied.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { PastDirectories } from "./past-directories.js";
import type { SourceAudiences } from "./source-audiences.js";

const BATCH = 256;

/** Who can reach the entries of a directory: now, and once the job has opened a directory above them. */
export interface Reach {
  readonly before: Audience;
  readonly after: Audience;
}

/** An entry that would get new readers. Without `live`, the service cannot look at all that is in the directory. */
export interface Exposed {
  readonly path: FilePath;
  readonly live?: FileInfo;
  /** The mode with which it gets none. */
  readonly mode?: number;
}

/** What the job knows of the entries below the directory. */
export interface OpeningContext {
  readonly past: PastDirectories;
  /** Up to this time, the directory is known to have been open. An entry with an older ctime was in it then. */
  readonly openMs: number;
  /** The audiences of the source of an entry that the job has brought; undefined for any other entry. */
  brought(live: FileInfo): Promise<readonly Audience[] | undefined>;
  /** For a dry run: whether the entry will be gone or replaced, and which permissions a directory will have. */
  isReplaced(path: FilePath): Promise<boolean>;
  planned(directory: FilePath): Promise<Access | undefined>;
  /** Whether the job may change the mode of this entry. */
  mayNarrow(live: FileInfo): Promise<boolean>;
  readonly signal: AbortSignal;
}

/**
 * Finds the entries that opening a directory would show to new users. An entry that is as it was at the job's point may
 * get the readers that it had then, and one that the job has brought those of its source. Any other gets none. The walk
 * ends at directories that keep the new users out.
 */
export class ExposedEntries {
  private readonly moved: MovedDirectories;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly sources: SourceAudiences,
    private readonly context: OpeningContext,
  ) {
    this.moved = new MovedDirectories(dependencies.volume, context.openMs);
  }

  async *below(directory: FilePath, reach: Reach, owner: number): AsyncGenerator<Exposed> {
    if (!hasNewUsers(reach.after, [reach.before])) return;
    const { listing, files } = this.dependencies;
    try {
      for await (const batch of batchesOf(listing.entriesBelow(directory, false, new Uint8Array()), BATCH)) {
        this.context.signal.throwIfAborted();
        if (batch.some((each) => isLeftOut(each) && each.type !== "symlink" && each.type !== "other"))
          yield { path: directory };
        const paths = batch.flatMap((each) => (isLeftOut(each) ? [] : each.path));
        const lives = (await files.peekAll(paths)).filter((live) => live !== undefined).filter(isReadable);
        const thens = await this.context.past.tree.of(lives.map(({ path }) => path as FilePath));
        for (const [at, live] of lives.entries()) {
          if (await this.context.isReplaced(live.path as FilePath)) continue;
          if (live.type === "directory") yield* this.directory(live, thens[at]!, reach);
          else yield* await this.file(live, thens[at]!, reach);
        }
      }
    } catch (error) {
      if (!isDenied(error)) throw error;
      // What a user keeps even from the service is that user's own.
      if (hasNewUsers(reach.after, [reach.before], owner)) yield { path: directory };
    }
  }

  private async *directory(live: FileInfo, then: PastPath, reach: Reach): AsyncGenerator<Exposed> {
    const path = live.path as FilePath;
    const found = await this.sources.live.directory(path);
    if (!found) return;
    const access = (await this.context.planned(path)) ?? accessOf(found);
    const narrowing = narrowingOf(access, "directory", reach.after, [reach.before]);
    if (narrowing && (await this.isNewer(live, then))) {
      if (await this.context.mayNarrow(live)) return yield { path, live, mode: narrowing.mode };
      // The files of a directory that was moved here have old ctimes, so they would pass for old.
      if (await this.isMovedIn(path)) return yield { path };
    }
    const own = audienceOf(access);
    yield* this.below(path, { before: [...reach.before, ...own], after: [...reach.after, ...own] }, access.owner.uid);
  }

  /** Whether a directory came after the point. The service makes parents without a revision, so it may not know. */
  private async isNewer(live: FileInfo, { path, held, isCaptured }: PastPath): Promise<boolean> {
    if (held.is === "content" && held.source.type === "directory") return false;
    if ((await this.context.brought(live)) || this.isOld(await this.dependencies.volume.peek(path))) return false;
    return (held.is === "nothing" && isCaptured === true) || (await this.isMovedIn(path));
  }

  private async isMovedIn(directory: FilePath): Promise<boolean> {
    return (await this.moved.above(`${directory}/entry` as FilePath)) === directory;
  }

  private isOld(entry: { readonly ctimeNs?: bigint | undefined } | undefined): boolean {
    return entry?.ctimeNs !== undefined && Number(entry.ctimeNs / 1_000_000n) < this.context.openMs - TICK_MS;
  }

  private async file(live: FileInfo, then: PastPath, { before, after }: Reach): Promise<Exposed[]> {
    const path = live.path as FilePath;
    const known = [before, ...((await this.context.brought(live)) ?? (await this.audiencesThen(live, then)))];
    const access = hasNewUsers(after, known) && (await this.sources.live.file(path));
    const narrowing = access && narrowingOf(access, "file", after, known);
    return narrowing ? [{ path, live, mode: narrowing.mode }] : [];
  }

  /** Who could reach the file at the point; nobody if it differs from what its path held then. */
  private async audiencesThen(live: FileInfo, { path, held }: PastPath): Promise<readonly Audience[]> {
    const { past } = this.context;
    const source = held.is === "content" && held.source.type === "file" ? held.source : undefined;
    const hasBytes = source?.sha256 && live.sha256 && sameBytes(source.sha256, live.sha256);
    const isSource = hasBytes && isNoWider(live.mode & 0o044, source.mode);
    if (!isSource && !this.isOld(live.revision > 0 ? await this.dependencies.volume.peek(path) : live)) return [];
    return (await this.sources.at(isSource ? source : { path, revision: 0, timeMs: 0 }, past)) ?? [EVERYBODY];
  }
}

/** A link has no permissions of its own, and a special file no content. */
const isReadable = ({ type, mode }: FileInfo): boolean =>
  type === "directory" || (type === "file" && (mode & 0o044) !== 0);
