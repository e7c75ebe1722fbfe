import { hash } from "node:crypto";
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { monotonicFactory } from "ulid";
import {
  ArgumentInvalidError,
  CallerLimitError,
  DrainingError,
  OverloadedError,
  RequestIdReusedError,
  RestoreError,
} from "../errors/index.js";
import { ownedId } from "../model/owned-id.js";
import type { FilePath } from "../model/path.js";
import type { OperationRecord } from "../model/record.js";
import { shareOf } from "../model/tally.js";
import { isMember } from "../storage/journal/members.js";
import { checkPath, isKnown, recordOf } from "./admission.js";
import type { RestoreDependencies } from "./dependencies.js";
import { firstStatus, hasEnded, type Job, type JobLogEntry, type JobView, type Order } from "./job.js";
import { ignoreDamagedJob } from "./job-store.js";
import type { ManagedPaths } from "./managed-paths.js";
import { SupersededError } from "./recorder.js";
import type { RestoreRequest } from "./request.js";
import { Runner } from "./runner.js";
import type { RestoreItem } from "./step.js";

/** How often a watch looks for entries of another replica. */
const POLL_MS = 200;
const EXPIRE_MS = 3_600_000;

/** Whether the caller may see the jobs of `identity`. */
export type MayFollow = (identity: string) => boolean;

