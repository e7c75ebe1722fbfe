import assert from "node:assert/strict";
import { test } from "node:test";
import { SharedReads } from "../../../services/read/query/state/shared-reads.js";
import { until } from "../../support/eventually.js";

const NEVER = new AbortController().signal;

/** Each run answers with its number when the test ends it. */
function reads() {
  const runs: { names: string[]; signal: AbortSignal; end: PromiseWithResolvers<void> }[] = [];
  const shared = new SharedReads<string, number>(async (waiters, signal) => {
    const run = { names: waiters.map(({ request }) => request), signal, end: Promise.withResolvers<void>() };
    const number = runs.push(run);
    await run.end.promise;
    for (const waiter of waiters) waiter.answer(number);
  });
  return { runs, join: (name: string, signal = NEVER, key = "tree") => shared.join(key, name, signal) };
}

test("I23: callers who ask during a read share the next one, and none joins the one under way", async () => {
  const { runs, join } = reads();
  const answers = [join("a"), join("in the same turn")];
  await until(() => runs[0]);
  answers.push(join("b"), join("c"), join("other", NEVER, "another tree"));
  await until(() => runs[1]);
  for (const at of [0, 1, 2]) (await until(() => runs[at])).end.resolve();
  assert.deepEqual(await Promise.all(answers), [1, 1, 3, 3, 2]);
});

test("a read goes on while one of its callers waits, and stops when all have gone", async () => {
  const { runs, join } = reads();
  const callers = [new AbortController(), new AbortController()] as const;
  const first = join("first");
  await until(() => runs[0]);
  const left = callers.map(({ signal }) => assert.rejects(join("leaving", signal), { name: "AbortError" }));
  runs[0]?.end.resolve();
  await first;
  const { signal, end } = await until(() => runs[1]);
  callers[0].abort();
  assert.equal(signal.aborted, false);
  callers[1].abort();
  assert.equal(signal.aborted, true);
  await Promise.all(left);
  end.reject(signal.reason);
});

test("neither a failed read nor callers who have gone harm a later caller", async () => {
  const { runs, join } = reads();
  const failed = assert.rejects(join("first"), /the disk/);
  await until(() => runs[0]);
  const gone = new AbortController();
  const left = assert.rejects(join("leaving", gone.signal));
  gone.abort();
  const later = join("later");
  runs[0]?.end.reject(new Error("the disk"));
  const { names, signal, end } = await until(() => runs[1]);
  assert.deepEqual([names, signal.aborted], [["later"], false]);
  end.resolve();
  assert.deepEqual(await Promise.all([failed, left, later]), [undefined, undefined, 2]);
});
