import assert from "node:assert/strict";
import { test } from "node:test";
import { ChangedMeanwhileError, LockLostError, VolumeFullError } from "../../../services/errors/index.js";
import { NotGroupedError } from "../../../services/storage/protocol/not-grouped.js";
import { DisturbedError } from "../../../services/write/pipeline/disturbances.js";
import { RestartAppend } from "../../../services/write/pipeline/in-place/restart-append.js";
import { LinkMetError } from "../../../services/write/pipeline/link-met.js";
import type { Submission } from "../../../services/write/pipeline/submission.js";
import { toRemove, toWrite } from "../../support/core.js";
import { failingSubmit } from "./failing.js";
import { toAppend } from "./queued.js";

const full = new VolumeFullError(undefined);
const changed = new ChangedMeanwhileError({ path: "f" });
const lost = new LockLostError({ path: "f" });
const write = { intents: [toWrite("f", "x")] };
const source = { from: "upload", uploadId: "u", sizeBytes: 1, sha256: new Uint8Array(32) } as const;
const upload = { intents: [{ ...toWrite("f", ""), source }] };
const large = { intents: [], large: { intents: [toWrite("f", "x")] }, asked: "tree" } as Partial<Submission>;

/** Submits a change whose attempts fail with `errors` in turn, without end. */
async function failed(change: Partial<Submission>, ...errors: Error[]) {
  const { submit, ...seen } = failingSubmit((attempt) => errors[(attempt - 1) % errors.length]);
  const usual = { requestId: "one", signal: new AbortController().signal, renew: () => ({ lockWaitMs: 7 }) };
  const error = await submit({ ...usual, ...change } as Submission).then(assert.fail as never, (each: Error) => each);
  return { ...seen, error: error as Error, count: seen.operations.length };
}

test("each cause of a restart has its bound, after which the caller gets the error of the last attempt", async () => {
  const cases: [Partial<Submission>, Error, number][] = [
    [write, changed, 3],
    [write, full, 8],
    [write, lost, 2],
    [write, new LinkMetError("f"), 2],
    [write, new Error("unknown"), 1],
    [{ ...write, validateOnly: true }, full, 1],
    [large, changed, 1],
    [large, lost, 1],
  ];
  for (const [change, cause, attempts] of cases) {
    const { error, count } = await failed(change, cause);
    assert.deepEqual([error, count], [cause, attempts]);
  }
  assert.deepEqual((await failed(large, new DisturbedError({ path: "f" }))).events, ["attempt", "forced"]);
});

test("the bounds of several causes add up, and each remedy lasts", async () => {
  const { error, operations } = await failed(write, new NotGroupedError(), changed, lost, full, changed, full, changed);
  const { isAlone, intents, lockWaitMs } = operations.at(-1)!;
  assert.deepEqual([error, operations.length, isAlone, intents[0]?.disturbances, lockWaitMs], [changed, 7, true, 2, 7]);
  assert.equal(new Set(operations.map(({ id }) => id)).size, 7);
  assert.equal(new Set(operations.map(({ requestSha256 }) => String(requestSha256))).size, 1, "I5: another request");
});

test("an upload begins again only if the failed operation has put it back", async () => {
  assert.deepEqual((await failed(upload, full)).events, ["room", "attempt", "reclaim"]);
  assert.equal((await failed(upload, lost)).count, 1);
  assert.equal((await failed(upload, changed)).count, 3);
});

test("I20: a delete on a full volume uses the reserve, and compacts once if that is used up", async () => {
  const { events, error } = await failed({ intents: [toRemove("f")] }, full);
  assert.deepEqual([events, error], [["attempt", "from reserve", "compact", "attempt", "from reserve"], full]);
});

test("an append that finds no way ends with an error for its caller, and may join a group on each way", async () => {
  const { error, operations } = await failed({ intents: [toAppend("x")] }, new NotGroupedError(), new RestartAppend());
  assert.match(error.message, /Other writers keep removing and creating/);
  const grouped = operations.filter(({ isAlone }) => !isAlone);
  assert.deepEqual(
    grouped.map(({ intents }) => intents[0]?.inPlace),
    [undefined, ...Array(16).fill(true)],
  );
});
