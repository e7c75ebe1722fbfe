import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Scheduler } from "../../services/scheduler/scheduler.js";
import type { HistoryTaskName } from "../../services/scheduler/table.js";
import { giveWay, giveWayIfPausable, pausably, waitInTask } from "../../services/scheduler/waits.js";

/** A scheduler whose history a prune has, until `open`. */
function held() {
  const scheduler = new Scheduler();
  const gate = Promise.withResolvers<void>();
  const done: string[] = [];
  const first = scheduler.run("prune", undefined, () => gate.promise);
  const queue = (name: HistoryTaskName, signal?: AbortSignal) =>
    scheduler.run(name, signal, async () => done.push(name));
  return { scheduler, first, done, queue, open: gate.resolve };
}

test("tasks get the history by priority, and then in the order of arrival", async () => {
  const { done, queue, open } = held();
  const all = (["packing and retention", "purge", "batch of a capture", "packing"] as const).map((name) => queue(name));
  open();
  await Promise.all(all);
  assert.deepEqual(done, ["batch of a capture", "packing", "purge", "packing and retention"]);
});

test("a task of low priority is passed for a limited time, and then keeps the history for a while", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const { scheduler, done, queue, open } = held();
  const low = scheduler.run("packing and retention", undefined, async () => {
    await giveWay();
    done.push("first step");
    nowMs += 1_000;
    await giveWay();
    done.push("second step");
  });
  await turn();
  nowMs += 5_000;
  const high = queue("packing");
  await turn();
  open();
  await Promise.all([low, high]);
  assert.deepEqual(done, ["first step", "packing", "second step"]);
});

test("an abort ends the wait for the history at once, and the others go on", async () => {
  const { scheduler, done, queue, open } = held();
  const stop = new AbortController();
  const second = queue("purge", stop.signal);
  const third = queue("repair of the store");
  await turn();
  stop.abort(new Error("the caller has left"));
  await assert.rejects(second, /has left/);
  open();
  await third;
  assert.deepEqual([done, scheduler.list()], [["repair of the store"], []]);
});

test("a task has the history neither while it waits for a replica nor for a task, also after a failure", async () => {
  const scheduler = new Scheduler();
  const noted = Promise.withResolvers<void>();
  const purge = scheduler.run("purge", undefined, async () => {
    await waitInTask("note", () => noted.promise).catch(() => undefined);
    await scheduler.run("packing", undefined, async () => undefined);
    const waiting = scheduler.start("prune", async () => undefined);
    await turn();
    const list = scheduler.list();
    return { list, waiting };
  });
  await scheduler.run("prune", undefined, async () => noted.reject(new Error("a replica hangs")));
  const { list, waiting } = await purge;
  await waiting;
  assert.deepEqual(
    list.map(({ name, awaited }) => [name, awaited?.what]),
    [
      ["purge", undefined],
      ["prune", 'the history, which "purge" has'],
    ],
  );
});

test("a task pauses only in a step that may, and only for a higher priority", async () => {
  const scheduler = new Scheduler();
  const done: string[] = [];
  const arrive = (name: HistoryTaskName) => scheduler.start(name, async () => done.push(name));
  const others = await scheduler.run("prune", undefined, async () => {
    const others = [arrive("purge")];
    await pausably(async () => {
      await turn();
      await giveWayIfPausable();
      done.push("beside an equal");
      others.push(arrive("packing"));
      await turn();
      await giveWayIfPausable();
      done.push("resumed");
    });
    others.push(arrive("batch of a capture"));
    await turn();
    await giveWayIfPausable();
    done.push("ended");
    return others;
  });
  await Promise.all(others);
  assert.deepEqual(done, ["beside an equal", "packing", "purge", "resumed", "ended", "batch of a capture"]);
});

test("all steps of a task that run side by side pause together", async () => {
  const scheduler = new Scheduler();
  const done: string[] = [];
  await scheduler.run("prune", undefined, async () => {
    void scheduler.start("packing", () => turn().then(() => done.push("packing")));
    await turn();
    const step = async (name: string): Promise<void> => {
      await giveWay();
      done.push(name);
    };
    await Promise.all(["one", "other"].map(step));
  });
  assert.deepEqual([done[0], done.length], ["packing", 3]);
});

test("single tasks run one at a time, and one that would wait for another is refused", async () => {
  const scheduler = new Scheduler();
  const gate = Promise.withResolvers<void>();
  const both = [1, 2].map(() => scheduler.run("instant", undefined, () => waitInTask("note", () => gate.promise)));
  await turn();
  assert.deepEqual(
    scheduler.list().map(({ awaited }) => awaited?.what),
    ["a replica to confirm that its earlier changes have ended", "an earlier instant"],
  );
  gate.resolve();
  await Promise.all(both);
  const nested = scheduler.run("instant", undefined, () => scheduler.run("instant", undefined, async () => undefined));
  await assert.rejects(nested, /"instant" would wait for "instant"/);
});
