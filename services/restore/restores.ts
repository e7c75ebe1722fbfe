import {
  ArgumentInvalidError,
  CallerLimitError,
  IndexUnavailableError,
  OverloadedError,
  PathNotFoundError,
  RequestIdReusedError,
  RestoreError,
} from "../errors/index.js";
import type { Journals } from "../journal/journals.js";
import type { TreeLease } from "../leases/tree-lease.js";
import { isOperationId } from "../model/operation.js";
import type { Intent, Lease } from "../model/operation-request.js";
import type { FilePath } from "../model/path.js";
import type { Receipt } from "../model/receipt.js";
import type { OperationRecord } from "../model/record.js";
import { shareOf } from "../model/tally.js";
import type { Contents } from "../pipeline/contents.js";
import { isDamage } from "../protocol/heads.js";
import type { Incarnation } from "../protocol/incarnation.js";
import type { Files } from "../query/files.js";
import type { Listing } from "../query/listing.js";
import type { Revisions } from "../query/revisions.js";
import type { Point, Timeline } from "../query/timeline.js";
import { EVENTS_MAX, RestoreJob } from "./job.js";
import type { ManagedPaths } from "./managed-paths.js";
import type { RestoreRequest } from "./request.js";
import { Selection } from "./selection.js";

export interface RestoreLimits {
  readonly restoresMax: number;
  readonly restoreParallel: number;
}

/** How many ended jobs are kept, so that callers can still watch their events. */
const ENDED_MAX = 64;

/** Starts restore jobs and keeps those of this replica. They live in memory and end with the replica. */
export class Restores {
  private readonly jobs = new Map<string, RestoreJob>();
  private readonly stop = new AbortController();

  constructor(
    private readonly incarnation: Incarnation,
    private readonly journals: Journals,
    readonly managed: ManagedPaths,
    private readonly files: Files,
    private readonly listing: Listing,
    private readonly revisions: Revisions,
    private readonly timeline: Timeline,
    private readonly change: (
      intent: Intent,
      job: RestoreJob,
      requestId: string,
      standing: Lease | undefined,
    ) => Promise<Receipt>,
    /** Takes a lease on a tree while it is restored. */
    private readonly claim: (tree: FilePath | "", job: RestoreJob) => Promise<TreeLease>,
    private readonly limits: RestoreLimits,
    private readonly contents: Contents | undefined,
  ) {}

  /** The time right after `operation` committed. Throws INVALID_ARGUMENT when no journal holds that operation. */
  async timeOf(operation: string): Promise<number> {
    const record = await this.recordOf(operation);
    if (record) return await this.timeline.timeOf(record, Date.now());
    throw new ArgumentInvalidError({ field: "as_of_operation", problem: "names an operation that no journal holds" });
  }

  private async recordOf(operation: string): Promise<OperationRecord | undefined> {
    return isOperationId(operation) ? await this.journals.find(operation) : undefined;
  }

  /** Refuses a request that selects nothing: its path is unknown, or is a directory and `tree` is not set. */
  async check(request: RestoreRequest): Promise<void> {
    const { path, tree } = request;
    if (path === "") return;
    const live = await this.files.peekAnyway(path);
    if (tree && live) return;
    const then = await this.timeline.at(path, await this.pointOf(request)).catch(ignoreDamage);
    if (!then || then.revision?.content) return;
    const kinds = [then.revision?.kind, then.next?.kind];
    const wasDirectory = kinds.some((kind) => kind?.endsWith("_DIRECTORY"));
    if (tree && (kinds.some((kind) => kind !== undefined) || (await this.hasBelow(path)))) return;
    if (!tree && (live?.type === "directory" || wasDirectory || (!live && (await this.hasBelow(path)))))
      throw new ArgumentInvalidError({ field: "tree", problem: `is needed, because ${path} is a directory` });
    if (!live && !then.revision && !then.next) throw new PathNotFoundError({ path });
  }

  /** Whether any path below `path` has revisions. True without an index, for which the restore itself then fails. */
  private async hasBelow(path: FilePath): Promise<boolean> {
    try {
      for await (const each of this.managed.within(path)) if (each !== path) return true;
      return false;
    } catch (error) {
      if (error instanceof IndexUnavailableError) return true;
      throw error;
    }
  }

