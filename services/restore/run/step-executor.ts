import { setTimeout as sleep } from "node:timers/promises";
import { type FileInUse, LockTimeoutError, OpenForWritingError, SafeOperationError } from "../../errors/index.js";
import { locksOfJob } from "../../jobs/job.js";
import { isLockOver, mayPassAfterMs } from "../../jobs/obstacles.js";
import { BATCH } from "../../model/async/batches.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { filterInSlices } from "../../model/async/event-loop.js";
import { xattrBytes } from "../../model/attributes/xattrs.js";
import type { Content } from "../../model/content.js";
import { inodeOfHardLink } from "../../model/hard-link.js";
import { PART_CHANGES_MAX, type TreeIntent } from "../../model/large-change.js";
import type { Intent, Lease } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf, type OperationRecord } from "../../model/record.js";
import { databaseFilesOf } from "../../model/sqlite-files.js";
import { LiveAudiences } from "../../read/query/live-audiences.js";
import { etagOf, etagOfHead } from "../../storage/protocol/heads.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import type { Submission } from "../../write/pipeline/submission.js";
import { withLosses } from "../attribute-losses.js";
import type { RestoreDependencies } from "../dependencies.js";
import { RestoreIntents } from "../intents.js";
import { type RestoreJob, requestIdOf, requestPrefixOf } from "../job.js";
import { kindOf, SINCE_PLAN } from "../kinds.js";
import { NOT_EMPTY } from "../plan/layout.js";
import { Arrivals } from "../privacy/arrivals.js";
import { isTouchedSince } from "../space/listed-drops.js";
import { failed, inUseNote, isFileState, left, type RestoreStep, type StepChange, stateOf } from "../step.js";
import { inTransaction } from "../transactions.js";
import { DROPPED, UNDO_TO } from "../undo/undo-history.js";

/** How long changes are retried while all of them fail with transient errors, such as an unresponsive Redis. */
const AGAIN_MS_MAX = 60_000;
/** A bulk transaction takes no further parts once its intents hold this much of extended attributes (I14). */
const ATTRIBUTE_BYTES_MAX = 8 * 1024 * 1024;
const CONFLICTS = ["PRECONDITION_FAILED", "ALREADY_EXISTS", "PATH_NOT_FOUND"];
const SOURCE_CHANGED = "Its source has no revision, and was changed after the plan was made. It was not copied.";

