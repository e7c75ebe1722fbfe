/** A replica with an empty Redis could not start because of one damaged record. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startReplica } from "../support/replica.js";
import { connect, flush, startWorld, stateOf } from "../support/world.js";

test("I18: a replica starts beside a damaged record and names its place, and the record counts again when it is put back", async (t) => {
  const { cleanup, volume, redis, replica, client } = await startWorld(Cleanup.of(t));
  for (const name of ["before", "damaged", "after"]) await client.write(name, Buffer.from(`${name} content`));
  await replica.stop();
  await flush(redis);
  const segment = `.safefile/journal/${replica.incarnation}/00000001.log`;
  const backup = readFileSync(path.join(volume, segment));
  const bytes = Buffer.from(backup);
  bytes.write("D", bytes.indexOf("damaged content"));
  writeFileSync(path.join(volume, segment), bytes);
  const { live } = await stateOf(volume);
  const start = () => startReplica({ cleanup, volume, redis: [redis.url] });

  const beside = await start();
  assert.match(beside.logs(), new RegExp(`journal ${replica.incarnation}, segment 1, offset [0-9]+: bad record`));
  await assert.rejects(connect(cleanup, beside).client.readRevision("damaged", 1), { reason: "REVISION_CORRUPT" });
  await beside.stop();
  assert.deepEqual((await stateOf(volume)).live, live);

  writeFileSync(path.join(volume, segment), backup);
  const revision = await connect(cleanup, await start()).client.readRevision("damaged", 1);
  assert.equal(Buffer.from(revision.bytes).toString(), "damaged content");
});
