import assert from "node:assert/strict";
import { chmod, readFile, stat } from "node:fs/promises";
import { test } from "node:test";
import { OlderReplicaError } from "../../services/errors/index.js";
import { mayPassAfterMs } from "../../services/jobs/obstacles.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { now, run } from "./jobs.js";

test("a restore or undo of plain files leaves a volume its format 2, and names a directory that had other rights", async (t) => {
  const cleanup = new Cleanup();
  t.after(() => cleanup.end());
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const made = await PosixVolume.open(volume, "local", assert.ifError);
  await openFormat(made, 2);
  await made.close();
  const format = await readFile(`${volume}/.safefile/format`, "utf8");
  const { client } = connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url] }));
  await client.makeDirectory("tree", { mode: 0o750 });
  await client.write("tree/file", Buffer.from("then"));
  const point = await now();
  await client.write("tree/file", Buffer.from("later"));
  await now();
  await chmod(`${volume}/tree`, 0o700);
  const done = await run(client, { path: "tree", tree: true, point });
  assert.deepEqual([done.state, done.lines.toSorted()], ["SUCCEEDED", ["KEPT tree", "RESTORED tree/file"]]);
  assert.match(done.items.find(({ path }) => path === "tree")?.note ?? "", /mode 0750/);

  const { operationId } = await client.remove("tree", { recursive: true });
  await client.write("tree/other", Buffer.from("makes its parent again"));
  const undone = await run(client, { tree: true, point: { case: "undo", value: { operationId } } });
  assert.deepEqual(undone.lines.toSorted(), ["LEFT tree", "RESTORED tree/file"]);
  assert.notEqual((await stat(`${volume}/tree`)).mode & 0o777, 0o700);
  assert.equal(await readFile(`${volume}/.safefile/format`, "utf8"), format);
});

test("a job does not wait for an older replica to end, though a client may", () => {
  const refusal = new OlderReplicaError("This needs format 3.");
  assert.deepEqual([mayPassAfterMs(refusal), refusal.facts.retryAfterMs], [undefined, 1000]);
});
