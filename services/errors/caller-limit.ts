import { SafeOperationError } from "./safe-operation-error.js";

/** One caller has exceeded its rate limit or its share of a quota. The replica may still have capacity for others. */
export class CallerLimitError extends SafeOperationError {
  /** `setting` is the one from which the limit follows; empty when the limit is fixed. */
  constructor(details: { what: string; limit: number; setting: string; identity?: string }, retryAfterMs = 200) {
    const { what, limit, setting, identity } = details;
    const raise = setting && `, or ask an administrator to raise ${setting}`;
    // Skip the stack trace: a flood creates one error per call, and capturing it is a sixth of the cost of refusing.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(
      "LIMIT_EXCEEDED",
      "RESOURCE_EXHAUSTED",
      `You${identity ? ` (${identity})` : ""} have reached the limit of ${limit} ${what} for one caller. Nothing was changed; try again in ${retryAfterMs} ms${raise}.`,
      { metadata: details, retryAfterMs },
    );
    Error.stackTraceLimit = stackTraceLimit;
  }
}
