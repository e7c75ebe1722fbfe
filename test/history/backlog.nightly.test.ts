/** Compaction catches up with a backlog of many batches, in work that grows with the backlog. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Site } from "./each-step.js";
import { assertClosed, keptOf, upTo } from "./kept.js";
import { write } from "./scenario.js";

const REVISIONS = 240;
/** About a fifth of their records. */
const BATCH_BYTES = 24_000;

/** Replicas write one after the other. Then a new one compacts all in small batches. */
async function catchUp(site: Site, replicas: number): Promise<{ batches: number; reads: number }> {
  for (let replica = 0, revision = 1; replica < replicas; replica++) {
    const engine = await site.survivor();
    for (const _ of upTo(REVISIONS / replicas)) await write(engine, revision++);
  }
  let reads = 0;
  const turn = async (call: string, at: string) => {
    if (call === "read" && at.startsWith("journal/")) reads += 1;
  };
  const last = await site.start({ turn });
  await last.survivor.poll();
  const { history } = last;
  const before = { reads, generation: (await history.manifests.current()).manifest.generation };
  await history.maintain("packing", undefined, async (run) => {
    run.steps.recordBytesMax = BATCH_BYTES;
    await run.compact();
  });
  const { generation, packs } = (await history.manifests.current()).manifest;
  const cost = { batches: packs.length, reads: reads - before.reads };
  assert(generation > before.generation + 3, "the batches are not small");
  assert.equal(
    packs.reduce((sum, { changes }) => sum + changes, 0),
    2 * REVISIONS,
  );
  await assertClosed(history);
  assert.deepEqual(await keptOf(last, "a"), upTo(REVISIONS));
  return cost;
}

test("the way back from the baton of a busy path takes no read for each revision", async (t) => {
  using _alive = setInterval(() => undefined, 1000);
  using site = new Site();
  const { reads } = await catchUp(site, 1);
  t.diagnostic(`${reads} reads`);
  assert(reads < REVISIONS / 3, `${reads} reads`);
});

test("the journals of many restarts fill at least half of each batch", async (t) => {
  using _alive = setInterval(() => undefined, 1000);
  using one = new Site();
  using many = new Site();
  const { batches: least } = await catchUp(one, 1);
  const { batches } = await catchUp(many, 12);
  t.diagnostic(`${batches} batches, and ${least} for one journal`);
  assert(batches <= 2 * least, `${batches} batches, and ${least} for one journal`);
});
