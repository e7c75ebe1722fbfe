import { SafeOperationError } from "./safe-operation-error.js";

/** One caller has exceeded its rate limit or its share of a quota. The replica may still have capacity for others. */
export class CallerLimitError extends SafeOperationError {
  /** `setting` is the name of the setting that determines the limit; empty if the limit is fixed. */
  constructor(details: { what: string; limit: number; setting: string; identity?: string }, retryAfterMs = 200) {
    const { what, limit, setting, identity } = details;
    const raise = setting && `, or ask an administrator to raise ${setting}`;
    // Skip the stack trace. A flood of calls creates one error each, and the trace is a sixth of a refusal's cost.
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
