import { status as Code } from "@grpc/grpc-js";
import { SafefileError } from "./safefile-error.js";

/**
 * Builds the error for a request that the client rejects before sending it, in the same form as the service's error.
 */
export function refusal(field: string, problem: string, requestId?: string): SafefileError {
  return new SafefileError(Code.INVALID_ARGUMENT, `${field} ${problem}. Nothing was changed.`, {
    reason: "ARGUMENT_INVALID",
    outcome: "NOT_COMMITTED",
    metadata: { field, problem, ...(requestId === undefined ? {} : { request_id: requestId }) },
    fieldViolations: [{ field, description: problem }],
  });
}

/**
 * Validates an option that guards a change, such as an etag or lock id. An empty string is rejected: on the wire it
 * means no guard, and it usually comes from an unset variable.
 */
export function guard(field: string, value: string | undefined): string | undefined {
  if (value === undefined || value) return value;
  throw refusal(field, "must not be empty: give a value, or leave the option out");
}

/**
 * Rejects `dryRun` or `validateOnly` if the call does not support that option, because it would then make a real
 * change. The compiler does not catch this in JavaScript, or when the options are in a variable. `own` is the option
 * that the call does support, if any.
 */
export function checkDryRun(options: object, own?: "dryRun" | "validateOnly"): void {
  const given: { readonly dryRun?: unknown; readonly validateOnly?: unknown } = options;
  if (!(given.dryRun || given.validateOnly) || (own && given[own])) return;
  const advice = own ? `give ${own}` : "it has no dry run";
  throw refusal(given.dryRun ? "dryRun" : "validateOnly", `is no option of this call: ${advice}`);
}
