/**
 * A job is a long operation, such as a restore, with a log of its progress on the volume. The replica that works on it
 * is its "runner". Each run of a replica (an "incarnation") registers as a "member" of the volume with a file.
 */

import { hash } from "node:crypto";
import { setMaxListeners } from "node:events";
import { isDeepStrictEqual } from "node:util";
import { monotonicFactory } from "ulid";
import type { Permit } from "../admission/shares.js";
import { DrainingError, RequestIdReusedError } from "../errors/index.js";
import { pause, waitFor } from "../model/async/waiting.js";
import { ownedId } from "../model/owned-id.js";
import { activeSpanId, type JobOutcome, tracedJob } from "../monitoring/telemetry/job-span.js";
import type { TaskName } from "../scheduler/table.js";
import { isMember } from "../storage/journal/members.js";
import { orFromReserve } from "../volume/reserve/reserve-use.js";
import type { JobsDependencies } from "./dependencies.js";
import {
  hasEnded,
  incompleteOf,
  type Job,
  JobError,
  type JobLogEntry,
  type JobOrder,
  type JobRequest,
  type JobView,
} from "./job.js";
import { ignoreDamagedJob } from "./job-files.js";
import type { JobQueue, JobTurn } from "./job-queue.js";
import { SupersededError } from "./recorder.js";
import { type Purged, Redaction } from "./redaction.js";
import type { Runner } from "./runner.js";
import { QUEUED_TICK_MS } from "./runner.js";

/** How often `watch` polls the log of a job, which another replica may be writing. */
const POLL_MS = 200;
const EXPIRE_MS = 3_600_000;

/** Whether the caller may see a job. */
export type MayFollow<Request = JobRequest> = (request: Request) => boolean;

type Started<Request, Entry extends JobLogEntry> = JobView<Request, Entry> & { readonly isRepeated?: true };

/**
 * Starts the jobs of one kind, and takes over those whose replica has ended. Both wait in `queue` for their turn. It
 * can find, list, cancel and watch any job of that kind on the volume, whichever replica runs it.
 */
