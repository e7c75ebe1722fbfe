import assert from "node:assert/strict";
import { SafefileError } from "@safefile/client";

/** The error with which a call of the client must fail. */
export async function failure(call: Promise<unknown>): Promise<SafefileError> {
  const error = await call.then(
    () => assert.fail("the call went through"),
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof SafefileError, String(error));
  return error;
}
