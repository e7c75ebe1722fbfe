import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { listOf, noise } from "../../history/packs/fixture.js";
import { Cleanup } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";
import { stored } from "../verify/store.js";
import { Site } from "./site.js";

const bytesOf = (name: string): Buffer => noise(name, 30_000);

/** Changes a byte of `file` in the disk's image, behind the back of btrfs. The file must hold the content `name`. */
function rot(root: string, file: string, name: string): void {
  execFileSync("sync", ["-f", root]);
  const bytes = readFileSync(file);
  const from = 4096 * Math.floor(bytes.indexOf(bytesOf(name).subarray(15_000, 15_032)) / 4096);
  const block = bytes.subarray(from, from + 4096);
  const fd = openSync(path.join(root, "../image"), "r+");
  const image = readFileSync(fd);
  for (let at = 0; at < image.length; at += 4096)
    if (block.equals(image.subarray(at, at + 4096))) writeSync(fd, Buffer.of(block[0]! ^ 1), 0, 1, at);
  closeSync(fd);
  // This drops the file's pages from the cache.
  execFileSync("dd", [`if=${file}`, "iflag=nocache", "count=0", "status=none"]);
  assert.throws(() => readFileSync(file), { code: "EIO" });
}

test("I21: bit rot on btrfs costs only the revisions in its blocks", { skip: whyNoDisk("btrfs") }, async (t) => {
  const cleanup = Cleanup.of(t);
  const root = SmallDisk.make(cleanup, "btrfs").live;
  const site = new Site(root, (await startRedis({ cleanup })).url, { inlineBytesMax: 65_536 });
  {
    await using served = await site.serve();
    await served.client.write("packed", bytesOf("packed"));
    await served.client.applyRetention();
    for (const name of ["a", "b", "c"]) await served.client.write(name, bytesOf(name));
  }
  rot(root, stored(root, "journal/*/*").at(-1)!, "b");
  for (const dryRun of [true, false])
    assert.deepEqual(
      (await site.repair(dryRun)).losses.flatMap(({ revisions }) => revisions?.path ?? []),
      ["b"],
    );

  await using served = await site.serve();
  const { client } = served;
  rot(root, stored(root, "history/packs/*[0-9]")[0]!, "packed");
  await listOf(client.verifyStore());
  await client.applyRetention();
  for (const name of ["packed", "a", "c"]) assert(bytesOf(name).equals((await client.readRevision(name, 1)).bytes));
});
