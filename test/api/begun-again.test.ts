import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_NAME } from "../../services/access/caller.js";
import { ALL_RIGHTS } from "../../services/api/grpc/rights.js";
import { Mutations } from "../../services/api/mutations.js";
import { LockLostError } from "../../services/errors/index.js";
import type { LeaseId } from "../../services/model/operation.js";
import type { Source } from "../../services/model/operation-request.js";
import { toWrite } from "../support/core.js";
import { failingSubmit } from "../write/pipeline/failing.js";

/** Returns how many operations are begun for a change whose lease runs out `times` times. */
async function begun(times: number, underLock?: LeaseId, source?: Source): Promise<number> {
  const { submit, operations } = failingSubmit((attempt) => attempt <= times && new LockLostError({ path: "f" }));
  const none = {} as never;
  const gate = { refusal: () => undefined };
  const locks = {
    admitJob: async () => undefined,
    assertLasts: async () => undefined,
    using: async () => undefined,
    passed: async () => undefined,
  };
  const mutations = new Mutations("v", none, { submit, carryPolicies: none }, none, none, gate, none, locks);
  const intent = toWrite("f", "x");
  const change = { intents: [{ ...intent, source: source ?? intent.source }] };
  const options = { requestId: "one", validateOnly: false, lockWaitMs: 0, priority: 0, labels: {}, underLock };
  const context = {
    caller: NO_NAME,
    rights: ALL_RIGHTS,
    signal: new AbortController().signal,
    traceId: "",
    spanId: "",
    facts: new Map(),
  };
  await mutations.finish(change, options as never, context).catch((error: unknown) => {
    assert(error instanceof LockLostError);
  });
  assert(operations.every(({ requestId }) => requestId === "one"));
  return new Set(operations.map(({ id }) => id)).size;
}

test("I5: a change whose own lease ran out is submitted once more as the same request, and a change under a client lock is not", async () => {
  assert.equal(await begun(0), 1);
  assert.equal(await begun(1), 2);
  assert.equal(await begun(9), 2);
  assert.equal(await begun(9, "aaaaaaaaaaaa.1" as LeaseId), 1);
  const upload = { from: "upload", uploadId: "u", sizeBytes: 1, sha256: new Uint8Array(32) } as const;
  assert.equal(await begun(9, undefined, upload), 1);
});
