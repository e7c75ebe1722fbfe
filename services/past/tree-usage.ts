import { LimitExceededError, PathNotFoundError } from "../errors/index.js";
import { headKeyOf } from "../history/heads/entry.js";
import type { History } from "../history/history.js";
import { HISTORY_FIGURES, type HistoryPart } from "../history/holders/holdings.js";
import { storeBytesOf } from "../history/usage.js";
import { forEachInSlices, sortedByInSlices, yieldIfDue } from "../model/async/event-loop.js";
import { type FilePath, isReserved, isWithin, parentOf, problemOfPath } from "../model/paths/path.js";
import { isDenied } from "../volume/denied.js";
import { scannerOf } from "../volume/scan/call-scanner.js";
import { nameBatchesOf, type Scanner, type SizedEntry, textOfSpelling } from "../volume/scan/scanner.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { statOf } from "./live-stats.js";

export const ROWS_MAX = 250_000;
/** How many directories the scanner is asked for at once, and how many may wait for that on each level. */
const DIRECTORIES = { asked: 16, waitingMax: 512 };
const FIGURES = ["liveFiles", "liveBytes", ...HISTORY_FIGURES] as const;

export type UsageRow = Record<(typeof FIGURES)[number], number> & { readonly path: string; isDirectory: boolean };

export interface UsageRequest {
  readonly tree: FilePath | "";
  readonly depth: number;
  /** Whether files get rows, too. */
  readonly hasFiles: boolean;
  /** Called with the number of rows in memory. Throws if they are too many. */
  readonly onSize?: (count: number) => void;
}

/** Sums the space of a tree's live files and history, by path. It keeps all rows in memory. */
export class TreeUsage {
  /** How many live entries could not be counted. */
  leftOut = 0;
  private readonly rows = new Map<string, UsageRow>();
  private readonly shows: (path: string) => boolean;

  constructor(
    private readonly parts: PastDependencies,
    private readonly history: Pick<History, "holdings">,
    private readonly request: UsageRequest,
    private readonly reader: Reader,
  ) {
    const isFree = reader.rights.mayReadAll(request.tree);
    this.shows = (path) => isWithin(path, request.tree) && (isFree || reader.rights.mayRead(path));
  }

  /** Returns the rows in listing order. The figures of a directory include all its descendants. */
  async measure(): Promise<{ rows: UsageRow[]; parts: HistoryPart[] }> {
    const { tree } = this.request;
    const { rights, signal } = this.reader;
    const placeOf = (path: string, isDirectory: boolean) => this.rowOf(path, isDirectory).path;
    // The walk mostly waits for the volume, and the history needs the processor, so they run side by side. Both must end
    // before an error is thrown, since both take memory in the name of this call.
    const both = [this.addLive(), this.history.holdings({ trees: [tree], placeOf, rights, signal })] as const;
    await Promise.allSettled(both);
    const [isLive, holdings] = await Promise.all(both);
    await forEachInSlices(holdings.entries(), ([path, figures]) => {
      const row = this.rowAt(path);
      for (const figure of HISTORY_FIGURES) row[figure] += figures[figure];
    });
    if (!isLive && this.rows.size === 0) throw new PathNotFoundError({ path: tree });
    this.rowAt(tree);
    const rows = await sortedByInSlices(this.rows.values(), (row) => headKeyOf(row.path).replaceAll("/", "\0"));
    await forEachInSlices(rows.slice(1).reverse(), (row) => {
      const parent = this.rowAt(parentOf(row.path as FilePath));
      for (const figure of FIGURES) parent[figure] += row[figure];
    });
    const parts = await holdings.parts();
    // Rounding must not make the parts differ from the whole.
    rows[0]!.storedBytes = parts.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
    return { rows, parts };
  }

  /** The size of the whole history store, computed in the same way as for the service's reports. */
  async storeBytes(): Promise<number> {
    await this.parts.archive.refresh();
    return await storeBytesOf(this.parts.volume, this.parts.archive.manifests.known.manifest);
  }

