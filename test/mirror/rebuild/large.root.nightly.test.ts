/** Large files of every origin come back from a mirror, in a directory and in S3. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { glob } from "node:fs/promises";
import { test } from "node:test";
import { PACKED_BYTES_MAX } from "../../../services/history/packs/content-pack.js";
import { bytesIn, contentPacksOf } from "../../history/large/fixture.js";
import { listOf, noise } from "../../history/packs/fixture.js";
import { flip, stored } from "../../integrity/verify/store.js";
import { Cleanup } from "../../support/cleanup.js";
import { startS3, whyNoS3 } from "../s3.js";
import { findingsOf, mirrored, Origin } from "./origin.js";

const SIZE_BYTES = 2 * PACKED_BYTES_MAX + 1;
const NAMES = ["written", "found/captured", "tree/sent"];

async function fill(origin: Origin, mirrorUrl: string): Promise<void> {
  await using served = await origin.serve(origin.root, { mirrorUrl });
  const { client } = served;
  await client.write("written", noise("written", SIZE_BYTES));
  mkdirSync(`${origin.root}/found`);
  writeFileSync(`${origin.root}/found/captured`, noise("found/captured", SIZE_BYTES));
  await client.captures.run("found");
  await client.changeTree([{ action: "write", path: "tree/sent", data: noise("tree/sent", SIZE_BYTES) }]);
  await mirrored(client);
  await client.write("written", Buffer.from("later"));
  await client.applyRetention();
  await mirrored(client);
  assert.equal(contentPacksOf(origin.root).length, 3);
  assert(bytesIn(stored(origin.root, "history/packs/*")) < 64 * 1024);
}

for (const kind of ["a directory", "S3"])
  test(`a rebuild from ${kind} has every large revision`, { skip: kind === "S3" && whyNoS3() }, async (t) => {
    const cleanup = Cleanup.of(t);
    const origin = await Origin.make(cleanup, { isEncrypted: true });
    const from = kind === "S3" ? (await startS3(cleanup)).urlOf("large") : origin.url;
    await fill(origin, from);
    const { root, losses } = await origin.rebuild({ from });
    assert.deepEqual(losses, []);
    for (const name of NAMES.slice(1)) assert(readFileSync(`${root}/${name}`).equals(noise(name, SIZE_BYTES)));
    await using served = await origin.serve(root);
    for (const name of NAMES) assert(noise(name, SIZE_BYTES).equals((await served.client.readRevision(name, 1)).bytes));
    assert.deepEqual(await findingsOf(served.client), []);
  });

test("a rebuild names what a missing or damaged content pack costs", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  await fill(origin, origin.url);
  const files = await listOf(glob(`${origin.mirror}/objects/*[0-9]`));
  const captured = files.find((file) =>
    readFileSync(file).includes(noise("found/captured", SIZE_BYTES).subarray(0, 32)),
  )!;
  flip(captured, SIZE_BYTES >> 1);
  assert.match((await origin.rebuild()).losses.join("\n"), /found\/captured/);
  rmSync(captured);
  await assert.rejects(origin.rebuild(), /lacks 1 file, such as objects\//);
  const { root, losses } = await origin.rebuild({ allowIncomplete: true });
  assert.match(losses.join("\n"), /found\/captured/);
  assert(readFileSync(`${root}/tree/sent`).equals(noise("tree/sent", SIZE_BYTES)));
});
