/** What the copy of a large file costs in the store. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { stored } from "../../integrity/verify/store.js";
import { Cleanup } from "../../support/cleanup.js";
import { safefile } from "../../support/cli.js";
import { connect, startWorld } from "../../support/world.js";
import { noise } from "../packs/fixture.js";

const MIB = 2 ** 20;
const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);

/** Counts a file with several names once. */
function storedBytes(): number {
  const stats = stored(volume, "{objects/*,history/*}/*").flatMap(
    (file) => fs.statSync(file, { throwIfNoEntry: false }) ?? [],
  );
  return [...new Map(stats.map(({ ino, size }) => [ino, size])).values()].reduce((sum, each) => sum + each);
}

test("I4: the copy of a patched file is not stored whole, and outlasts the purge of its source", async () => {
  const bytes = noise(1, 32 * MIB);
  await client.upload("source", bytes);
  await client.patch("source", [{ offset: 0, length: 3, data: Buffer.from("new") }]);
  bytes.write("new");
  // A copy does not wait for a lock on its source.
  const other = connect(cleanup, replica).client;
  const lock = await other.locks.acquire({ path: "source" });
  // A copy waits only briefly for the compaction of its source. A prune packs it, too.
  assert.equal((await safefile(["prune"], { address: replica.address })).code, 0);
  for (const target of ["copies/first", "second"]) {
    const requestId = target.replace("/", ".");
    const { file, revision } = await client.copy("source", target, { requestId });
    assert.deepEqual([file?.path, revision?.revision], [target, 1n]);
    assert.equal(file?.etag, (await client.stat(target)).etag);
    assert(storedBytes() < 33 * MIB, `${storedBytes()} bytes are stored`);
    assert(fs.readFileSync(`${volume}/${target}`).equals(bytes));
    assert((await client.copy("source", target, { requestId })).replayed);
    await assert.rejects(client.copy("source", target), { reason: "ALREADY_EXISTS" });
  }
  await assert.rejects(client.copy("source", "third", { etag: '"other"' }), { reason: "PRECONDITION_FAILED" });
  await other.locks.release(lock.lockId);
  await client.remove("source");
  const { stdout, stderr } = await safefile(["purge", "source", "--yes"], { address: replica.address });
  assert.match(stdout + stderr, /second/, "the purge names the copies that it leaves");
  await assert.rejects(client.downloadRevision("source", 2), { status: "NOT_FOUND" });
  assert((await buffer(await client.downloadRevision("second", 1))).equals(bytes));
});
