/**
 * The types that all kinds of jobs store on the volume, as JSON. A job is a long operation, such as a restore, that
 * survives the death of a replica. The replica that works on it, its "runner", logs the progress, so that another
 * replica can take over.
 */

import { SafeOperationError } from "../errors/index.js";
import type { IncarnationId, LeaseId } from "../model/operation.js";
import type { TaskName } from "../scheduler/table.js";
import type { StoredError } from "./stored-error.js";

export interface JobRequest {
  /** The file or tree that the job works on; "" for the volume. */
  readonly path: string;
  /** Who started the job; empty for an anonymous caller. */
  readonly identity: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The lock of the caller under which the job acts. */
  readonly lockId?: LeaseId | undefined;
  /** Further locks of the caller. The job fails when one is lost, and with `lockId` also when one is released. */
  readonly fencingLocks?: readonly LeaseId[] | undefined;
  /** Further locks of the caller. The job fails when one is lost. */
  readonly releasableLocks?: readonly LeaseId[] | undefined;
  /** The caller's umask, for the missing parents that the job makes. */
  readonly umask?: number | undefined;
}

/** The locks on which each change of a job depends. */
export const locksOfJob = ({
  lockId,
  fencingLocks,
  releasableLocks,
  identity,
}: Pick<JobRequest, "lockId" | "fencingLocks" | "releasableLocks" | "identity">) => ({
  underLock: lockId,
  fencingLocks,
  releasableLocks,
  outlastsRelease: lockId === undefined,
  identity,
});

/** What a caller asks for. */
export interface JobOrder<Request = JobRequest> {
  readonly request: Request;
  /**
   * The request in its API form. If a later call has the same request id, the two values are compared: equal means a
   * retry, and different means that the id was wrongly reused.
   */
  readonly asked: unknown;
  /** Empty when the caller gave none. */
  readonly requestId: string;
  readonly traceId: string;
  /**
   * The tracing span of the call that started the job; empty if the call was not traced. Undefined for scheduled jobs,
   * and a stored job may lack it.
   */
  readonly spanId?: string;
  /** The caller's groups when the job started. Permission checks use only those to which the caller still belongs. */
  readonly groups: readonly string[];
}

/** The part of a job that never changes. */
export interface Job<Request = JobRequest> extends JobOrder<Request> {
  /** A ULID, so ids sort by age. */
  readonly id: string;
  readonly createTimeMs: number;
  readonly creator: IncarnationId;
  /** The idempotency key, by which a retried request finds the job; undefined without a request id. */
  readonly key: string | undefined;
  /** Set if the job had to wait for its turn when it was created. */
  readonly isQueued?: true | undefined;
}

/**
 *     RUNNING           a replica works on it, or it waits for its turn or for a takeover
 *     SUCCEEDED         it has reached every path; `incompleteOf` says whether all is done
 *     PARTIALLY_FAILED  as SUCCEEDED, except for some paths
 *     CANCELLED         a caller stopped it
 *     FAILED            it could not go on, for the reason in `error`
 */
export type JobState = "RUNNING" | "SUCCEEDED" | "PARTIALLY_FAILED" | "FAILED" | "CANCELLED";

/** The state of a job after one entry of its log. */
export interface JobStatus {
  /** The number of that entry; 0 before the first one. */
  readonly entry: number;
  readonly runner: IncarnationId;
  readonly takeovers: number;
  /** How many runners have crashed since the job last made progress. */
  readonly fruitless: number;
  /**
   * Set if the runner has given up the job deliberately, because its replica is draining. The next takeover then does
   * not count as a crash in `fruitless`.
   */
  readonly isHandedOver?: boolean;
  /** A runner that has stopped working on the job. If it equals `runner`, any replica may take over at once. */
  readonly releasedBy?: IncarnationId | undefined;
  /** Set if the job waits for its turn in the queue of `runner`. That runner's death does not count in `fruitless`. */
  readonly isQueued?: true | undefined;
  readonly progress: { state: JobState; counting: boolean };
  readonly error?: StoredError | undefined;
  readonly endTimeMs?: number;
}

/** One entry of a job's log. Each kind of job adds fields that describe the work done since the previous entry. */
export interface JobLogEntry {
  readonly status: JobStatus;
}

export interface JobView<Request = JobRequest, Entry extends JobLogEntry = JobLogEntry> {
  readonly job: Job<Request>;
  readonly status: Entry["status"];
}

/** Why a job has ended with work left undone. errors.proto lists the causes. */
export interface Incomplete {
  readonly cause:
    | "cancelled"
    | "failed"
    | "paths_failed"
    | "inside_damage"
    | "paths_left"
    | "paths_in_doubt"
    | "hard_links_not_kept"
    | "link_only"
    | "parts_missing"
    | "nothing_selected"
    | "no_room";
  /**
   * The explanation for the user. It names no path, since a caller may watch a job without the right to read its paths.
   */
  readonly sentence: string;
}

/** How one kind of job differs from the others on the volume. */
export interface JobKind<Request, Entry extends JobLogEntry> {
  /**
   * The name of this kind of job in messages and in the scheduler, such as "restore". Its plural, with hyphens for
   * spaces, names the jobs' directory below `.safefile/`.
   */
  readonly noun: TaskName;
  /** The ErrorReason of its errors, and the key of the job's id in their metadata. */
  readonly reason: string;
  readonly idKey: string;
  /**
   * Phrases for error messages: what a stopped job leaves in place, how to make a job smaller, and where to find ids.
   */
  readonly kept: string;
  readonly smaller: string;
  readonly whereIds: string;
  /** Entry 0, which is not stored. */
  firstEntry(job: Job<Request>): Entry;
  /** The sentences for a job that was cancelled or has failed: what stays, what is not done, and how to finish. */
  unfinished(view: JobView<Request, Entry>): string;
  /** What a job has left undone although it was neither cancelled nor stopped by a failure. */
  incomplete?(view: JobView<Request, Entry>): Incomplete | undefined;
}

export type JobWords = Omit<JobKind<never, JobLogEntry>, "firstEntry" | "unfinished" | "incomplete">;

export class JobError extends SafeOperationError {
  constructor(kind: JobWords, id: string, status: "NOT_FOUND" | "UNAVAILABLE" | "CANCELLED", sentence: string) {
    const resource = { type: `safefile/${kind.noun.replaceAll(" ", "-")}`, name: id };
    super(kind.reason, status, sentence, {
      metadata: { [kind.idKey]: id },
      ...(status === "NOT_FOUND" && { resource }),
    });
  }
}

/** The fields that the initial status of every kind of job shares. */
export const begunBy = ({ creator, isQueued }: Pick<Job, "creator" | "isQueued">) => ({
  entry: 0,
  runner: creator,
  takeovers: 0,
  fruitless: 0,
  ...(isQueued && { isQueued }),
});

export const hasEnded = ({ progress }: JobStatus): boolean => progress.state !== "RUNNING";

/** Why a job has ended with work left undone. Undefined if it has completed its work, or is still running. */
export function incompleteOf<Request, Entry extends JobLogEntry>(
  kind: JobKind<Request, Entry>,
  view: JobView<Request, Entry>,
): Incomplete | undefined {
  const { state } = view.status.progress;
  const stopped = (how: string) => `The ${kind.noun} ${how}. ${kind.unfinished(view)}`;
  if (state === "CANCELLED") return { cause: "cancelled", sentence: stopped("was cancelled") };
  if (state === "FAILED") return { cause: "failed", sentence: stopped("could not go on") };
  return state === "RUNNING" ? undefined : kind.incomplete?.(view);
}
