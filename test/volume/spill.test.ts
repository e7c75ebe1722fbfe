import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { eachOf } from "../../services/model/async/each.js";
import { byText } from "../../services/model/async/event-loop.js";
import { Spill } from "../../services/volume/spill/spill.js";
import type { Volume } from "../../services/volume/volume.js";
import { all } from "../support/all.js";
import { ioError, World } from "../support/core.js";
import { spillFrom } from "../support/small-spills.js";

spillFrom(40);
/** In no order, and each key twice. */
const ITEMS = Array.from({ length: 1_500 }, (_, at) => ({ key: String((at * 7_919) % 750), at: BigInt(at) }));
const byKey = (one: { key: string }, other: { key: string }) => byText(one.key, other.key);

async function volumeOf(t: TestContext) {
  const world = await World.start(t);
  const { volume } = await world.core();
  const failing = (code: string): Volume =>
    Object.assign(Object.create(volume), { create: () => Promise.reject(ioError(code)) });
  return { volume, failing, names: () => readdirSync(`${world.root}/.safefile/fenced`).join() };
}

test("collections that spill", async (t) => {
  const { volume, failing, names } = await volumeOf(t);

  await t.test("I14: a list keeps its order or sorts stably, reads twice, and its file has no name", async () => {
    await using spill = new Spill(volume, (bytes) => assert.fail(`it holds ${bytes} bytes`));
    const plain = await spill.listOf(ITEMS);
    const sorted = await spill.listOf(plain, byKey);
    for (const _ of [1, 2]) assert.deepEqual([await all(plain), await all(sorted)], [ITEMS, ITEMS.toSorted(byKey)]);
    assert.doesNotMatch(names(), /spill/);
    const { fileBytes } = spill;
    plain[Symbol.dispose]();
    await spill.listOf(ITEMS);
    assert(fileBytes > 0 && spill.fileBytes === fileBytes, "freed pages are used again");
  });

  await t.test("a map loses none of the updates that overlap", async () => {
    await using spill = new Spill(volume);
    const map = spill.map<string, number>();
    await eachOf(ITEMS, 50, ({ key }) => map.update(key, (count = 0) => count + 1));
    const keys = [...new Set(ITEMS.map(({ key }) => key))].sort();
    for (const key of keys.splice(100, 300)) assert.equal(await map.delete(key), 2);
    assert.deepEqual([map.size, await all(map)], [keys.length, keys.map((key) => [key, 2])]);
  });

  await t.test("I20: on a full volume the pages stay in memory", async () => {
    await using spill = new Spill(failing("ENOSPC"));
    assert.deepEqual([await all(await spill.listOf(ITEMS)), spill.isVolumeFull], [ITEMS, true]);
  });

  await t.test("a list that has lost a page does not read", async () => {
    await using spill = new Spill(failing("EIO"));
    const list = spill.list();
    await assert.rejects(list.pushAll(ITEMS), { code: "EIO" });
    await assert.rejects(all(list), { code: "EIO" });
  });
});
