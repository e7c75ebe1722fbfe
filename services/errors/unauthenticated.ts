import { SafeOperationError } from "./safe-operation-error.js";

/**
 * What is wrong with the credentials of a call. Programs read it in the metadata. `user` means that the server takes no
 * tokens, and does not admit the caller's user of the host.
 */
export type CredentialProblem = "missing" | "expired" | "unknown" | "malformed" | "user";

/** The server requires authentication, and the call's credentials are missing or invalid. */
export class UnauthenticatedError extends SafeOperationError {
  /** `what` is a sentence without its full stop, and `advice` says what the caller can do. Neither holds a secret. */
  constructor(details: { problem: CredentialProblem; what: string; advice: string }) {
    const { problem, what, advice } = details;
    super("UNAUTHENTICATED", "UNAUTHENTICATED", `${what}. Nothing was changed; ${advice}.`, { metadata: { problem } });
  }
}

/** The token may be valid, but its issuer's keys cannot be fetched at the moment. Clients retry automatically. */
export class CredentialsUncheckedError extends SafeOperationError {
  constructor(details: { issuer: string; retryAfterMs: number }, cause?: unknown) {
    const { issuer, retryAfterMs } = details;
    super(
      "UNAUTHENTICATED",
      "UNAVAILABLE",
      `The token cannot be checked, because the keys of its issuer ${issuer} cannot be read at the moment. Nothing was changed; try again.`,
      { metadata: { issuer }, retryAfterMs, cause },
    );
  }
}

/** The identity file has a mistake, and may have been meant to revoke this caller. Clients retry automatically. */
export class CallerSuspendedError extends SafeOperationError {
  constructor(identity: string) {
    super(
      "UNAUTHENTICATED",
      "UNAVAILABLE",
      `The server's identity file cannot be used, and no longer says the same about ${identity}. Nothing was changed; an administrator has to correct the file, as the replica's log says.`,
    );
  }
}

/** A watch has lasted so long that its caller's credentials have to be checked again. */
export class WatchRenewedError extends SafeOperationError {
  constructor() {
    super(
      "UNAUTHENTICATED",
      "UNAVAILABLE",
      "The watch has ended so that its caller's credentials are checked again. Nothing was missed; watch again with the last resume_token.",
      { retryAfterMs: 0 },
    );
  }
}

/**
 * The credentials of a running call have expired or were revoked. The status is UNAVAILABLE, so that clients retry
 * automatically with renewed credentials. A retry with the old credentials gets UNAUTHENTICATED.
 */
export class CredentialsEndedError extends SafeOperationError {
  constructor(problem = "unknown") {
    const what = problem === "expired" ? "have expired" : "are no longer accepted";
    super(
      "UNAUTHENTICATED",
      "UNAVAILABLE",
      `The credentials with which this call began ${what}, so it was ended. Nothing more was changed; call again with valid ones.`,
      { metadata: { problem }, retryAfterMs: 0 },
    );
  }
}