/** Starts jobs, takes over those of ended replicas, and answers for all jobs of the volume. */
export class Restores {
  readonly managed: ManagedPaths;
  private readonly runners = new Map<string, Runner>();
  private readonly draining = new AbortController();
  private readonly nextId = monotonicFactory();
  private expiredMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly dependencies: RestoreDependencies) {
    this.managed = dependencies.managed;
    // Each runner listens.
    setMaxListeners(0, this.draining.signal);
  }

  /** How many jobs run in this replica. */
  get active(): number {
    return this.running.length;
  }

  private get running(): Job[] {
    return [...this.runners.values()].flatMap(({ job, recorder }) =>
      recorder.progress.state === "RUNNING" ? job : [],
    );
  }

  /** The time right after `operation` committed. Throws INVALID_ARGUMENT when no journal holds that operation. */
  async timeOf(operation: string): Promise<number> {
    const record = await this.recordOf(operation);
    if (record) return await this.dependencies.timeline.timeOf(record, Date.now());
    throw new ArgumentInvalidError({ field: "as_of_operation", problem: "names an operation that no journal holds" });
  }

  recordOf(operation: string): Promise<OperationRecord | undefined> {
    return recordOf(this.dependencies, operation);
  }

  isKnown(path: FilePath): Promise<boolean> {
    return isKnown(this.dependencies, path);
  }

  check(request: RestoreRequest): Promise<void> {
    return checkPath(this.dependencies, request);
  }

  /** Starts a job, or returns the one that a call with the same request id started at any replica. */
  async start(order: Order): Promise<JobView> {
    const { jobs, incarnation } = this.dependencies;
    const { key, earlier } = await this.earlier(order);
    if (earlier) return await this.repeated(order, earlier);
    await this.dependencies.checkLock(order.request);
    // Other replicas take over the jobs of an incarnation that is not on the volume.
    await incarnation.enter();
    this.checkRoom(order.request.identity);
    const job: Job = { ...order, id: this.nextId(), createTimeMs: Date.now(), creator: incarnation.id, key };
    const view = { job, status: firstStatus(job) };
    const runner = this.runnerOf(view, false);
    let first: Job | undefined;
    try {
      await jobs.create(job);
      first = await jobs.claimKey(job);
    } catch (error) {
      // The caller hears that nothing was started, so no replica may take the job up.
      await jobs.remove(job.id);
      throw error;
    } finally {
      if (first?.id !== job.id) this.runners.delete(job.id);
    }
    if (first.id !== job.id) return await this.repeated(order, first);
    void this.run(runner);
    return view;
  }

  /** A job that failed before it had a plan, as during a rebuild of the index, does not count: the next key follows from it. */
  private async earlier({ request, requestId }: Order): Promise<{ key?: string; earlier?: Job | undefined }> {
    if (requestId === "") return {};
    for (let key = hash("sha256", ownedId(request.identity, requestId)); ; key = hash("sha256", `/${key}`)) {
      const earlier = await this.dependencies.jobs.byKey(key);
      if (earlier && !(await this.dependencies.jobs.find(earlier.id))) continue;
      const status = earlier && (await this.dependencies.jobs.status(earlier));
      if (!status?.error || status.plan) return { key, earlier };
    }
  }

  private async repeated({ asked, request, requestId }: Order, job: Job): Promise<JobView> {
    const essence = ({ archive }: RestoreRequest) => [archive?.sha256, archive?.keepOwners];
    if (!isDeepStrictEqual([JSON.parse(JSON.stringify(asked)), essence(request)], [job.asked, essence(job.request)]))
      throw new RequestIdReusedError({ requestId, operationId: job.id, field: "request_id" });
    return { job, status: await this.dependencies.jobs.status(job) };
  }

  private checkRoom(identity: string): void {
    const { restoresMax } = this.dependencies.limits;
    const limit = shareOf(restoresMax);
    if (identity && this.running.filter(({ request }) => request.identity === identity).length >= limit)
      throw new CallerLimitError({ what: "restores under way", limit, setting: "restoresMax" });
    if (this.active >= restoresMax) throw new OverloadedError({ what: "restores under way", limit: restoresMax });
  }

  private runnerOf(view: JobView, isResumed: boolean): Runner {
    // Jobs leave most operations of a replica to its callers.
    const share = () => Math.ceil(this.dependencies.limits.operationsMax / 4 / this.runners.size);
    const runner = new Runner(this.dependencies, view, isResumed, this.draining.signal, share);
    this.runners.set(view.job.id, runner);
    return runner;
  }

  private async run(runner: Runner): Promise<void> {
    const { job } = runner;
    try {
      await runner.run();
      await this.retire(job);
    } catch (error) {
      const isExpected = error instanceof SupersededError || this.draining.signal.aborted;
      if (!isExpected) this.dependencies.warn("a restore was interrupted; it is taken up again", job.id, error);
    } finally {
      this.runners.delete(job.id);
    }
  }

  private async retire({ id, request }: Job): Promise<void> {
    if (request.archive) await this.dependencies.archives?.remove(request);
    await this.dependencies.history.release(id);
    await this.dependencies.jobs.retire(id);
  }

  /** Takes up the jobs that no replica runs, oldest first, and removes those that have expired. */
  async look(): Promise<void> {
    const { jobs, warn } = this.dependencies;
    for (const id of (await jobs.ids("active")).reverse())
      if (!this.runners.has(id))
        await this.takeUp(id).catch((error: unknown) => warn("a restore cannot be taken up", id, error));
    if (performance.now() < this.expiredMs + EXPIRE_MS) return;
    this.expiredMs = performance.now();
    await jobs.expire(this.dependencies.time.nowMs, this.draining.signal);
  }

  private async takeUp(id: string): Promise<void> {
    const { jobs, volume, incarnation, limits } = this.dependencies;
    const job = await jobs.find(id).catch(ignoreDamagedJob);
    if (!job) return;
    const status = await jobs.status(job);
    if (hasEnded(status)) return await this.retire(job);
    // This name goes last when an incarnation is ended. By then its operations are resolved, and it can begin no other.
    if (status.runner !== incarnation.id && (await isMember(volume, status.runner))) return;
    await incarnation.enter();
    if (status.entry === 0 && (await jobs.claimKey(job)).id !== id) return;
    if (this.active < limits.restoresMax && !this.draining.signal.aborted)
      void this.run(this.runnerOf({ job, status }, true));
  }

  /** Throws RECOVERY_RESTORE when there is no such job, or the caller may not see it. */
  async find(id: string, mayFollow: MayFollow): Promise<JobView> {
    const job = await this.dependencies.jobs.find(id);
    if (job && mayFollow(job.request.identity)) return { job, status: await this.dependencies.jobs.status(job) };
    const problem = `There is no restore ${id}. Nothing was changed; use the id that StartRestore returned. Restores are kept for 30 days.`;
    throw new RestoreError({ problem, restoreId: id }, "NOT_FOUND");
  }

  /** The jobs before the id `before` ("" for all), newest first. */
  async *list(before: string, isActiveOnly: boolean, mayFollow: MayFollow): AsyncGenerator<JobView> {
    const { jobs, warn } = this.dependencies;
    for (const id of await jobs.ids(isActiveOnly ? "active" : "jobs")) {
      if (before !== "" && id >= before) continue;
      const job = await jobs.find(id).catch((error: unknown) => {
        warn("a restore cannot be listed", id, error);
        return ignoreDamagedJob(error);
      });
      if (!job || !mayFollow(job.request.identity)) continue;
      const status = await jobs.status(job);
      if (!isActiveOnly || !hasEnded(status)) yield { job, status };
    }
  }

  failures({ job, status }: JobView): Promise<RestoreItem[]> {
    return this.dependencies.jobs.failures(job, status);
  }

  async cancel(job: Job): Promise<void> {
    await this.dependencies.jobs.cancel(job);
    this.runners.get(job.id)?.cancel();
  }

  /** Yields the entries from number `from` on, then new ones, until the job has ended or `signal` is aborted. */
  async *watch(job: Job, from: number, signal: AbortSignal): AsyncGenerator<JobLogEntry> {
    const { jobs } = this.dependencies;
    for (let number = from; !signal.aborted; ) {
      const next = this.runners.get(job.id)?.recorder.next.promise;
      for (const length = await jobs.length(job); number <= length; number++) {
        const entry = await jobs.entry(job, number);
        yield entry;
        if (hasEnded(entry.status)) return;
      }
      await Promise.race([sleep(POLL_MS), ...(next ? [next] : [])]);
    }
  }

  /** Lets the changes under way finish. Another replica takes the jobs over once this one has ended. */
  close(): void {
    this.draining.abort(new DrainingError());
  }
}