  private async pointOf({ asOfMs, asOfOperation = "" }: RestoreRequest, askedMs = Date.now()): Promise<Point> {
    return { timeMs: asOfMs, askedMs, operation: await this.recordOf(asOfOperation) };
  }

  /** Starts a job, or returns the one that an earlier call with the same request_id started. */
  start(request: RestoreRequest, requestId: string, traceId: string): RestoreJob {
    // A job that failed before its first file, as during a rebuild of the index, does not count: it is started again.
    const earlier = [...this.jobs.values()].find(
      (job) =>
        requestId !== "" &&
        job.requestId === requestId &&
        job.request.identity === request.identity &&
        !job.hasDoneNothing,
    );
    if (earlier && JSON.stringify(earlier.request) === JSON.stringify(request)) return earlier;
    if (earlier) throw new RequestIdReusedError({ requestId, operationId: earlier.id, field: "request_id" });
    const running = [...this.jobs.values()].filter((job) => job.isRunning);
    const limit = shareOf(this.limits.restoresMax);
    if (request.identity && running.filter((job) => job.request.identity === request.identity).length >= limit)
      throw new CallerLimitError({ what: "restores under way", limit, setting: "restoresMax" });
    if (running.length >= this.limits.restoresMax)
      throw new OverloadedError({ what: "restores under way", limit: this.limits.restoresMax });
    const id = this.incarnation.nextOperation();
    const job: RestoreJob = new RestoreJob(
      id,
      request,
      requestId || id,
      traceId,
      {
        files: this.files,
        listing: this.listing,
        revisions: this.revisions,
        contents: this.contents,
        change: (intent, each, standing) => this.change(intent, job, each, standing),
      },
      (tree) => this.claim(tree, job),
      this.limits.restoreParallel,
    );
    this.forgetOldest();
    this.jobs.set(id, job);
    const { managed, files, listing, revisions, timeline } = this;
    const point = () => this.pointOf(request, job.createTimeMs);
    const selection = new Selection(managed, files, listing, revisions, request, timeline, point);
    job.run(selection, this.stop.signal).catch(() => undefined); // `run` reports failures by `job.error`
    return job;
  }

  /**
   * Finds a job of this replica. Throws RECOVERY_RESTORE when there is none of this id, or when the caller may not follow
   * what `identity` has started.
   */
  find(id: string, mayFollow: (identity: string) => boolean): RestoreJob {
    const job = this.jobs.get(id);
    if (job && mayFollow(job.request.identity)) return job;
    const problem = isOperationId(id)
      ? `This replica does not know restore ${id}: another replica runs it, or ran it and ended. Files that it has restored stay restored; ask the other replica, or start the restore again, which skips them.`
      : `There is no restore ${id}. Nothing was changed; use the id that StartRestore returned.`;
    throw new RestoreError({ problem, restoreId: id }, "NOT_FOUND");
  }

  /** How many jobs run in this replica. */
  get active(): number {
    return [...this.jobs.values()].filter((job) => job.isRunning).length;
  }

  /** The upkeep of jobs, which the replica repeats. */
  async look(): Promise<void> {
    this.forgetOldest();
  }

  /** Stops all jobs; the files under way are finished first. */
  close(): void {
    this.stop.abort();
  }

  /** Drops the oldest ended jobs until the events of the others together fit the limit for one job (I14). */
  private forgetOldest(): void {
    const ended = [...this.jobs.values()].filter((job) => !job.isRunning);
    let events = ended.reduce((sum, job) => sum + job.eventsKept, 0);
    for (const job of ended) {
      if (this.jobs.size < ENDED_MAX && events <= EVENTS_MAX) return;
      this.jobs.delete(job.id);
      events -= job.eventsKept;
    }
  }
}

/** A damaged record does not refuse the request: the job reports it for the path in question. */
function ignoreDamage(error: unknown): undefined {
  if (!isDamage(error)) throw error;
  return undefined;
}
