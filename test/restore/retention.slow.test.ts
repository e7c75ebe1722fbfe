import assert from "node:assert/strict";
import { test } from "node:test";
import { served } from "../clients/served.js";
import { until } from "../support/eventually.js";
import { now, run, start, undoOf, watch } from "./jobs.js";

test("retention keeps what a running job needs, and a job neither guesses nor goes past a removed revision", async (t) => {
  const { client, text } = await served(t);
  const write = (name: string, content: string, labels = {}) => client.write(name, Buffer.from(content), { labels });
  await client.setRetention([{ path: "", keepLast: 2 }]);
  for (const name of ["held/a", "other/lost", "other/kept"]) await write(name, "then");
  const point = await now();
  for (const name of ["held/a", "other/lost"]) for (const content of "xyz") await write(name, content);
  await write("other/kept", "now");
  const labels = { agent: "bot" };
  for (const each of [labels, {}, labels, labels]) await write("mixed", "x", each);
  await client.pin("mixed", 1);

  const { lockId } = await client.locks.acquire("held/a", { ttlMs: 600_000 });
  const id = await start(client, { path: "held/a", point });
  await until(async () => (await client.getRestore(id)).progress?.counting === false);
  await client.applyRetention();
  await client.locks.release(lockId);
  assert.deepEqual([(await watch(client, id)).lines, await text("held/a")], [["RESTORED held/a"], "then"]);

  const other = await run(client, { path: "other", tree: true, point });
  assert.deepEqual(other.lines, ["FAILED other/lost", "RESTORED other/kept"]);
  assert.match(other.items[0]?.error?.message ?? "", /Retention or a purge has removed/);
  assert.deepEqual((await run(client, { tree: true, point: { case: "undo", value: { labels } } })).lines, [
    "LEFT mixed",
  ]);

  // The hold has ended with its job, whose changes are found in packs, too.
  await client.applyRetention();
  await assert.rejects(client.readRevision("held/a", 1), /Retention or a purge has removed/);
  assert.deepEqual([(await run(client, undoOf(id))).lines, await text("held/a")], [["RESTORED held/a"], "z"]);
});

test("a parent whose revision of the point is gone is named, also if the restore does not select it", async (t) => {
  const { client, text } = await served(t);
  await client.makeDirectory("top", { mode: 0o700 });
  await client.write("top/file", Buffer.from("then"));
  await client.pin("top/file", 1);
  const point = await now();
  await client.remove("top", { recursive: true });
  await client.makeDirectory("top");
  await client.remove("top", { recursive: true });
  await client.setRetention([{ path: "", keepLast: 1 }]);
  await client.applyRetention();
  const { lines, items } = await run(client, { path: "top/file", point, keepTimes: true });
  assert.deepEqual([lines, await text("top/file")], [["LEFT top", "RESTORED top/file"], "then"]);
  assert.match(items[0]?.note ?? "", /may not get the rights or the time/);
});
