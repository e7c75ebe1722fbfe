/** Maintenance loses nothing, whatever happens at any of its steps. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Sweep } from "../../services/history/compaction/sweep.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { RevisionRemovedError } from "../../services/read/query/removed.js";
import type { Engine } from "../../services/replica/wiring/engine.js";
import { toRemove, toWrite, USUAL } from "../support/core.js";
import { atEachStep, Site, type Work } from "./each-step.js";
import { forgetAtOnce, numbersOf, purge } from "./forget/fixture.js";
import { assertHeads, assertTidy, keptOf, policy, prune, upTo } from "./kept.js";
import { check, checkAgain, checkRequest, follow, prepare, write } from "./scenario.js";

const SCENARIO = { prepare, follow };

atEachStep(
  "H1-H8: a power cut at any step loses nothing and leaks nothing",
  SCENARIO,
  1,
  async ({ site, step, answered }) => {
    site.cut(step);
    const next = await site.survivor();
    await check(next, answered);
    await checkRequest(next);
    assert.deepEqual(site.warned, []);
  },
);

atEachStep(
  "H8: nor does a kill, then a power cut when the next replica first removes a source",
  SCENARIO,
  2,
  async ({ site, step, answered }) => {
    const removed = Promise.withResolvers<void>();
    let isRemoved = false;
    const turn = async (call: string, at: string): Promise<void> => {
      if (isRemoved && call === "sync") {
        removed.resolve();
        await new Promise(() => undefined);
      }
      isRemoved ||= call === "unlink" && /objects|journal|history/.test(at);
    };
    await Promise.race([removed.promise, (await site.start({ turn })).history.compact()]);
    site.cut(step);
    await check(await site.survivor(), answered);
  },
);

atEachStep(
  "H1-H8: nor does a replica that stops at any step, is taken for dead, and goes on late",
  SCENARIO,
  2,
  async ({ site, answered, resume }) => {
    const next = await site.survivor();
    await check(next, answered);
    await checkRequest(next);
    assert.deepEqual(site.warned, []);
    await resume();
    await checkAgain(next, answered.includes("written") ? 6 : 4);
  },
);

atEachStep(
  "H1-H8: nor does a volume that is full from any step on",
  SCENARIO,
  3,
  async ({ site, answered, resume }) => {
    site.disk.isFull = true;
    await resume();
    site.disk.isFull = false;
    await check(await site.survivor(), answered);
  },
);

/** Merges of head tables, a build of them, and retention by `due`. */
const MAINTENANCE: Work = {
  prepare: async (engine) => {
    await engine.history.setPolicies(() => [policy({ last: 2 })]);
    await write(engine, 1);
    await engine.history.compact();
    for (const revision of upTo(4, 2)) await write(engine, revision);
  },
  follow: async (engine) => {
    await engine.history.runPeriodic();
    await engine.history.buildHeads();
    await engine.history.compact({ mergeAll: true });
  },
};

atEachStep(
  "H12-H14: nor does a power cut at any step of the work on head tables",
  MAINTENANCE,
  5,
  async ({ site, step }) => {
    site.cut(step);
    const next = await site.survivor();
    await assertHeads(next.history);
    await next.history.runPeriodic();
    assert.deepEqual(await keptOf(next, "a"), [3, 4]);
    await next.history.compact();
    await assertTidy(next);
    assert.deepEqual(site.warned, []);
  },
);

async function change(engine: Engine, intent: ReturnType<typeof toWrite>) {
  const { receipt } = await engine.submit({ ...USUAL, intents: [intent] });
  await engine.announcer.drained(USUAL.signal);
  return receipt.record?.changes[0]?.revision;
}

/** Two packs have the path `gone`, whose revision 3 is its deletion. */
async function prepareDeleted(engine: Engine): Promise<void> {
  for (const revision of upTo(2)) {
    await write(engine, revision);
    await change(engine, toWrite("gone", `secret ${revision}`));
    if (revision === 1) await engine.history.compact();
  }
  await change(engine, toRemove("gone"));
  await write(engine, 3);
}

