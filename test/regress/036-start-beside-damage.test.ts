/** A replica that could not start because of a damaged record ended with a stack trace, and said nothing of what to do. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startReplica } from "../support/replica.js";
import { connect, flush, startWorld, stateOf } from "../support/world.js";

test("I9: a replica that needs a damaged record to start names its file, and starts when that is put back", async (t) => {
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

  const failure = await start().then(
    () => assert.fail("it serves without an index"),
    (error: Error) => error.message,
  );
  const [ending, ...lines] = failure.trim().split("\n");
  assert.equal(ending, "The replica ended with code 1 before it was ready:");
  assert.doesNotMatch(failure, /^\s+at /m, "a stack trace");
  const { msg, file, error, advice } = JSON.parse(lines.at(-1) ?? "");
  assert.deepEqual([msg, file], ["the history is damaged", segment]);
  assert.match(error, /offset \d+: bad record/);
  assert.match(advice, /from a backup/);
  assert.deepEqual((await stateOf(volume)).live, live);

  writeFileSync(path.join(volume, file), backup);
  const revision = await connect(cleanup, await start()).client.readRevision("damaged", 1);
  assert.equal(Buffer.from(revision.bytes).toString(), "damaged content");
});
