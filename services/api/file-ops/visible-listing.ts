import { PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { batchesOf } from "../../model/async/each.js";
import type { FileInfo } from "../../model/file-info.js";
import { type FilePath, problemOfPath } from "../../model/paths/path.js";
import type { Files } from "../../read/query/files.js";
import {
  bytesOfPath,
  type LeftOut,
  type ListedPath,
  type Listing,
  type ListingPage,
  unreadableAfter,
} from "../../read/query/listing.js";
import { isDenied } from "../../volume/denied.js";
import type { Rights } from "../grpc/rights.js";

/** How many entries are stat'ed in one batch. */
const STATS_PARALLEL = 32;
const SLASH = "/".charCodeAt(0);
const NOTHING = new Uint8Array();

type Shown = FileInfo | LeftOut;
/**
 * What an entry contributes to the listing. `shown` is set if it is listed, and `enter` if it is a directory to descend
 * into.
 */
interface Visibility {
  readonly shown?: Shown;
  readonly enter?: FilePath;
}

/**
 * Lists a directory for a caller that may not read everything. Unreadable entries are not listed, and do not count
 * toward the page size, so the length of a page does not reveal them. Directories in which the caller can read nothing
 * are not even opened.
 */
export class VisibleListing {
  constructor(
    private readonly listing: Listing,
    private readonly files: Pick<Files, "peekAll">,
    private readonly rights: Rights,
    private readonly isRecursive: boolean,
    /** The id that all pages of one listing share. `Listing` uses it to reuse a sorted directory between pages. */
    private readonly id?: string,
  ) {}

  /**
   * Up to `count` entries after `after`. The cursor `next` is the last visible entry, so that it leaks no hidden name.
   */
  async page(directory: FilePath | "", { after, count }: { after: Uint8Array; count: number }): Promise<ListingPage> {
    const found: Shown[] = [];
    for await (const each of this.below(directory, after)) {
      found.push(each);
      if (found.length > count) break;
    }
    const page = found.slice(0, count);
    const last = found.length > count ? page.at(-1) : undefined;
    return {
      files: page.flatMap((each) => (isLeftOut(each) ? [] : [each])),
      leftOut: page.filter(isLeftOut),
      next: last && bytesOfPath(last),
    };
  }

  /** All that is shown below `directory` after the path `after`, in the order of a listing. */
  private async *below(directory: FilePath | "", after: Uint8Array): AsyncGenerator<Shown> {
    const rest = directory === "" ? after : after.subarray(Buffer.byteLength(directory) + 1);
    const end = rest.indexOf(SLASH);
    const first = end < 0 ? rest : rest.subarray(0, end);
    // The previous page ended at or below the entry `first`. Finish that entry's subtree before its siblings.
    if (first.length > 0) yield* this.inside(within(directory, first).toString(), end < 0 ? NOTHING : after);
    const entries = this.listing.entriesBelow(
      directory,
      false,
      first.length > 0 ? within(directory, first) : NOTHING,
      this.id,
    );
    for await (const some of batchesOf(entries, STATS_PARALLEL))
      for (const { shown, enter } of await this.probeAll(some)) {
        if (shown) yield shown;
        if (enter !== undefined) yield* this.inside(enter, NOTHING);
      }
  }

  private async *inside(path: string, after: Uint8Array): AsyncGenerator<Shown> {
    if (!this.isRecursive || problemOfPath(path) || !this.rights.mayReadIn(path)) return;
    try {
      yield* this.below(path as FilePath, after);
    } catch (error) {
      if (isDenied(error)) {
        if (this.rights.mayRead(path))
          yield* unreadableAfter(path as FilePath, after.subarray(Buffer.byteLength(path) + 1));
        return;
      }
      // Ignore a path that is not a directory, or was removed meanwhile.
      if (!(error instanceof PathNotFoundError || error instanceof PathNotPlainError)) throw error;
    }
  }

  private async probeAll(some: readonly ListedPath[]): Promise<Visibility[]> {
    const paths = some
      .flatMap((each) => (isLeftOut(each) ? [] : [each.path]))
      .filter((path) => this.rights.mayRead(path) || (this.isRecursive && this.rights.mayReadIn(path)));
    const infos = new Map((await this.files.peekAll(paths)).map((info) => [info?.path, info]));
    return some.map((each) => this.probe(each, isLeftOut(each) ? undefined : infos.get(each.path)));
  }

  private probe(found: ListedPath, info: FileInfo | undefined): Visibility {
    if (isLeftOut(found)) return this.rights.mayReadUnnamed(found.directory) ? { shown: found } : {};
    const { path } = found;
    if (!info) return {};
    const isShown = this.rights.mayRead(path);
    return { ...(isShown && { shown: info }), ...(info.type === "directory" && { enter: path }) };
  }
}

const isLeftOut = <T extends object>(found: T | LeftOut): found is LeftOut => "problem" in found;

const within = (directory: string, name: Uint8Array): Buffer =>
  directory === "" ? Buffer.from(name) : Buffer.concat([Buffer.from(`${directory}/`), name]);
