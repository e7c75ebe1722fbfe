import assert from "node:assert/strict";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { type Call, History } from "./history.js";
import { Judge } from "./judge.js";
import { record } from "./record.js";

const SECONDS = Number(process.env.SAFEFILE_TEST_LINEAR_SECONDS || 10);
const judge = Judge.build();
const skip = typeof judge === "string" ? judge : false;

test("I3, I5: the answers of replicas that are killed in turn are linearizable, and a planted stale read is not", {
  skip,
}, async (t) => {
  const recording = { seconds: SECONDS, callers: 10, paths: 6, killSeconds: 3 };
  const { history, kills, warmed, misheard, transfers } = await record(Cleanup.of(t), recording);
  t.diagnostic(`${history.calls.length} calls, ${kills} kills, ${warmed} times cold and hot again`);
  const { isLinearizable, reasons } = (judge as Judge).judge(history);
  assert(isLinearizable, reasons);
  assert.deepEqual(misheard, []);
  t.diagnostic(transfers.summary);
  assert.deepEqual(transfers.problems, []);
  assert(kills > 0);
  assert(history.grouped > 0, "no group was formed");

  const stale = withStaleRead(history);
  const found = (judge as Judge).judge(stale);
  assert(!found.isLinearizable, "a stale read was not found");
});

/** The same history, but one read that began after a change was answered finds the content from before it. */
function withStaleRead({ calls }: History): History {
  const planted = new History();
  for (const change of calls) {
    const earlier = calls.find((call) => isFileAt(call, change.path, change.answer?.before));
    const at = calls.findIndex(
      (call) => call.do === "read" && call.path === change.path && call.start > (change.end ?? Infinity),
    );
    if (!change.answer?.before || !earlier || at < 0) continue;
    planted.calls.push(...calls.with(at, { ...(calls[at] as Call), answer: earlier.answer }));
    return planted;
  }
  return assert.fail("nothing was read after a change");
}

const isFileAt = ({ path, answer }: Call, wanted: string, revision: number | undefined): boolean =>
  path === wanted && !answer?.refused && answer?.revision === revision && Boolean(answer?.sha256);
