import { type ClientOptions, isReason, type Revision, SafefileClient } from "@safefile/client";
import { describe, reportedBy } from "./reported.js";
import { Violation } from "./violation.js";

/** The watch must outlive every replica but one, so the client retries as often as necessary. */
const RETRY = { attemptsMax: 1_000, timeMsMax: 60_000, backoffMsMax: 500 };
const PAGE = 20;

/**
 * Watches the whole volume during the run. The watch must report every revision of each path in order, at least once.
 */
export class Watcher {
  changes = 0;
  repeats = 0;
  gaps = 0;
  private readonly newest = new Map<string, number>();
  /** With a retention, every reported revision, so that the verdict can judge the removed ones, too. */
  readonly revisions = new Map<string, Map<number, Revision>>();
  private readonly stop = new AbortController();
  private readonly failing = Promise.withResolvers<never>();

  /** Rejects when a revision is missing or the watch ends. */
  readonly failed: Promise<never> = this.failing.promise;

  private constructor(
    private readonly client: SafefileClient,
    private readonly keepsRevisions: boolean,
  ) {
    this.failed.catch(() => undefined);
  }

  /** Returns when the watch is live. It must report every later commit. */
  static async start(
    addresses: readonly string[],
    credentials: ClientOptions,
    keepsRevisions: boolean,
  ): Promise<Watcher> {
    const watcher = new Watcher(
      new SafefileClient({ ...credentials, address: `ipv4:${addresses.join(",")}`, retry: RETRY }),
      keepsRevisions,
    );
    const live = Promise.withResolvers<void>();
    watcher.follow(live.resolve).catch((error: unknown) => {
      if (!watcher.stop.signal.aborted) watcher.failing.reject(error);
    });
    await Promise.race([live.promise, watcher.failed]);
    return watcher;
  }

  /** The newest reported revision of a path. Undefined if there was none since the last gap. */
  newestOf(path: string): number | undefined {
    return this.newest.get(path);
  }

  /** Keeps a revision for the verdict, in case retention removes it. */
  keep(revision: Revision): void {
    if (!this.keepsRevisions) return;
    const known = this.revisions.get(revision.path) ?? new Map<number, Revision>();
    this.revisions.set(revision.path, known.set(Number(revision.revision), revision));
  }

  end(): void {
    this.stop.abort();
    this.client.close();
  }

  private async follow(begun: () => void): Promise<void> {
    for await (const { event } of this.client.watch("", { recursive: true, signal: this.stop.signal })) {
      begun();
      if (event.case === "gap") {
        // After a gap, any revision may come next.
        this.gaps += 1;
        this.newest.clear();
        for (const path of this.revisions.keys()) await this.fill(path);
      }
      if (event.case !== "change" || !event.value.revision) continue;
      const reported = reportedBy(event.value.revision);
      const before = this.newest.get(reported.path) ?? (this.gaps > 0 ? reported.revision - 1 : 0);
      if (reported.revision > before + 1)
        throw Violation.at(reported.path, `revisions after ${before} are told in order`, describe(reported));
      if (reported.revision <= before) this.repeats += 1;
      this.changes += 1;
      this.newest.set(reported.path, Math.max(before, reported.revision));
      if (this.keepsRevisions && this.gaps > 0 && !this.revisions.has(reported.path)) await this.fill(reported.path);
      this.keep(event.value.revision);
    }
    throw new Error("the watch ended");
  }

  /** Lists what a gap may have hidden, before retention removes it. A kill during a capture is enough for a gap. */
  private async fill(path: string): Promise<void> {
    const known = this.revisions.get(path);
    let last = 0;
    while (known?.has(last + 1)) last += 1;
    try {
      for await (const revision of this.client.revisions(path, { pageSize: PAGE })) {
        if (revision.revision <= last) break;
        this.keep(revision);
      }
    } catch (error) {
      if (!isReason(error, "PATH_NOT_FOUND")) throw error;
    }
  }
}