export abstract class Jobs<Request extends JobRequest, Entry extends JobLogEntry> {
  protected readonly runners = new Map<string, Runner<Request, Entry>>();
  /**
   * Aborted when this replica starts draining. Its runners then stop, so that other replicas can take their jobs over.
   */
  protected draining = new AbortController();
  private isClosed = false;
  private readonly nextId = monotonicFactory();
  private expiredMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly parts: JobsDependencies<Request, Entry>,
    protected readonly queue: JobQueue,
  ) {
    // Every runner adds an abort listener, so disable Node's warning about too many listeners.
    setMaxListeners(0, this.draining.signal);
  }

  protected abstract newRunner(view: JobView<Request, Entry>, isResumed: boolean): Runner<Request, Entry>;

  /** Throws if a new job must not start. A repeated request is not checked again. */
  protected async admit(_request: Request): Promise<void> {}

  /** Whether a retried request is answered with its earlier job, which has this status. If not, a new job starts. */
  protected answersRetries(_status: Entry["status"]): boolean {
    return true;
  }

  /** Further data that must be equal in a retry and the original request, in addition to `JobOrder.asked`. */
  protected canonicalFormOf(_request: Request): unknown {
    return undefined;
  }

  /** Releases the resources of an ended job. Must be idempotent: any replica retries it until it succeeds. */
  protected async release(_job: Job<Request>): Promise<void> {}

  /** The lane of the queue in which a job waits. */
  protected laneOf({ identity }: Request): string {
    return identity;
  }

  /** Whether an earlier list has shown that the caller may not see this job, so that `list` need not read it. */
  protected isHidden(_id: string, _mayFollow: MayFollow<Request>): boolean {
    return false;
  }

  protected noteListed(_job: Job<Request>): void {}

  /** How many jobs run in this replica, without those that wait for their turn. */
  get active(): number {
    return this.queue.running;
  }

  private get noun(): TaskName {
    return this.parts.jobs.kind.noun;
  }

  /** Starts a job, or returns the one that a call with the same request id started at any replica. */
  async start(
    order: JobOrder<Request>,
    permit: Permit,
    assertNew?: () => Promise<void>,
  ): Promise<Started<Request, Entry>> {
    const { key, earlier } = await this.earlier(order);
    if (earlier) return await this.repeated(order, earlier);
    // These checks apply only to a new job. A retry has returned above, so it finds its job even if the caller's locks
    // have ended since.
    await assertNew?.();
    await this.admit(order.request);
    const { job, isNew } = await this.startAs(key, { ...order, spanId: activeSpanId() }, permit);
    return isNew ? { job, status: this.parts.jobs.kind.firstEntry(job).status } : await this.repeated(order, job);
  }

  /**
   * Starts a job, or returns the job that already has the idempotency key `key`. If replicas race, exactly one wins.
   */
  async startAs(
    key: string | undefined,
    order: JobOrder<Request>,
    permit: Permit,
  ): Promise<{ job: Job<Request>; isNew: boolean }> {
    const { jobs, incarnation } = this.parts;
    // Register this incarnation as a member before storing the job. Other replicas take a runner that is not a member
    // for dead, and would take the job over.
    await incarnation.enter();
    this.queue.admit(permit, this.laneOf(order.request));
    const turn = this.turnOf(order.request, false);
    const made = { id: this.nextId(), createTimeMs: Date.now(), creator: incarnation.id, key };
    const job: Job<Request> = { ...order, ...made, ...(!turn.granted.aborted && { isQueued: true }) };
    const runner = this.runnerOf({ job, status: jobs.kind.firstEntry(job).status }, false);
    let first: Job<Request> | undefined;
    try {
      await jobs.create(job);
      first = await jobs.claimKey(job);
    } catch (error) {
      // Remove the job. The caller is told that it did not start, so no replica must find and run it later.
      await jobs.remove(job.id);
      throw error;
    } finally {
      if (first?.id !== job.id) this.drop(job, turn);
    }
    if (first.id !== job.id) return { job: first, isNew: false };
    void this.run(runner, turn, true);
    return { job, isNew: true };
  }

  /**
   * Returns the idempotency key for a request, and the earlier job with that key, if any. If that job was removed, or
   * `answersRetries` rejects it, the retry must start a new job, which needs an unused key. The next key is a hash of
   * the previous one, so concurrent retries at different replicas still agree on it.
   */
  private async earlier({ request, requestId }: JobOrder<Request>) {
    const { jobs } = this.parts;
    if (requestId === "") return {};
    for (let key = hash("sha256", ownedId(request.identity, requestId)); ; key = hash("sha256", `/${key}`)) {
      const earlier = await jobs.byKey(key);
      if (earlier && !(await jobs.find(earlier.id))) continue;
      if (!earlier || this.answersRetries(await jobs.status(earlier))) return { key, earlier };
    }
  }

  private async repeated(order: JobOrder<Request>, job: Job<Request>): Promise<Started<Request, Entry>> {
    const sent = [JSON.parse(JSON.stringify(order.asked)), this.canonicalFormOf(order.request)];
    if (!isDeepStrictEqual(sent, [job.asked, this.canonicalFormOf(job.request)]))
      throw new RequestIdReusedError({ requestId: order.requestId, operationId: job.id, field: "request_id" });
    return { job, status: await this.parts.jobs.status(job), isRepeated: true };
  }

  /** Others may wait for the lock of a job, and for a tree that it has left half changed. So such a job is urgent. */
  private turnOf(request: Request, hasBegun: boolean): JobTurn {
    return this.queue.enter(this.laneOf(request), hasBegun || request.lockId !== undefined);
  }

  private runnerOf(view: JobView<Request, Entry>, isResumed: boolean): Runner<Request, Entry> {
    const runner = this.newRunner(view, isResumed);
    this.runners.set(view.job.id, runner);
    return runner;
  }

  private async run(runner: Runner<Request, Entry>, turn: JobTurn, isNew = false): Promise<void> {
    const { job } = runner;
    const outcome = () => this.outcomeOf(runner, turn);
    try {
      await this.parts.scheduler.start(this.noun, () => tracedJob(this.noun, job, isNew, outcome));
      await this.retire(job);
    } catch (error) {
      const isExpected = error instanceof SupersededError || this.draining.signal.aborted;
      if (!isExpected) this.parts.warn(`a ${this.noun} was interrupted; it is taken up again`, job.id, error);
    } finally {
      this.drop(job, turn);
    }
  }

  private drop({ id }: Job<Request>, turn: JobTurn): void {
    this.runners.delete(id);
    turn.leave();
  }

  private async outcomeOf(runner: Runner<Request, Entry>, turn: JobTurn): Promise<JobOutcome> {
    await runner.run(turn);
    const { job, status } = runner.recorder;
    const cause = incompleteOf(this.parts.jobs.kind, { job, status })?.cause;
    return { state: status.progress.state, takeovers: status.takeovers, cause, reason: status.error?.reason };
  }

  private async retire(job: Job<Request>): Promise<void> {
    await this.release(job);
    await this.parts.jobs.retire(job.id);
  }

  /** Takes up the jobs that no replica runs, oldest first, and removes those that have expired. */
  async poll(): Promise<void> {
    const { jobs, warn, time } = this.parts;
    for (const id of (await jobs.ids("active")).reverse())
      if (!this.runners.has(id))
        await this.takeUp(id).catch((error: unknown) => warn(`a ${this.noun} cannot be taken up`, id, error));
    if (performance.now() < this.expiredMs + EXPIRE_MS) return;
    this.expiredMs = performance.now();
    await jobs.expire(time.nowMs, this.draining.signal);
  }

  private async takeUp(id: string): Promise<void> {
    const { jobs, volume, incarnation } = this.parts;
    const job = await jobs.find(id).catch(ignoreDamagedJob);
    if (!job) return;
    const status = await jobs.status(job);
    if (hasEnded(status)) return await this.retire(job);
    // Do not take a job from another runner that is still a member, unless it has released the job. A dead runner stays
    // a member until recovery has committed or aborted all its operations. So after a takeover it can change nothing
    // more.
    const isFree = status.runner === incarnation.id || status.runner === status.releasedBy;
    if (!isFree && (await isMember(volume, status.runner))) return;
    await incarnation.enter();
    if (status.entry === 0 && (await jobs.claimKey(job)).id !== id) return;
    if (!this.draining.signal.aborted && !this.runners.has(id))
      void this.run(this.runnerOf({ job, status }, true), this.turnOf(job.request, !status.isQueued));
  }

  /** Throws NOT_FOUND when there is no such job, or the caller may not see it. */
  async find(id: string, mayFollow: MayFollow<Request>): Promise<JobView<Request, Entry>> {
    const { jobs } = this.parts;
    const job = await jobs.find(id);
    if (job && mayFollow(job.request)) return { job, status: await jobs.status(job) };
    throw this.notFound(id);
  }

  private notFound(id: string): JobError {
    const { kind } = this.parts.jobs;
    return new JobError(
      kind,
      id,
      "NOT_FOUND",
      `There is no ${kind.noun} ${id}. Nothing was changed; ${kind.whereIds}.`,
    );
  }

  /** The jobs before the id `before` ("" for all), newest first. */
  async *list(
    before: string,
    isActiveOnly: boolean,
    mayFollow: MayFollow<Request>,
  ): AsyncGenerator<JobView<Request, Entry>> {
    const { jobs, warn } = this.parts;
    for (const id of await jobs.ids(isActiveOnly ? "active" : "jobs")) {
      if (before !== "" && id >= before) continue;
      if (this.isHidden(id, mayFollow)) continue;
      const job = await jobs.find(id).catch((error: unknown) => {
        warn(`a ${this.noun} cannot be listed`, id, error);
        return ignoreDamagedJob(error);
      });
      if (job) this.noteListed(job);
      if (!job || !mayFollow(job.request)) continue;
      const status = await jobs.status(job);
      if (!isActiveOnly || !hasEnded(status)) yield { job, status };
    }
  }

  /**
   * Asks a job to stop, by writing a marker file. The job may have filled the volume, so the write may use the disk
   * space that is reserved for emergencies (I20).
   */
  async cancel(job: Job<Request>): Promise<void> {
    await orFromReserve(() => this.parts.jobs.cancel(job));
    this.runners.get(job.id)?.cancel();
  }

  /** Removes the names of purged paths from the jobs that have ended. */
  redact(purged: Purged): Promise<Redaction> {
    return new Redaction(this.parts.jobs, purged).run();
  }

  /**
   * Yields the job's log entries from number `from` on, and waits for new ones until the job has ended. Throws
   * UNAVAILABLE if `signal` is aborted.
   */
  async *watch(job: Job<Request>, from: number, signal: AbortSignal): AsyncGenerator<Entry> {
    const { jobs } = this.parts;
    for (let number = from; !signal.aborted; ) {
      const recorder = this.runners.get(job.id)?.recorder;
      const next = recorder?.next.promise;
      const pollMs = recorder?.status.isQueued ? QUEUED_TICK_MS : POLL_MS;
      const length = await jobs.length(job);
      // The job was removed meanwhile, so no further entry will come.
      if (length === 0 && !(await jobs.files.has(`jobs/${job.id}/job`))) throw this.notFound(job.id);
      for (; number <= length; number++) {
        const entry = await jobs.entry(job, number);
        yield entry;
        if (hasEnded(entry.status)) return;
      }
      // Try a takeover now, so that the watcher need not wait for the next `poll`. `poll` reports any failure.
      if (!next) await this.takeUp(job.id).catch(() => undefined);
      await (next ? waitFor(next, pollMs, signal) : pause(pollMs));
    }
    throw new JobError(jobs.kind, job.id, "UNAVAILABLE", `The watch was ended; the ${this.noun} goes on.`);
  }

  /**
   * Starts or stops handing jobs over. While `isYielding`, each job finishes its current change and is then left to
   * other replicas.
   */
  setYielding(isYielding: boolean): void {
    if (isYielding) this.draining.abort(new DrainingError());
    else if (this.draining.signal.aborted && !this.isClosed) {
      this.draining = new AbortController();
      setMaxListeners(0, this.draining.signal);
    }
  }

  close(): void {
    this.isClosed = true;
    this.setYielding(true);
  }
}
