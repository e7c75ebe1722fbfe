/** A block fails for long enough to be salvaged, and then reads again. Its original in `found/` has all (I18). */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { afterEach, type TestContext, test } from "node:test";
import type { SafefileClient } from "@safefile/client";
import { listOf, noise } from "../history/packs/fixture.js";
import { failReads, forgetBadSectors } from "./bad-sectors.js";
import { start } from "./repair/repairs.js";
import type { Site } from "./repair/site.js";
import { stored } from "./verify/store.js";

afterEach(forgetBadSectors);

const bytesOf = (revision: number, sizeBytes = 20_000): Buffer => noise(`a ${revision}`, sizeBytes);
const REVISIONS = [1, 2, 3];

/** Fails the block of `file` that has the middle of `bytes`. */
function failBlockOf(file: string, bytes: Buffer): void {
  const at = readFileSync(file).indexOf(bytes.subarray(bytes.length / 2).subarray(0, 32));
  assert(at >= 0);
  failReads(file, { from: at, to: at + 1 });
}

const leftBy = async (client: SafefileClient): Promise<string[]> =>
  (await listOf(client.verifyStore())).flatMap(({ event }) =>
    event.case === "finding" && !event.value.repaired ? event.value.message : [],
  );

async function assertAllRead(client: SafefileClient, sizeBytes?: number): Promise<void> {
  for (const each of REVISIONS) assert(bytesOf(each, sizeBytes).equals((await client.readRevision("a", each)).bytes));
}

async function filled(t: TestContext, isPacked: boolean, sizeBytes?: number) {
  const { root, site } = await start(t, { leaseMs: 5_000, inlineBytesMax: 16_384 });
  await using served = await site.serve();
  for (const each of REVISIONS) await served.client.write("a", bytesOf(each, sizeBytes));
  if (isPacked) await served.client.applyRetention();
  const removeOriginals = (): void => {
    assert.notDeepEqual(stored(root, "found/*"), []);
    for (const file of stored(root, "found/*")) rmSync(file);
  };
  return { root, site, removeOriginals, pack: stored(root, "history/packs/*[0-9]")[0]! };
}

async function assertLoses(site: Site): Promise<void> {
  assert.notDeepEqual((await site.repair()).losses, []);
  forgetBadSectors();
}

test("reads heal a salvaged pack, also its directory", async (t) => {
  const { site, pack } = await filled(t, true);
  const sound = readFileSync(pack);
  failReads(pack, { from: 30_000 });
  await assertLoses(site);
  assert(!sound.equals(readFileSync(pack)));
  await using served = await site.serve();
  await assertAllRead(served.client);
  assert(sound.equals(readFileSync(pack)));
});

test("a read heals a salvaged object before it passes zeros on", async (t) => {
  const { root, site } = await filled(t, false);
  failBlockOf(stored(root, "objects/*/*")[0]!, bytesOf(1));
  await assertLoses(site);
  await using served = await site.serve();
  await assertAllRead(served.client);
});

test("an object that was repaired takes nothing from its original", async (t) => {
  const { root, site } = await filled(t, false);
  await using served = await site.serve();
  const bytes = bytesOf(4).fill(0, 4096, 8192);
  const { operationId } = await served.client.write("zeros", bytes);
  const object = stored(root, `objects/*/${operationId}.*`)[0]!;
  failReads(object, { from: 12_288, to: 12_289 });
  writeFileSync(object, Buffer.from(bytes).fill(1, 4096, 8192), { flag: "r+" });
  rmSync(`${root}/zeros`);
  await leftBy(served.client);
  await served.client.write("copy", bytes);
  await leftBy(served.client);
  forgetBadSectors();
  assert.equal(stored(root, "found/*").length, 1);
  assert(bytes.equals((await served.client.readRevision("zeros", 1)).bytes));
});

test("a repair heals a salvaged pack and segment, but not in a dry run", async (t) => {
  const { root, site, pack, removeOriginals } = await filled(t, true, 10_000);
  {
    await using served = await site.serve();
    for (const path of ["b", "c"]) await served.client.write(path, noise(path, 10_000));
  }
  failBlockOf(pack, bytesOf(1, 10_000));
  failBlockOf(stored(root, "journal/*/*").at(-1)!, noise("b", 10_000));
  await assertLoses(site);
  const salvaged = readFileSync(pack);
  assert.equal((await site.repair(true)).steps.filter((step) => step.startsWith("heal")).length, 2);
  assert(salvaged.equals(readFileSync(pack)));
  assert.deepEqual((await site.repair()).losses, []);
  removeOriginals();
  await using served = await site.serve();
  await assertAllRead(served.client, 10_000);
  assert(noise("b", 10_000).equals((await served.client.readRevision("b", 1)).bytes));
});

test("a segment is not healed once a change has taken the number of a lost revision", async (t) => {
  const { root, site } = await filled(t, false, 10_000);
  const segment = stored(root, "journal/*/*").at(-1)!;
  const from = readFileSync(segment).indexOf(bytesOf(2, 10_000).subarray(5_000, 5_032));
  failReads(segment, { from, to: from + 12_288 });
  await site.repair();
  {
    await using served = await site.serve();
    assert.equal((await served.client.write("a", bytesOf(9))).file?.revision, 4n, "two lost revisions count as one");
  }
  forgetBadSectors();
  assert(!(await site.repair()).steps.some((step) => step.startsWith("heal")));
});

test("a content that a rewrite has given up reads from the original, and a verification stores it again", async (t) => {
  const { root, site, pack, removeOriginals } = await filled(t, true);
  await using served = await site.serve();
  const { client } = served;
  failBlockOf(pack, bytesOf(1));
  assert.notDeepEqual(await leftBy(client), []);
  assert.equal(stored(root, "history/packs/*[0-9]").length, 2, "the pack was written again");
  await assert.rejects(client.readRevision("a", 1), { reason: "REVISION_CORRUPT" });
  forgetBadSectors();
  rmSync(pack);
  await assertAllRead(client);
  assert.deepEqual(await leftBy(client), []);
  removeOriginals();
  await assertAllRead(client);
});
