import type { ExpendableFiles } from "../../volume/expendable.js";
import { parsePageName, type ReplicaStatus, type ReportPage, readPage } from "./page.js";

/**
 * The maximum number of incarnations (runs of replicas) whose status is read; the most recently active are chosen.
 * Report files are kept for a week, and only a crash loop produces more incarnations in that time.
 */
const INCARNATIONS_MAX = 1_000;
const READS_PARALLEL = 8;

/**
 * Reads the last status of each incarnation from its newest "page", a report file with ten minutes of metrics. All
 * pages on the volume are considered, whatever period the requested report covers.
 */
export class Roster {
  /** The statuses of incarnations that have ended, which need no second read. */
  private ended = new Map<string, ReplicaStatus>();

  constructor(private readonly files: ExpendableFiles) {}

  /**
   * Returns the statuses by incarnation. `own` has this replica's in-memory pages, which override their files.
   * Unreadable pages are skipped.
   */
  async read(own: ReadonlyMap<string, ReportPage>, signal: AbortSignal): Promise<Map<string, ReplicaStatus>> {
    const newestFirst = [...own.keys(), ...(await this.files.list())]
      .flatMap((name) => parsePageName(name) ?? [])
      .sort((left, right) => right.startMs - left.startMs);
    const lastPages = [...Map.groupBy(newestFirst, ({ incarnation }) => incarnation).values()]
      .slice(0, INCARNATIONS_MAX)
      .map((pages) => pages[0]!);
    const statuses = new Map<string, ReplicaStatus>();
    for (let at = 0; at < lastPages.length; at += READS_PARALLEL) {
      signal.throwIfAborted();
      const reads = lastPages.slice(at, at + READS_PARALLEL).map(async ({ name, incarnation }) => {
        const status = this.ended.get(incarnation) ?? (own.get(name) ?? (await readPage(this.files, name)))?.status;
        if (status) statuses.set(incarnation, status);
      });
      await Promise.all(reads);
    }
    return statuses;
  }

  /** Replaces the cached statuses by those of `ended`, which will not change any more. */
  cache(ended: readonly { readonly incarnation: string; readonly status: ReplicaStatus }[]): void {
    this.ended = new Map(ended.map(({ incarnation, status }) => [incarnation, { ...status, load: undefined }]));
  }
}
