import { headKeyOf } from "../../history/heads/entry.js";
import { baseNameOf, type FilePath, isReserved, problemOfPath } from "../../model/paths/path.js";
import type { TreeGlobs } from "../../read/query/tree-globs.js";
import {
  type ListedDirectory,
  nameBatchesOf,
  type Scanner,
  type ScanObstacle,
  textOfSpelling,
} from "../../volume/scan/scanner.js";
import type { Stat } from "../../volume/volume.js";
import type { LeftOutEntry } from "./difference.js";
import { leftOutBy } from "./difference.js";

/** How many directory listings are prefetched, so that the walk seldom waits for the scanner. */
const AHEAD_MAX = 8;
/**
 * The walk yields entries in arrays of about this length, because one async `yield` costs more than processing an
 * entry.
 */
const RUN_ENTRIES = 256;

/** An entry of a directory listing. `key` is its sort key: a string with one character for each byte of the path. */
export interface Walked {
  readonly key: string;
  readonly path: FilePath;
  /** Undefined for a mount point, and if `stat` has failed. */
  readonly stat: Stat | undefined;
  readonly parent: Walked | undefined;
  /**
   * Whether the history already has this directory, with the same inode, at this path. If not, the directory may have
   * been renamed here. Set in pairing.ts, after the walk has yielded the entry.
   */
  isKnown?: boolean;
}

/** An entry that the walk skips. A key that ends with a slash stands for all paths below an unlistable directory. */
export interface SkippedEntry {
  readonly key: string;
  readonly leftOut: LeftOutEntry | undefined;
}

type Listing = ReturnType<Scanner["list"]>;

/** A directory whose descent is deferred, because siblings may sort in between: `a`, `a.txt`, `a/b`. */
interface Pending {
  readonly key: string;
  readonly entry: Walked;
  listing?: Listing;
}

/** Walks a live tree in the byte order of its paths. It holds the names of one directory for each level. */
export class Walk {
  private run: (Walked | SkippedEntry)[] = [];

  constructor(
    private readonly scanner: Pick<Scanner, "list" | "stats">,
    private readonly globs: Pick<TreeGlobs, "selects" | "excludesAllBelow">,
    private readonly afterKey: string,
  ) {}

  /** Yields `tree` and all entries below it. `stat` has the attributes of `tree`, if they are known. */
  async *of(tree: FilePath | "", stat: Stat | undefined): AsyncGenerator<(Walked | SkippedEntry)[]> {
    const entry = { key: headKeyOf(tree), path: tree as FilePath, stat, parent: undefined };
    if (entry.key > this.afterKey) this.run.push(entry);
    if (!stat || stat.type === "directory") yield* this.below({ key: tree && `${entry.key}/`, entry });
    yield this.run;
  }

  private async *below(directory: Pending): AsyncGenerator<(Walked | SkippedEntry)[]> {
    const listed = await (directory.listing ?? this.scanner.list(directory.entry.path));
    // The directory has vanished, so yield nothing. The caller detects deletions itself, by checking each path that has
    // a history but was not yielded.
    if (listed.is === "missing") return;
    if (listed.is !== "directory") return void this.run.push(this.blocked(directory, listed));
    const pending: Pending[] = [];
    for await (const entries of this.entriesOf(directory, listed)) {
      const coming = new Map<Walked, Pending>();
      for (const each of entries)
        if ("path" in each && this.mayEnter(each) && !(await this.globs.excludesAllBelow(each.path)))
          coming.set(each, pendingOf(each));
      const ahead = coming.values();
      const listNext = (): void => {
        const next = ahead.next().value;
        if (!next) return;
        next.listing = this.scanner.list(next.entry.path);
        // Avoid an unhandled rejection. The error is still thrown when the walk enters this directory.
        next.listing.catch(() => undefined);
      };
      for (let count = 0; count < AHEAD_MAX; count++) listNext();
      for (const each of entries) {
        while (pending.length > 0 && pending.at(-1)!.key < each.key) yield* this.below(pending.pop()!);
        if (each.key > this.afterKey) this.run.push(each);
        const entered = coming.get(each as Walked);
        if (!entered) continue;
        pending.push(entered);
        // Drop the reference, or `coming` would keep the listings of all finished subdirectories in memory.
        coming.delete(entered.entry);
        listNext();
      }
      if (this.run.length >= RUN_ENTRIES) yield this.run.splice(0);
    }
    while (pending.length > 0) yield* this.below(pending.pop()!);
  }

  private mayEnter({ key, stat }: Walked): boolean {
    return (!stat || stat.type === "directory") && `${key}0` > this.afterKey;
  }

  private async *entriesOf(
    { key, entry: parent }: Pending,
    listed: ListedDirectory,
  ): AsyncGenerator<(Walked | SkippedEntry)[]> {
    const prefix = parent.path && `${parent.path}/`;
    for (const [names, isFirst] of nameBatchesOf(listed.names)) {
      if (names.every((name) => `${key}${name}0` <= this.afterKey)) continue;
      const stats = isFirst ? listed.stats : await this.scanner.stats(parent.path, names);
      const entries: (Walked | SkippedEntry)[] = [];
      for (const [index, name] of names.entries()) {
        const path = (prefix + textOfSpelling(name)) as FilePath;
        const problem = problemOfPath(path);
        if (problem === undefined) entries.push({ key: key + name, path, stat: stats[index], parent });
        else if (await this.globs.selects(path)) entries.push(unnamed(key + name, path, problem));
      }
      yield entries;
    }
  }

  /**
   * Returns the entry for a directory that cannot be listed. Its `leftOut`, the problem shown to the user, is
   * omitted where it would be a duplicate. For example, the caller already reports a directory whose `stat` has failed.
   */
  private blocked({ key, entry }: Pending, obstacle: ScanObstacle): SkippedEntry {
    const isReported =
      (!entry.stat && entry.path !== "") || obstacle.is === "mount" || (key !== "" && key <= this.afterKey);
    return { key, leftOut: isReported ? undefined : leftOutBy(obstacle, `${entry.path}/`, key) };
  }
}

const pendingOf = (entry: Walked): Pending => ({ key: `${entry.key}/`, entry });

function unnamed(key: string, path: FilePath, problem: string): SkippedEntry {
  const reason = isReserved(baseNameOf(path)) ? "reserved" : "name";
  return { key, leftOut: { state: "left out", path, reason, why: `has a path that ${problem}`, position: key } };
}
