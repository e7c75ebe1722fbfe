/** A job as the volume keeps it. All of it is stored as JSON. */
import type { IncarnationId } from "../model/operation.js";
import type { RestoreRequest } from "./request.js";
import type { RestoreItem, StoredError } from "./step.js";

/** What a caller asks for. */
export interface Order {
  readonly request: RestoreRequest;
  /** The request as the API shows it. It also tells a repeated request from a reused id. */
  readonly asked: unknown;
  /** Empty when the caller gave none. */
  readonly requestId: string;
  readonly traceId: string;
  /** The groups that the caller had at the start. Before each change the policies are asked with those that it still has. */
  readonly groups: readonly string[];
}

/** The part of a job that never changes. */
export interface Job extends Order {
  /** A ULID, so ids sort by age. */
  readonly id: string;
  readonly createTimeMs: number;
  readonly creator: IncarnationId;
  /** The name by which a repeated request finds the job; undefined without a request id. */
  readonly key: string | undefined;
}

/**
 *     RUNNING           a replica plans, then carries out the steps; or the job waits for a takeover
 *     SUCCEEDED         every step is done
 *     PARTIALLY_FAILED  as SUCCEEDED, except for some files, which stay as they were
 *     CANCELLED         a caller stopped it; files that were not begun stay as they were
 *     FAILED            it could not go on, for the reason in `error`
 */
export type RestoreState = "RUNNING" | "SUCCEEDED" | "PARTIALLY_FAILED" | "FAILED" | "CANCELLED";

const NO_COUNTS = {
  filesExamined: 0,
  filesTotal: 0,
  filesDone: 0,
  filesRestored: 0,
  filesSkipped: 0,
  filesDeleted: 0,
  filesFailed: 0,
  filesLeft: 0,
  bytesTotal: 0,
  bytesDone: 0,
  filesPerSecond: 0,
  bytesPerSecond: 0,
};

export type RestoreProgress = typeof NO_COUNTS & {
  state: RestoreState;
  currentPath: string;
  counting: boolean;
  remainingMs?: number | undefined;
};

/** The state of a job after one entry of its log. */
export interface JobStatus {
  /** The number of that entry; 0 before the first one. */
  readonly entry: number;
  readonly runner: IncarnationId;
  readonly takeovers: number;
  /** How many runners have died since the last step was done. */
  readonly fruitless: number;
  /** The runner is draining, so its end is not the fault of the job. */
  readonly isHandedOver?: boolean;
  readonly progress: RestoreProgress;
  /** The files of the plan; undefined until it is complete. Nothing is changed before that. */
  readonly plan?: { readonly name: string; readonly pages: number };
  /** The entries that hold the first failed items. */
  readonly failedIn: readonly number[];
  readonly error?: StoredError | undefined;
  readonly endTimeMs?: number;
}

/** One entry of a job's log: what was done since the entry before, and the status after it. */
export interface JobLogEntry {
  readonly status: JobStatus;
  /** The places of those steps in the plan. */
  readonly done: readonly number[];
  readonly items: readonly RestoreItem[];
}

export interface JobView {
  readonly job: Job;
  readonly status: JobStatus;
}

export const FAILURES_MAX = 100;

export const firstStatus = ({ creator }: Job): JobStatus => ({
  entry: 0,
  runner: creator,
  takeovers: 0,
  fruitless: 0,
  failedIn: [],
  progress: { ...NO_COUNTS, state: "RUNNING", currentPath: "", counting: true },
});

export const hasEnded = ({ progress }: JobStatus): boolean => progress.state !== "RUNNING";

/** The request ids of a job's changes begin with this. The place of the step or group in the plan follows. */
export const requestPrefixOf = (id: string): string => `${id}:`;
