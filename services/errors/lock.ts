import { redisFailureIn, retryAfterMsOf } from "./redis.js";
import { SafeOperationError } from "./safe-operation-error.js";

/** A change could not get its lease, or lost it. */
export class LockError extends SafeOperationError {}

interface Wait {
  readonly path: string;
  readonly waitedMs: number;
  readonly holder?: string | undefined;
  /** The client's lock that was in the way, with the path at which it was. */
  readonly lock?: { readonly id: string; readonly path: string };
  /** The request of a job has no lock_wait. */
  readonly isJob?: boolean | undefined;
  /** A sentence about another way out. */
  readonly advice?: string | undefined;
}

export class LockTimeoutError extends LockError {
  /**
   * Whether the path is held by another running call, so that it will become free without anyone's intervention. False
   * if the obstacle is a client's lock, a job, or a call that is itself waiting.
   */
  isHeldByCall = false;

  readonly #details: Wait;

  constructor(details: Wait) {
    const { path, holder, lock, isJob, advice } = details;
    const waitedMs = Math.round(details.waitedMs);
    const first = lock
      ? `. Let its owner release the lock on ${lock.path}, or end it with \`safefile break-lock ${lock.id} --reason TEXT\`. Then`
      : ";";
    const blocking = lock && { blocking_lock_id: lock.id, blocking_lock_path: lock.path };
    super(
      "LOCK_TIMEOUT",
      "ABORTED",
      `${path} was busy for ${waitedMs} ms${holder ? `: ${holder} has it` : ""}. Nothing was changed${first} try again${isJob ? "" : ", or allow a longer lock_wait"}.${advice ? ` ${advice}` : ""}`,
      { metadata: { path, waited_ms: waitedMs, ...(holder ? { holder } : {}), ...blocking }, retryAfterMs: 100 },
    );
    this.#details = details;
  }

  /** The same error for a step of a job, which has waited for `waitedMs` in all its attempts. */
  inJob(waitedMs: number): LockTimeoutError {
    return new LockTimeoutError({ ...this.#details, waitedMs, isJob: true });
  }
}

export class LockLostError extends LockError {
  constructor(details: { path: string }) {
    super(
      "LOCK_LOST",
      "ABORTED",
      `The lease on ${details.path} ran out before the change could commit, so it was stopped. Nothing was changed; try again.`,
      { metadata: details, retryAfterMs: 100 },
    );
  }
}

export class LockFencedError extends LockError {
  constructor(details: { path: string; operationId: string }) {
    super(
      "LOCK_FENCED",
      "ABORTED",
      `Another writer took over ${details.path} while this change was delayed, and stopped it. Nothing was changed by this call; read the file again, then repeat the change.`,
      { metadata: { path: details.path, operation_id: details.operationId } },
    );
  }
}

/** A later stream with the same upload_id has taken over this one: only one may write the upload's bytes. */
export class UploadTakenOverError extends LockError {
  constructor(details: { path: string; uploadId: string }) {
    const { path, uploadId } = details;
    super(
      "LOCK_FENCED",
      "ABORTED",
      `Another stream took over upload_id ${uploadId} for ${path} and continues the upload. Nothing was changed by this stream; wait for the other one, or upload under a new upload_id.`,
      { metadata: { path, upload_id: uploadId } },
    );
  }
}

export class LockUnavailableError extends LockError {
  constructor(details: { path: string }, cause: unknown) {
    const failure = redisFailureIn(cause);
    const why = failure ? ` ${failure.sentence}` : "";
    super(
      "LOCK_UNAVAILABLE",
      "UNAVAILABLE",
      `Too few lock servers can grant a lease${details.path ? ` on ${details.path}` : ""}.${why} Nothing was changed; try again.`,
      {
        metadata: { ...details, ...(failure ? { redis: failure.code } : {}) },
        retryAfterMs: retryAfterMsOf(failure),
        cause,
      },
    );
  }
}

/** The most steps of a deadlock cycle that an error lists, to keep the gRPC response small. */
const STEPS_MAX = 8;

/** One edge of a deadlock cycle. `party` is the id of the participant that waits: a client or an operation. */
interface Step {
  readonly party: string;
  /** The name that the waiting client gave itself, and its waiting operation; empty where there is none. */
  readonly name: string;
  readonly operation: string;
  /** The path that this participant waits for. */
  readonly path: string;
}

const HIDDEN_PATH = "a path that you may not read";

/** The caller was chosen as the victim of a deadlock. `circle` is the wait-for cycle, starting at the caller. */
export class LockDeadlockError extends LockError {
  /** The parties of the cycle, each waiting for the next. The first one is the victim. */
  readonly parties: readonly string[];
  private readonly circle: readonly Step[];

  constructor({ circle }: { circle: readonly Step[] }) {
    const [own] = circle;
    const path = own?.path ?? "";
    const steps = circle.slice(0, STEPS_MAX).map((step, at) => {
      const next = circle[at + 1];
      return `${at === 0 ? "this call" : calledOf(step)} waits for ${step.path || "the root"}, where ${next ? calledOf(next) : "this call"} is in the way`;
    });
    const more = circle.length > STEPS_MAX ? `; and ${circle.length - STEPS_MAX} more` : "";
    super(
      "LOCK_DEADLOCK",
      "ABORTED",
      `Waiting for ${path || "the root"} would never have ended: ${steps.join("; ")}${more}. Nothing was changed; release what you hold, then try again, taking paths in sorted order.`,
      {
        metadata: {
          path,
          circle: JSON.stringify(circle.slice(0, STEPS_MAX)),
          circle_size: circle.length,
        },
        retryAfterMs: 100,
      },
    );
    this.parties = circle.slice(0, STEPS_MAX).map(({ party }) => party);
    this.circle = circle;
  }

  /**
   * Returns a redacted copy for a caller that may not read every path. The caller's own step is kept. The names of the
   * other parties are removed, because they could reveal locks on paths that the caller may not read.
   */
  without(isHidden: (path: string) => boolean): LockDeadlockError {
    const [own, ...others] = this.circle;
    const hidden = others.map(({ path }) => ({
      party: "another party",
      name: "",
      operation: "",
      path: isHidden(path) ? HIDDEN_PATH : path,
    }));
    return new LockDeadlockError({ circle: own ? [own, ...hidden] : hidden });
  }
}

const calledOf = ({ party, name, operation }: Step): string =>
  name ? `${name} (${operation || party})` : operation ? `operation ${operation}` : party;
