import type { LeftOutEntry } from "../capture/engine/difference.js";
import { Walk } from "../capture/engine/walk.js";
import { LimitExceededError, PathNotFoundError } from "../errors/index.js";
import { headKeyOf } from "../history/heads/entry.js";
import type { History } from "../history/history.js";
import { HISTORY_FIGURES, type HistoryPart } from "../history/holders/holdings.js";
import { storeBytesOf } from "../history/usage.js";
import { forEachInSlices, sortedByInSlices, yieldIfDue } from "../model/async/event-loop.js";
import { type FilePath, isWithin, parentOf } from "../model/paths/path.js";
import { isDenied } from "../volume/denied.js";
import { scannerOf } from "../volume/scan/call-scanner.js";
import type { Scanner } from "../volume/scan/scanner.js";
import type { Stat } from "../volume/volume.js";
import type { PastDependencies, Reader } from "./dependencies.js";
import { statOf } from "./live-stats.js";

export const ROWS_MAX = 250_000;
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
    const { rights, signal } = this.reader;
    const top = tree === "" ? undefined : await statOf(volume, tree);
    if (tree !== "" && !top) return false;
    this.rowAt(tree).isDirectory ||= !top;
    const filter = {
      selects: async (path: string) => rights.mayReadUnnamed(parentOf(path as FilePath)),
      excludesAllBelow: async (path: string) => !rights.mayReadIn(path),
    };
    for await (const run of new Walk(strictScannerOf(scannerOf(volume, rights.mayReadAll(tree))), filter, "").of(
      tree,
      top,
    )) {
      signal.throwIfAborted();
      await yieldIfDue();
      for (const each of run)
        if (!("path" in each)) this.skip(each.leftOut);
        else if (each.path === tree || this.shows(each.path))
          this.add(each.path, each.stat ?? (await this.statAgain(each.path)));
    }
    return true;
  }

  private add(path: FilePath, stat: Stat | undefined): void {
    if (!stat) return;
    const row = this.rowOf(path, stat.type === "directory");
    row.liveFiles += Number(stat.type !== "directory");
    row.liveBytes += stat.type === "file" ? stat.sizeBytes : 0;
  }

  private skip(entry: LeftOutEntry | undefined): void {
    const isUnlisted = entry?.reason === "unreadable" && this.reader.rights.mayRead(entry.path.slice(0, -1));
    this.leftOut += Number(isUnlisted || entry?.reason === "name");
  }

  /** The walk has no stat of a mount point, and does not say why one has failed. */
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

/** A scanner whose listings throw any error but a denial, so that a failing disk gives no figures that are too small. */
function strictScannerOf(scanner: Scanner): Pick<Scanner, "list" | "stats"> {
  return {
    stats: (directory, names) => scanner.stats(directory, names),
    async list(directory) {
      const listed = await scanner.list(directory);
      if (listed.is !== "unreadable") return listed;
      const error = Object.assign(new Error(`${listed.code}: ${directory}/ cannot be listed`), { code: listed.code });
      if (isDenied(error)) return listed;
      throw error;
    },
  };
}
