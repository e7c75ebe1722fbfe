import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_NAME } from "../../services/access/caller.js";
import { ALL_RIGHTS } from "../../services/api/grpc/rights.js";
import { Mutations } from "../../services/api/mutations.js";
import { LockLostError } from "../../services/errors/index.js";
import type { LeaseId } from "../../services/model/operation.js";
import type { Operation, Source } from "../../services/model/operation-request.js";
import type { Incarnation } from "../../services/storage/protocol/incarnation.js";
import type { Pipeline } from "../../services/write/pipeline/pipeline.js";
import { submitTo } from "../../services/write/pipeline/submit.js";
import { toWrite } from "../support/core.js";

/** Returns how many operations are begun for a change whose lease runs out `times` times. */
async function begun(times: number, underLock?: LeaseId, source?: Source): Promise<number> {
  const ids: string[] = [];
  const pipeline = {
    run: async (operation: Operation) => {
      assert.equal(operation.requestId, "one");
      if (ids.push(operation.id) <= times) throw new LockLostError({ path: "f" });
      return { receipt: {} };
    },
  } as unknown as Pipeline;
  const incarnation = { nextOperation: () => `01ARZ3NDEKTSV4RRFFQ69G5FA1.${ids.length + 1}` } as Incarnation;
  const none = {} as never;
  const gate = { refusal: () => undefined };
  const locks = { assertLasts: async () => undefined, using: async () => undefined, passed: async () => undefined };
  const mutations = new Mutations("v", none, submitTo(pipeline, incarnation, none), none, none, gate, none, locks);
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
  assert.equal(new Set(ids).size, ids.length);
  return ids.length;
}

test("I5: a change whose own lease ran out is submitted once more as the same request, and a change under a client lock is not", async () => {
  assert.equal(await begun(0), 1);
  assert.equal(await begun(1), 2);
  assert.equal(await begun(9), 2);
  assert.equal(await begun(9, "aaaaaaaaaaaa.1" as LeaseId), 1);
  const upload = { from: "upload", uploadId: "u", sizeBytes: 1, sha256: new Uint8Array(32) } as const;
  assert.equal(await begun(9, undefined, upload), 1);
});