const PURGING: Work = {
  prepare: prepareDeleted,
  follow: async (engine) => {
    await purge(engine, "a", { revision: 2 });
    await purge(engine, "gone");
  },
};

atEachStep("H16: a power cut at any step of a purge loses nothing else", PURGING, 13, async ({ site, step }) => {
  site.cut(step);
  const next = await site.survivor();
  assert.deepEqual(await keptOf(next, "b"), [1, 2, 3]);
  assert.match((await keptOf(next, "a")).join(), /^1,(2,)?3$/);
  await purge(next, "a", { revision: 2 });
  if ((await numbersOf(next, "gone")).length > 0) await purge(next, "gone");
  assert.deepEqual(await keptOf(next, "a"), [1, 3]);
  assert.equal(await change(next, toWrite("gone", "new")), 1);
  await next.history.compact();
  await assertTidy(next);
  assert.deepEqual(site.warned, []);
});

const FORGETTING: Work = {
  prepare: async (engine) => {
    await prepareDeleted(engine);
    await engine.history.compact();
    await forgetAtOnce(engine);
  },
  follow: (engine) => prune(engine),
};

atEachStep(
  "H16: a write at any step of forgetting follows all of the old file or none, also after a power cut",
  FORGETTING,
  3,
  async ({ site, step, resume }) => {
    const revision = await change(await site.start(), toWrite("gone", "new"));
    assert(revision === 1 || revision === 4);
    if (step % 2 === 0) assert.equal(await resume(), undefined);
    site.cut(step);
    const next = await site.survivor();
    await next.history.compact();
    assert.deepEqual(await numbersOf(next, "gone"), upTo(revision));
    await assertTidy(next);
    assert.deepEqual(site.warned, []);
  },
);

const PRUNING: Work = {
  prepare: async (engine) => {
    for (const revision of upTo(6)) await write(engine, revision);
    await engine.history.setPolicies(() => [policy({ last: 2 })]);
  },
  follow: (engine) => prune(engine),
};

atEachStep("H4: a pin at any step of retention is refused or kept", PRUNING, 1, async ({ site, resume }) => {
  const other = await site.start({ losesReply: (call) => call === "rename" });
  const refusal = await other.history.pin("a" as FilePath, 3, true).catch((error: unknown) => error);
  assert.equal(await resume(), undefined);
  assert.deepEqual(await keptOf(other, "a"), refusal instanceof RevisionRemovedError ? [5, 6] : [3, 5, 6]);
});

atEachStep(
  "H5: a policy that keeps all, set at any step of retention, holds from its answer on",
  PRUNING,
  2,
  async ({ site, resume }) => {
    const other = await site.start();
    await other.history.setPolicies(() => []);
    const kept = await keptOf(other, "a");
    assert.equal(await resume(), undefined);
    assert.deepEqual(await keptOf(other, "a"), kept);
  },
);

test("H11: a replay leaves out a stopped record whose neighbours were removed", async () => {
  using _alive = setInterval(() => undefined, 1000);
  using site = new Site();
  const one = await site.start();
  await write(one, 1);
  const { record } = await write(one, 2);
  // The record of a rival that lost its batons to revision 2, in a journal without a checkpoint.
  const rival = await site.start();
  assert(record);
  const changes = record.changes.map((change) => ({ ...change, epoch: change.epoch - 1 }));
  await rival.journals.append({ ...record, changes, operation: rival.incarnation.nextOperation(), requestId: "rival" });
  for (const revision of upTo(6, 3)) await write(one, revision);
  await one.history.setPolicies(() => [policy({ last: 2 })]);
  await one.history.pin("a" as FilePath, 3, true);
  await prune(one);
  site.cut(1);
  await checkAgain(await site.survivor(), 6);
  assert.deepEqual(site.warned, []);
});

atEachStep("H1: a sweep by another replica spares what is about to count", PRUNING, 3, async ({ site, resume }) => {
  const other = await site.start();
  await new Sweep(Reflect.get(other.history, "dependencies")).run(Date.now());
  assert.equal(await resume(), undefined);
  assert.deepEqual(await keptOf(other, "a"), [5, 6]);
});
