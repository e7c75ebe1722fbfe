import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

test("revisions that borrow are compared, exported, restored and rolled back, in the journal and in a pack", async (t) => {
  const { client, volume } = await startWorld(Cleanup.of(t));
  const first = Buffer.from(Array.from({ length: 20_000 }, (_, line) => `line ${line}\n`).join(""));
  await client.write("tree/log", first);
  const operation = (await client.append("tree/log", Buffer.from("second\n"))).result.operationId;
  await client.append("tree/log", Buffer.from("third\n"));
  const second = Buffer.concat([first, Buffer.from("second\n")]);
  const live = () => readFileSync(`${volume}/tree/log`);
  for (const isPacked of [false, true]) {
    if (isPacked) await client.applyRetention();
    assert.match((await client.diff("tree/log", { base: 2, target: 3 })).diff, /\n second\n\+third\n$/);
    const { bytes } = await client.readRevision("tree/log", 3, { offset: first.length - 3, limit: 12 });
    assert.equal(Buffer.from(bytes).toString(), "99\nsecond\nth");
    const archive = await (await client.exportTree("tree", { asOf: { operation } })).bytes(1024 * 1024);
    assert(Buffer.from(archive).includes(second));
    const { restoreId } = await client.startRestore("tree", { tree: true, asOf: { operation } });
    for await (const _event of client.watchRestore(restoreId));
    assert(live().equals(second));
    await client.rollback("tree/log", 3);
    assert(live().equals(Buffer.concat([second, Buffer.from("third\n")])));
  }
});
