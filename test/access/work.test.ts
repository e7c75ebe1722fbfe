import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { HeavyReads } from "../../services/admission/heavy-reads.js";
import { Work } from "../../services/admission/work.js";
import { type LoopOwner, loopOwners, yieldIfDue } from "../../services/model/async/event-loop.js";
import { until } from "../support/eventually.js";

const SECOND = 1_000_000;

test("a caller with much work gives way only while a caller with little has a pressing call", () => {
  let nowMs = 0;
  const work = new Work(() => nowMs);
  using heavy = work.begin("dashboards", {}, true);
  heavy.charge(SECOND);
  const givesWay = () => {
    nowMs += 1;
    return heavy.givesWay;
  };
  using _own = work.begin("dashboards", {}, true);
  using _watch = work.begin("bank", {}, false);
  assert.equal(givesWay(), false);
  {
    using light = work.begin("bank", {}, true);
    assert.deepEqual([givesWay(), light.givesWay], [true, false]);
    assert(light.rankMs < work.begin("dashboards", {}, false).rankMs);
  }
  assert.equal(givesWay(), false);
  using _waiting = work.begin("bank", {}, true);
  nowMs += 1_000;
  assert.equal(givesWay(), false);
  work.charge("bank", SECOND);
  using _equal = work.begin("bank", {}, true);
  assert.equal(givesWay(), false);
});

test("old work is forgotten, and without identities each connection is a caller", () => {
  let nowMs = 0;
  const work = new Work(() => nowMs);
  using heavy = work.begin("", {}, true);
  heavy.charge(SECOND);
  using _light = work.begin("", {}, true);
  assert.equal(heavy.givesWay, true);
  nowMs += 20_000;
  using _later = work.begin("", {}, true);
  assert.equal(heavy.givesWay, false);
});

test("a loop that gives way has shorter slices, pays for them, and still ends beside other loops", async (t) => {
  let nowMs = performance.now();
  t.mock.method(performance, "now", () => nowMs);
  const turnsOf = async (givesWay: boolean) => {
    const paid = { turns: 0, units: 0 };
    const charge = (units: number) => {
      paid.units += units;
    };
    const owner: LoopOwner = { givesWay, rankMs: 0, charge };
    await loopOwners.run(owner, async () => {
      for (let step = 0; step < 400; step++) {
        nowMs += 0.05;
        const yielded = yieldIfDue();
        if (yielded) paid.turns += 1;
        await yielded;
      }
    });
    return paid;
  };
  const [usual, short] = await Promise.all([turnsOf(false), turnsOf(true)]);
  assert(short.turns > 8 * usual.turns, JSON.stringify([usual, short]));
  for (const { units } of [usual, short]) assert(units > 10_000 && units < 40_000, `${units}`);
});

test("heavy reads queue by rank, while light reads and background work pass", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const queue = new HeavyReads();
  const started: string[] = [];
  const ends = new Map<string, () => void>();
  const read = (name: string, rankMs: number | undefined, paths = 1_000) =>
    loopOwners.run(rankMs === undefined ? undefined : { rankMs, givesWay: false, charge: () => undefined }, () =>
      queue.run(paths, () => new Promise<void>((end) => started.push(name) && ends.set(name, end))),
    );
  const all = [read("a", 5), read("b", 5), read("c", 5), read("late", 9), read("last", 9), read("early", 1)];
  all.push(read("light", 9, 10), read("job", undefined));
  assert.deepEqual(started.splice(0), ["a", "b", "c", "light", "job"]);
  ends.get("a")?.();
  while (started.length === 0) await setImmediate();
  assert.deepEqual(started.splice(0), ["early"]);
  // Batches that hang do not keep their slots.
  t.mock.timers.tick(1_000);
  t.mock.timers.reset();
  await until(() => started.length === 2);
  assert.deepEqual(started, ["late", "last"]);
  for (const end of ends.values()) end();
  await Promise.all(all);
});