  private async addLive(): Promise<boolean> {
    const { volume } = this.parts;
    const { tree } = this.request;
    const top = tree === "" ? undefined : await statOf(volume, tree);
    if (tree !== "" && !top) return false;
    this.add(tree, top ?? { type: "directory", sizeBytes: 0 });
    if (!top || top.type === "directory") await this.addBelow(scannerOf(volume), [tree]);
    return true;
  }

  private async addBelow(scanner: Scanner, directories: string[]): Promise<void> {
    const { rights, signal } = this.reader;
    while (directories.length > 0) {
      const lists = await scanner.sizes(directories.splice(-DIRECTORIES.asked), rights.mayReadAll(this.request.tree));
      const unlisted: string[] = [];
      for (const [directory, listed] of lists) {
        if (listed.is === "unreadable") this.skip(directory, listed.code);
        if (listed.is !== "directory") continue;
        for (const [names, isFirst] of nameBatchesOf(listed.names)) {
          const stats = isFirst ? listed.stats : await scanner.stats(directory, names);
          for (let at = 0; at < names.length; at++) {
            const name = textOfSpelling(names[at]!);
            const path = (directory ? `${directory}/${name}` : name) as FilePath;
            if (problemOfPath(path)) {
              this.leftOut += Number(!isReserved(name) && rights.mayReadUnnamed(directory));
              continue;
            }
            const isShown = this.shows(path);
            const stat = stats[at] ?? (isShown ? await this.statAgain(path) : undefined);
            if (stat && isShown) this.add(path, stat);
            const mayHaveMore = stat ? stat.type === "directory" : !isShown;
            if (mayHaveMore && !lists.has(path) && rights.mayReadIn(path)) unlisted.push(path);
          }
          signal.throwIfAborted();
          await (unlisted.length < DIRECTORIES.waitingMax ? yieldIfDue() : this.addBelow(scanner, unlisted));
        }
      }
      await this.addBelow(scanner, unlisted);
    }
  }

  private add(path: string, stat: SizedEntry): void {
    const row = this.rowOf(path, stat.type === "directory");
    row.liveFiles += Number(stat.type !== "directory");
    row.liveBytes += stat.type === "file" ? stat.sizeBytes : 0;
  }

  /** Throws any error but a denial, so that a failing disk gives no figures that are too small. */
  private skip(directory: string, code: string | undefined): void {
    const error = Object.assign(new Error(`${code}: ${directory}/ cannot be listed`), { code });
    if (!isDenied(error)) throw error;
    this.leftOut += Number(this.reader.rights.mayRead(directory));
  }

  /** The scanner has no stat of a mount point, and does not say why one has failed. */
  private statAgain(path: FilePath) {
    return statOf(this.parts.volume, path).catch((error: unknown) => {
      if (!isDenied(error)) throw error;
      this.leftOut += 1;
      return undefined;
    });
  }

  /** Returns the row in which `path` is counted: its own, or that of its nearest ancestor that the request lists. */
  private rowOf(path: string, isDirectory: boolean): UsageRow {
    const { tree, depth, hasFiles } = this.request;
    let end = tree.length;
    for (let level = 0; level < depth && end < path.length; level++) {
      const slash = path.indexOf("/", end + 1);
      if (slash < 0 && !isDirectory && !hasFiles) break;
      end = slash < 0 ? path.length : slash;
    }
    const row = this.rowAt(path.slice(0, end));
    row.isDirectory ||= isDirectory || end < path.length;
    return row;
  }

  private rowAt(path: string): UsageRow {
    const known = this.rows.get(path);
    if (known) return known;
    if (path !== this.request.tree) this.rowAt(parentOf(path as FilePath)).isDirectory = true;
    if (this.rows.size >= ROWS_MAX) throw new LimitExceededError({ field: "depth", limit: `${ROWS_MAX} rows` });
    this.request.onSize?.(this.rows.size + 1);
    const row = {
      path,
      isDirectory: false,
      liveFiles: 0,
      liveBytes: 0,
      revisions: 0,
      revisionBytes: 0,
      storedBytes: 0,
    };
    this.rows.set(path, row);
    return row;
  }
}
