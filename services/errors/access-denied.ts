import { type Facts, SafeOperationError } from "./safe-operation-error.js";

/**
 * The access policies deny the call. To leak nothing, the message repeats only what the caller has sent, and does not
 * depend on whether the path exists.
 */
export class AccessDeniedError extends SafeOperationError {
  /** The names of the rules that deny the call. They are not sent to the caller. */
  readonly rules: readonly string[];

  constructor(details: {
    /** Empty for a caller without a name. */
    identity: string;
    /** The denied action, such as "read". */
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
 * Replaces an error that would reveal a path that the caller may not read. For example, a recursive delete may fail at
 * a file inside the tree.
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
