import assert from "node:assert/strict";
import { test } from "node:test";
import { Budget } from "../../services/memory/budget.js";
import { Cache } from "../../services/memory/cache.js";
import { CACHES } from "../../services/memory/consumers.js";
import { budgetBytesOf, Governor } from "../../services/memory/governor.js";

const MIB = 2 ** 20;

/** A cache with `count` entries of a MiB each, of which "0" is the oldest. */
function filled(budget: Budget, count: number, name: keyof typeof CACHES = "records") {
  const unitsOf = (): number => Math.floor(MIB / CACHES[name].unitBytes);
  const cache = new Cache<string, number>(name, { budget, limit: count * unitsOf(), unitsOf });
  for (let at = 0; at < count; at++) cache.set(`${at}`, at);
  return cache;
}

test("I14: caches keep their own limits, and shrink together when work needs the memory", () => {
  const budget = new Budget(512 * MIB);
  const large = filled(budget, 80);
  const small = filled(budget, 20);
  large.set("80", 80);
  budget.fitCaches();
  assert.deepEqual([large.sizeBytes, small.sizeBytes, large.peek("0")], [80 * MIB, 20 * MIB, undefined]);
  large.get("1");
  {
    using _drawn = budget.draw("rewrite", (budget.availableBytes - 100 * MIB) / 1024);
    assert(budget.hasSpace("compaction"));
    budget.fitCaches();
    assert.deepEqual([large.sizeBytes, small.sizeBytes], [40 * MIB, 10 * MIB]);
    assert.deepEqual([large.peek("1"), large.peek("2")], [1, undefined]);
    using _step = budget.draw("compaction");
    assert(!budget.hasSpace("compaction"));
  }
  assert(Math.abs(budget.freeBytes - budget.availableBytes) < 1);
});

test("I14: a cache does not grow with the age of the process: entries that nobody uses go", () => {
  const budget = new Budget(512 * MIB);
  const cache = filled(budget, 10);
  const lasting = filled(budget, 10, "seenFiles");
  budget.nowMs = CACHES.records.idleMs;
  cache.get("3");
  budget.nowMs += 1;
  budget.fitCaches();
  assert.deepEqual([cache.sizeBytes, cache.peek("3"), lasting.peek("0")], [MIB, 3, 0]);
});

test("I14: the governor lets go of small and of emptied caches, which would pile up with each read and each pack", (t) => {
  const budget = new Budget(512 * MIB);
  const large = filled(budget, 2);
  const small = new Cache<string, number>("records", { budget, limit: MIB });
  small.set("a", 1);
  const shrink = t.mock.method(Cache.prototype, "shrink");
  const lookedAt = (): unknown[] => {
    shrink.mock.resetCalls();
    budget.fitCaches();
    return shrink.mock.calls.map((call) => call.this);
  };
  assert.deepEqual(lookedAt(), [large]);
  large.clear();
  assert.deepEqual([lookedAt(), lookedAt()], [[large], []]);
  large.set("again", 1);
  assert.deepEqual(lookedAt(), [large]);
});

test("a cache with a limit of 0 keeps nothing, and callers that ask at once share one read", async (t) => {
  const cache = new Cache<string, Buffer>("records", { limit: 0, unitsOf: ({ length }) => length });
  const read = t.mock.fn(async () => Buffer.from("bytes"));
  await Promise.all([cache.load("a", read), cache.load("a", read)]);
  assert.deepEqual([read.mock.callCount(), cache.get("a")], [1, undefined]);
});

test("I14: the fuller the process, the less garbage it may keep; at the limit it halves its caches and collects", () => {
  const budget = new Budget(512 * MIB);
  const cache = filled(budget, 64);
  const state = { rssMb: 0, nowMs: 0, percent: 0, collections: 0 };
  const governor = new Governor(budget, {
    usage: () => ({ rss: state.rssMb * MIB, heapUsed: 100 * MIB, external: 50 * MIB }),
    nowMs: () => state.nowMs,
    letHeapGrow: (percent) => Object.assign(state, { percent }),
    collect: () => Object.assign(state, { collections: state.collections + 1, nowMs: state.nowMs + 200 }),
    trim: () => undefined,
  });
  const look = (rssMb: number, laterMs = 100) => {
    Object.assign(state, { rssMb, nowMs: state.nowMs + laterMs });
    governor.poll();
    return [state.percent, budget.isTight, state.collections, cache.sizeBytes / MIB];
  };
  assert.deepEqual(look(300), [100, false, 0, 64]);
  assert.deepEqual(look(390), [40, true, 0, 64]);
  assert.deepEqual(look(470), [20, true, 1, 32]);
  assert.deepEqual(look(470, 1_500), [20, true, 1, 32], "collections take a tenth of the time at most");
  assert.deepEqual(look(470, 500), [20, true, 2, 16]);
  assert.deepEqual(look(250), [100, false, 2, 16]);
});

test("the budget is the setting, or less in a smaller cgroup", () => {
  const inCgroups = [0, 2 ** 64, 2048 * MIB, 400 * MIB].map((limit) => budgetBytesOf(512 * MIB, limit) / MIB);
  assert.deepEqual(inCgroups, [512, 512, 512, 360]);
});
