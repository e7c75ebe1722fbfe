/** A large transaction is all or nothing, whatever happens at any of its steps. The volume is simulated. */
import assert from "node:assert/strict";
import { atEachStep, type Site, type Work } from "../history/each-step.js";
import { FakeRedis } from "../sim/fake-redis.js";
import { checkRetry, checkWhole, deploy, prepare } from "./scenario.js";

const DEPLOY: Work = {
  // A publication relies on renames that survive whole or not at all (docs/internals/large-transactions.md).
  isJournaling: true,
  prepare,
  async follow(engine, tell) {
    await deploy(engine);
    tell("deployed");
    // One more step, so that a cut comes right after the answer, too.
    await engine.volume.syncDirectory(engine.volume.control("uploads"));
  },
};

/** It has another Redis, so no lease keeps it from the stopped replica. */
function survivorOf(site: Site) {
  site.redis = new FakeRedis(Date.now);
  return site.survivor();
}

atEachStep("I1/I17: a power cut at any step leaves all or nothing", DEPLOY, 7, async ({ site, step, answered }) => {
  site.cut(step);
  const next = await site.survivor();
  await checkRetry(next, await checkWhole(next, answered.includes("deployed")));
  assert.deepEqual(site.warned, []);
});

atEachStep(
  "I3: so does a replica that stops, is taken for dead, and goes on late",
  DEPLOY,
  11,
  async ({ site, answered, resume }) => {
    const next = await survivorOf(site);
    await checkRetry(next, await checkWhole(next, answered.includes("deployed")), resume);
  },
);

atEachStep("I1: what a survivor has published outlasts a power cut", DEPLOY, 13, async ({ site, step, answered }) => {
  const hasCommitted = await checkWhole(await survivorOf(site), answered.includes("deployed"));
  site.cut(step);
  assert.equal(await checkWhole(await site.survivor(), hasCommitted), hasCommitted);
});
