import { status as Code } from "@grpc/grpc-js";
import { SafefileError } from "./safefile-error.js";

/** The error with which the service would refuse the request. Nothing was sent. */
export function refusal(field: string, problem: string, requestId?: string): SafefileError {
  return new SafefileError(Code.INVALID_ARGUMENT, `${field} ${problem}. Nothing was changed.`, {
    reason: "ARGUMENT_INVALID",
    outcome: "NOT_COMMITTED",
    metadata: { field, problem, ...(requestId === undefined ? {} : { request_id: requestId }) },
    fieldViolations: [{ field, description: problem }],
  });
}

/**
 * Returns an option that guards a change; undefined when it is not given. On the wire an empty text means no guard, so
 * it is refused: it usually comes from a variable that was not set.
 */
export function guard(field: string, value: string | undefined): string | undefined {
  if (value === undefined || value) return value;
  throw refusal(field, "must not be empty: give a value, or leave the option out");
}
