import { LockError } from "./lock.js";

/** The request names a client lock that has ended or never existed. */
export class LockEndedError extends LockError {
  constructor(details: { lockId: string; path?: string }) {
    const { lockId, path = "" } = details;
    super(
      "LOCK_LOST",
      "ABORTED",
      `The lock ${lockId} has ended: it expired, was released or was broken, or it never existed. Nothing was changed; acquire a new lock, read the file again, then repeat the change.`,
      { metadata: { lock_id: lockId, path }, retryAfterMs: 100 },
    );
  }
}

/** A client lock ended during a change that relied on it. Another client may have locked the path by now. */
export class LockSupersededError extends LockError {
  constructor(details: { lockId: string; path: string }) {
    super(
      "LOCK_LOST",
      "ABORTED",
      `The lock ${details.lockId} ended while a change of ${details.path} was under way: it was released or broken, or another client has locked the path. Nothing was changed; acquire a new lock, read the file again, then repeat the change.`,
      { metadata: { lock_id: details.lockId, path: details.path } },
    );
  }
}