/** Runs each step as one atomic operation, so each file is either unchanged or fully restored (I16). */
export class StepExecutor {
  readonly intents: RestoreIntents;
  readonly arrivals: Arrivals;
  /** The start of the current series of transient errors; undefined after any other result. */
  private refusedSinceMs: number | undefined;
  /**
   * Restoring a path may first need a step that removes an entry in its way. If that removal fails, its result is
   * stored here under the path to restore. The later steps for that path are not run, and report the same result. The
   * files of a database that is in use are stored likewise.
   */
  private readonly blocked: SpillMap<FilePath, RestoreStep>;
  /**
   * Whether each change has the precondition that its path is still as the planner saw it. If false, a change
   * overwrites whatever is at the path.
   */
  readonly isGuarded: boolean;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    readonly standing: Lease | undefined,
    isResumed: boolean,
    spill: Spill,
  ) {
    this.blocked = spill.map();
    const { planId, allowWriters, overwrite } = job.request;
    this.intents = new RestoreIntents(dependencies, job);
    this.arrivals = new Arrivals(new LiveAudiences(dependencies.volume), this.intents, kindOf(job.request));
    this.isGuarded = Boolean(
      isResumed || kindOf(job.request).isGuarded || planId || allowWriters || overwrite !== "always",
    );
  }

  /**
   * Returns the result of a step. Throws if `signal` or a lost lease interrupts it; the step then remains unfinished.
   */
  async carryOut(step: RestoreStep, position: number, signal: AbortSignal): Promise<RestoreStep> {
    // Only a step of `Reopening` can fail here, because it runs before the plan is checked. The job then waits.
    if (step.change) this.standing?.passed?.assertFree(step.path);
    const obstacle = await this.blocked.get(step.serves ?? step.path);
    if (obstacle && step.change)
      return { ...step, action: obstacle.action, error: obstacle.error, note: obstacle.note };
    const startMs = performance.now();
    const result = await this.withRetries(() => this.attempt(step, position, signal), signal).catch(
      (error: unknown) => {
        if (this.isEndedBy(error, signal)) throw error;
        if (error instanceof OpenForWritingError) return this.leaveInUse(step, error.uses[0]);
        if (isConflict(error) && step.change?.stamp && error.metadata.path === step.change.from)
          return left(step, SOURCE_CHANGED);
        if (isConflict(error)) return this.afterConflict(step, position, signal);
        const failure = failed(
          step,
          error instanceof LockTimeoutError ? error.inJob(performance.now() - startMs) : error,
        );
        if (failure.error?.reason === "INTERNAL")
          this.dependencies.warn("a file of a restore failed", this.job.id, error);
        return failure;
      },
    );
    if (step.type === "directory") this.arrivals.live.forget();
    const isOpen = result.action === "FAILED" || result.action === "LEFT";
    if (step.serves && step.action === "DELETED" && isOpen) await this.blocked.set(step.serves, result);
    return result;
  }

  /** The other files of a database stay, too, even if its program ends before their steps. */
  private async leaveInUse(step: RestoreStep, use: FileInUse): Promise<RestoreStep> {
    const leave = (path: FilePath) => left(step, inUseNote({ ...use, path }));
    for (const path of use.isDatabase ? databaseFilesOf(step.path) : []) await this.blocked.set(path, leave(path));
    return leave(step.path);
  }

  /** Whether `error` interrupts the whole job. The current step then stays unfinished, and does not count as failed. */
  isEndedBy(error: unknown, signal: AbortSignal): boolean {
    return signal.aborted || this.standing?.lost.aborted || isLockOver(error);
  }

  /**
   * Builds the write requests (intents) for a transaction of `steps`, by path. A step is omitted if it is blocked,
   * forbidden, or its source cannot be read. The caller later runs such a step alone, which reports the problem.
   */
  async readyIntents(steps: readonly RestoreStep[]): Promise<Map<FilePath, TreeIntent>> {
    const { intents } = this;
    const ready = new Map<FilePath, TreeIntent>();
    let attributeBytes = 0;
    const add = (step: RestoreStep, intent: Intent) => {
      attributeBytes += xattrBytes(intent.xattrs?.set);
      const guarded = intent.kind === "REMOVE_DIRECTORY" ? intent : this.guarded(intent, step);
      const { discards, sameAs } = step;
      ready.set(step.path, { ...inTransaction(guarded, this.labelsOf(step)), discards, sameAs });
    };
    const blocked = new Set<RestoreStep>();
    for (const step of this.blocked.size > 0 ? steps : [])
      if (await this.blocked.has(step.serves ?? step.path)) blocked.add(step);
    await eachOf(
      steps.filter(({ listed }) => listed),
      BATCH,
      (step) =>
        this.isTouched(step).then(
          (isTouched) => isTouched && blocked.add(step),
          () => blocked.add(step),
        ),
    );
    const others = await filterInSlices(steps, (step) => {
      if (blocked.has(step) || !intents.allows(step)) return false;
      const intent = step.after || step.follows ? undefined : intents.planned(step);
      if (intent) add(step, intent);
      return !intent;
    });
    for await (const batch of batchesOf(others, PART_CHANGES_MAX)) {
      if (attributeBytes > ATTRIBUTE_BYTES_MAX) break;
      const made = await intents.sourcesOf(batch).catch(() => []);
      const prepare = async (step: RestoreStep, at: number) =>
        (await this.awaitedBy(step)) ?? add(step, await intents.joined(step, step.change as StepChange, made[at]));
      await eachOf(batch, BATCH, (step, at) => prepare(step, at).catch(() => undefined));
    }
    return ready;
  }

  /** Whether the step would discard another content than the one that its dry run has listed. */
  private async isTouched({ path, discards, listed }: RestoreStep): Promise<boolean> {
    return Boolean(discards && listed && isTouchedSince(listed, await this.dependencies.volume.peek(path)));
  }

  /**
   * Undoing a move takes two steps: restore the old name, then remove the new one. Given the second step, this returns
   * an old name that the job has not restored yet. The step must not run then, or the file would exist under neither
   * name. Likewise, the log of a database stays unless that database has come back.
   */
  private async awaitedBy({ after = [], follows }: RestoreStep): Promise<FilePath | undefined> {
    const { dependencies, job } = this;
    for (const origin of follows ? [follows] : after)
      if (!(await dependencies.revisions.head(origin))?.record.requestId.startsWith(requestPrefixOf(job.id)))
        return origin;
    return undefined;
  }

  /**
   * Handles a failed precondition. A file that was to be discarded fails it if a capture has stored the file since
   * planning. It is then replaced like any revision.
   */
  private async afterConflict(step: RestoreStep, position: number, signal: AbortSignal): Promise<RestoreStep> {
    const head = step.discards ? await this.dependencies.revisions.head(step.path) : undefined;
    if (!head?.change.captured || etagOfHead(head) !== step.seen) return await this.conflict(step);
    return await this.carryOut({ ...step, seen: etagOf(head.record.operation), discards: false }, position, signal);
  }

  private async conflict(step: RestoreStep): Promise<RestoreStep> {
    const { overwrite, planId } = this.job.request;
    const now = stateOf(await this.dependencies.files.peekAnyway(step.path));
    if (now === (step.action === "DELETED" ? "" : step.type)) return { ...step, action: "UNCHANGED" };
    if (overwrite === "never" && !planId && !step.change?.switchText) return { ...step, action: "KEPT" };
    return left(step, kindOf(this.job.request).says.changedSincePlan);
  }

  /**
   * Retries `attempt` after transient errors, so that a short outage of Redis, for example, does not fail files. If
   * `isPatient` is false, it retries only after an attempt whose outcome is unknown.
   *
   * An attempt with an unknown outcome may have committed. So if the retries fail too, that attempt's error is thrown
   * rather than the last one. The exception is a retry that fails its precondition. Preconditions are checked only
   * after the request id was found to be uncommitted, so that error proves that nothing was committed.
   */
  async withRetries<Result>(attempt: () => Promise<Result>, signal: AbortSignal, isPatient = true): Promise<Result> {
    for (let doubt: unknown; ; ) {
      try {
        const result = await attempt();
        this.refusedSinceMs = undefined;
        return result;
      } catch (error) {
        if (isInDoubt(error)) doubt = error;
        if (!doubt && !isPatient) throw error;
        // The attempt has waited for a client's lock as long as any call does, and that lock may last for hours.
        if (!doubt && !this.standing && error instanceof LockTimeoutError && error.metadata.blocking_lock_id)
          throw error;
        const afterMs = mayPassAfterMs(error);
        // The time limit applies to an unbroken series of transient errors. A permanent error is a definite answer, so
        // it ends the series, as a success does.
        this.refusedSinceMs = afterMs === undefined ? undefined : (this.refusedSinceMs ?? performance.now());
        const isOver = signal.aborted || this.standing?.lost.aborted;
        if (afterMs === undefined || isOver || performance.now() > (this.refusedSinceMs ?? 0) + AGAIN_MS_MAX)
          throw doubt && !isConflict(error) ? doubt : error;
        await sleep(afterMs);
      }
    }
  }

  private async attempt(step: RestoreStep, position: number, signal: AbortSignal): Promise<RestoreStep> {
    const { path, change, seen } = step;
    const { dependencies, job } = this;
    if (!change) {
      const isStale = job.request.planId && seen !== undefined && seen !== stateOf(await dependencies.files.peek(path));
      return isStale ? left(step, SINCE_PLAN) : step;
    }
    this.intents.permit(step);
    if (await this.isTouched(step)) return left(step, SINCE_PLAN);
    const origin = await this.awaitedBy(step);
    const relation = step.follows ? "is the log of" : "was moved here from";
    if (origin) return left(step, `it ${relation} ${origin}, which did not come back`);
    const guarded = await this.arrivals.guard(step);
    const intent = await this.intents.of(guarded, guarded.change as StepChange);
    const submit = async (only: Intent, standing: Lease | undefined) => {
      const requestId = requestIdOf(job, position);
      const { receipt } = await dependencies.submit({
        ...this.submission(requestId, standing, signal),
        intents: step.discards ? [] : [only],
        ...(step.discards && {
          large: { intents: [{ ...inTransaction(only, undefined), discards: true }], yields: !standing },
        }),
        // A retry with the same request id must have the same `asked`, or it is rejected. These two values are the same
        // on every replica, so a replica that takes the job over can safely repeat the step (I5).
        asked: [requestId, path],
        labels: this.labelsOf(step),
      });
      const done = doneBy(guarded, receipt.record);
      return await withLosses(dependencies.volume, done, receipt);
    };
    if (change.switchText) return await submit(intent, undefined);
    if (change.kind !== "REMOVE_DIRECTORY") return await submit(this.guarded(intent, step), this.standing);
    // There is no precondition for "empty", so a lease keeps writers out between the listing and the removal.
    const prepare = ({ passed }: Lease) => passed?.assertFree(path);
    using lease = this.standing ? undefined : await dependencies.claim(job, path, signal, { prepare });
    const live = await dependencies.files.peek(path);
    if (live && live.type !== "directory") return await this.conflict(step);
    if (live && (await dependencies.volume.listLive(path)).length > 0) return left(step, NOT_EMPTY);
    return await submit({ ...intent, mode: live?.mode }, this.standing ?? lease);
  }

  /** Adds what the planner saw at the path to an intent. */
  private guarded(plain: Intent, { seen, seenHardLinkId, discards }: RestoreStep): Intent {
    const intent = seenHardLinkId ? { ...plain, linkedInode: inodeOfHardLink(seenHardLinkId) } : plain;
    // A narrower mode is right for any content, also for that of a log that has grown meanwhile.
    if (intent.kind === "ATTRIBUTES") return intent;
    if (intent.keepsDirectory || (!this.isGuarded && !discards && intent.kind !== "MAKE_DIRECTORY")) return intent;
    return isFileState(seen)
      ? { ...intent, precondition: { etag: seen, ifRevision: undefined } }
      : { ...intent, createOnly: true };
  }

  labelsOf({ change, discards }: RestoreStep): Submission["labels"] {
    const { id, request } = this.job;
    if (discards) return { ...request.labels, [DROPPED]: id };
    return request.undo ? { ...request.labels, undo: id, [UNDO_TO]: String(change?.undoTo) } : request.labels;
  }

  /** What all operations of the job have in common. */
  submission(requestId: string, standing: Lease | undefined, signal: AbortSignal): Omit<Submission, "intents"> {
    const { id, request, traceId } = this.job;
    const { priority, labels, undo } = request;
    return {
      requestId,
      labels: undo ? { ...labels, undo: id } : labels,
      priority,
      traceId,
      standing,
      ...locksOfJob(request),
      umask: request.umask,
      linkRights: this.intents.linkRights,
      signal,
      isRestore: true,
      isImport: request.archive !== undefined,
      validateOnly: false,
      lockWaitMs: this.dependencies.limits.lockWaitMs,
    };
  }
}

const isConflict = (error: unknown): error is SafeOperationError =>
  error instanceof SafeOperationError && CONFLICTS.includes(error.reason);
export const isInDoubt = (error: unknown): boolean =>
  error instanceof SafeOperationError && error.outcome === "UNKNOWN";

export function doneBy(planned: RestoreStep, record: OperationRecord | undefined): RestoreStep {
  // Only a large transaction discards a file. Any other record is from the retry in `afterConflict`, which keeps it.
  const step = planned.discards && !record?.large ? { ...planned, discards: false } : planned;
  const { revision = 0, content } = (record && changeOf(record, step.path)) ?? {};
  return doneWith(step, revision, content);
}

/** The result of a step that has made `revision`. It notes a hard link that has become a copy. */
export function doneWith(step: RestoreStep, revision: number, content: Content | undefined): RestoreStep {
  const other = step.change?.hardLink?.of;
  if (!other || !content || content.hardLink !== undefined) return { ...step, revision };
  const note = `${step.note ? `${step.note} ` : ""}It was a hard link of ${other}, and is a copy now.`;
  return { ...step, revision, isUnlinked: true, note };
}
