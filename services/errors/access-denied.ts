import { type Facts, SafeOperationError } from "./safe-operation-error.js";

/**
 * The policies do not let the caller do what it asks for. Says nothing but what the caller has sent, and is the same
 * whether something is at the path or not.
 */
export class AccessDeniedError extends SafeOperationError {
  /** The rules that forbid it. They stay on the server. */
  readonly rules: readonly string[];

  constructor(details: {
    /** Empty for a caller without a name. */
    identity: string;
    /** What it may not do, such as "read". */
    action: string;
    /** "" for the volume. */
    path: string;
    isTree: boolean;
    rules: readonly string[];
  }) {
    const { identity, action, path, isTree, rules } = details;
    const what = `${isTree ? "all of " : ""}${path || "the volume"}`;
    super(
      "PERMISSION_DENIED",
      "PERMISSION_DENIED",
      `The policies of this server do not let ${identity || "a caller without a name"} ${action} ${what}. Nothing was changed; ask an administrator for the right.`,
      { metadata: { path, action } },
    );
    this.rules = rules;
  }
}

/**
 * Replaces an error about a path that the caller has not named and may not read, such as one inside a tree to be
 * deleted, so that the path does not leak.
 */
export class HiddenPathError extends SafeOperationError {
  constructor(details: Pick<SafeOperationError, "reason" | "status" | "outcome"> & Pick<Facts, "retryAfterMs">) {
    const { reason, status, outcome, retryAfterMs } = details;
    const what = outcome === "NOT_COMMITTED" ? "Nothing was changed" : "The change may have been made";
    super(
      reason,
      status,
      `The call failed at a path that you may not read. ${what}; an administrator can find the cause by the trace id.`,
      { outcome, ...(retryAfterMs === undefined ? {} : { retryAfterMs }) },
    );
  }
}
