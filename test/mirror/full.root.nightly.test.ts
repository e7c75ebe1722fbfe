/** `mirror prune` on real file systems without a free block. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { globSync, mkdirSync, readFileSync, statSync } from "node:fs";
import test, { type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { outputOf } from "../support/cli.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { worldOn } from "../support/world.js";

const skip = whyNoDisk("ext4");
const KiB = 1024;

async function served(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const volume = SmallDisk.make(cleanup, "ext4");
  const second = SmallDisk.make(cleanup, "ext4");
  const mirror = `${second.live}/mirror`;
  mkdirSync(mirror);
  giveToOrdinaryUser(mirror);
  const config = { mirrorUrl: pathToFileURL(mirror).href, mirrorMs: 3_600_000, heartbeatMs: 200, audit: "on" };
  const { replica, client } = await worldOn(cleanup, volume.live, { config });
  const run = (code: number, ...words: string[]) => outputOf(code, words, { address: replica.address });
  const files = (pattern: string) => globSync(`${mirror}/${pattern}`).filter((file) => statSync(file).isFile());
  const has = (bytes: Buffer) => files("**").some((file) => readFileSync(file).includes(bytes.subarray(0, 1000)));
  const ship = async (path: string, sizeBytes: number): Promise<Buffer> => {
    const bytes = randomBytes(sizeBytes);
    await client.write(path, bytes);
    await client.waitForMirror();
    return bytes;
  };
  return { volume, second, client, run, files, has, ship };
}

test("a prune takes purged bytes out of the mirror while neither it nor the volume has room", { skip }, async (t) => {
  const { volume, second, client, run, files, has, ship } = await served(t);
  const secret = await ship("a", 20 * KiB);
  await ship("a", KiB);
  second.fill("blocks");
  await run(0, "purge", "a", "--revision", "1", "--yes");
  await client.write("unshipped", randomBytes(200 * KiB));
  volume.fill("blocks");
  await assert.rejects(client.waitForMirror(), /no space/);
  assert(has(secret));
  await run(0, "mirror", "prune", "--yes");
  assert(!has(secret));
  assert.equal(files("manifests/*").length, 1);
  await run(0, "mirror", "verify", "--dry-run");
});
