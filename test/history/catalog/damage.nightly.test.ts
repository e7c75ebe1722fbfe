/** The tables of the catalog beside verification, retention, a repair, the mirror and a rebuild. */

import assert from "node:assert/strict";
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { SafefileClient } from "@safefile/client";
import { Site } from "../../integrity/repair/site.js";
import { findingsOf, mirrored, Origin } from "../../mirror/rebuild/origin.js";
import { Cleanup } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";
import { tempVolume } from "../../support/volume.js";
import { listOf } from "../packs/fixture.js";
import { longExcludes } from "./fixture.js";

const NAMES = ["s1", "s2", "s3", "s4"];

async function fill(client: SafefileClient): Promise<void> {
  await client.setRetention([{ path: "", keepLast: 1 }]);
  for (const name of NAMES) {
    await client.write("customer/file", name);
    await client.snapshots.create("customer", name, { exclude: longExcludes(name) });
  }
}

async function assertWhole(client: SafefileClient): Promise<void> {
  await client.applyRetention();
  for (const snapshot of NAMES) {
    const chunks = await Array.fromAsync(await client.history.download("customer/file", { snapshot }));
    assert.equal(Buffer.concat(chunks).toString(), snapshot);
  }
  assert.deepEqual(await findingsOf(client), []);
}

const tablesIn = (root: string): string[] => globSync(`${root}/.safefile/history/catalog/*`).sort();

async function filledSite(t: TestContext): Promise<Site> {
  const cleanup = Cleanup.of(t);
  const site = new Site(await tempVolume(cleanup), (await startRedis({ cleanup })).url);
  await using served = await site.serve();
  await fill(served.client);
  assert.equal(tablesIn(site.root).length, 2);
  return site;
}

test("verification writes a damaged copy of a table again", async (t) => {
  const site = await filledSite(t);
  const [first = "", second = ""] = tablesIn(site.root);
  writeFileSync(first, "damaged");
  await using served = await site.serve();
  assert.match(`${await findingsOf(served.client)}`, /table of snapshots history\/catalog\/\S+ is damaged or missing/);
  await listOf(served.client.verifyStore());
  assert.deepEqual(readFileSync(first), readFileSync(second));
  await assertWhole(served.client);
});

test("without a table, retention removes nothing and writes go on. A repair names the loss", async (t) => {
  const site = await filledSite(t);
  for (const file of tablesIn(site.root)) rmSync(file);
  {
    await using served = await site.serve();
    const { client } = served;
    await client.write("customer/file", "later");
    await assert.rejects(client.applyRetention(), /table of snapshots/);
    await assert.rejects(client.snapshots.create("customer", "s1"), /table of snapshots/);
    assert.equal((await listOf(client.revisions("customer/file"))).length, 5);
    assert.match(`${await findingsOf(client)}`, /So is its copy.*repair/);
  }
  assert.match(JSON.stringify((await site.repair()).losses), /[34] of the snapshots/);
  await using served = await site.serve();
  await served.client.snapshots.create("customer", "s1");
  assert.deepEqual(await findingsOf(served.client), []);
});

test("the mirror has the tables, sealed, for a repair and for a rebuild", async (t) => {
  const origin = await Origin.make(Cleanup.of(t), { isEncrypted: true });
  const inMirror = () => globSync(`${origin.mirror}/objects/*-catalog`);
  {
    await using served = await origin.serve();
    await fill(served.client);
    rmSync(tablesIn(origin.root)[0]!);
    await mirrored(served.client);
    await served.client.pruneMirror();
    assert.equal(inMirror().length, 1);
    assert.ok(!readFileSync(inMirror()[0]!).includes(readFileSync(tablesIn(origin.root)[0]!).subarray(20, 60)));
  }
  const earlier = await origin.rebuild({ snapshot: "s2" });
  assert.equal(readFileSync(`${earlier.root}/customer/file`, "utf8"), "s2");
  const { root, losses } = await origin.rebuild();
  assert.deepEqual([losses, tablesIn(root).length], [[], 2]);
  {
    await using rebuilt = await origin.serve(root);
    await assertWhole(rebuilt.client);
  }

  for (const file of tablesIn(origin.root)) rmSync(file);
  assert.deepEqual((await origin.site().repair()).losses, []);
  await using served = await origin.serve();
  await assertWhole(served.client);

  writeFileSync(inMirror()[0]!, "damaged");
  const damaged = await origin.rebuild();
  assert.match(`${damaged.losses}`, /[34] of the snapshots/);
  assert.equal(readFileSync(`${damaged.root}/customer/file`, "utf8"), "s4");
});
