/** Large transactions beside content rules, client locks, watchers, policies, snapshots and purges. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile, stdoutOf } from "../support/cli.js";
import { tempVolume } from "../support/volume.js";
import { startWorld } from "../support/world.js";
import { assertClean, manyIn, plant, shown, write } from "./fixture.js";

const cleanup = Cleanup.of({ after });
const local = await tempVolume(cleanup);
const rules = path.join(local, "rules.yaml");
await writeFile(rules, 'rules: [{ name: json, paths: ["ruled/*.json"], format: json }]');
const { client, volume, replica } = await startWorld(cleanup, { SAFEFILE_CONTENT_RULES_FILE: rules });

const run = (...words: string[]) => stdoutOf(words, { address: replica.address });

const WATCHING = { timeout: 60_000 };

test("a watcher gets a gap for more than 8,000 changes, also for the first ones of a volume", WATCHING, async () => {
  const watch = client.watch("many", { recursive: true });
  await watch.next();
  await client.changeTree(Object.keys(manyIn("many", 8_001)).map((name) => write(name)));
  for await (const { event } of watch) if (event.case === "gap") return;
  assert.fail("the watch has ended");
});

test("a content rule refuses the whole, whether the bytes are sent, copied or moved", async () => {
  await plant(volume, { "unruled/bad": "{" });
  for (const step of [
    write("ruled/b.json", "{"),
    { action: "copy", path: "unruled/bad", target: "ruled/b.json" } as const,
    { action: "move", path: "unruled/bad", target: "ruled/b.json" } as const,
  ])
    await assert.rejects(client.changeTree([write("ruled/a.json", "{}"), step]), { reason: "CONTENT_REJECTED" });
  assert.deepEqual([await shown(volume, "ruled"), await shown(volume, "unruled")], [{}, { bad: "{" }]);
});

for (const subtree of [false, true])
  test(`a lock of a ${subtree ? "tree" : "file"} admits only its holder, and tokens keep rising`, async () => {
    const name = `locked-${subtree}/a`;
    const spec = { path: subtree ? path.dirname(name) : name, subtree };
    const first = await client.locks.acquire(spec, { ttlMs: 60_000 });
    await assert.rejects(client.changeTree([write(name)], { lockWaitMs: 0 }), { reason: /^LOCK_/ });
    await client.changeTree([write(name, "large")], { lockId: first.lockId });
    await client.write(name, Buffer.from("small"), { lockId: first.lockId });
    await client.changeTree([write(name, "last")], { lockId: first.lockId });
    await client.locks.release(first.lockId);
    await assert.rejects(client.changeTree([write(name)], { lockId: first.lockId }), { reason: /^LOCK_/ });
    const second = await client.locks.acquire(spec);
    assert(second.targets[0]!.fencingToken > first.targets[0]!.fencingToken);
    await client.locks.release(second.lockId);
    assert.deepEqual(await shown(volume, path.dirname(name)), { a: "last" });
  });

test("a watcher hears of each change, and then finds its file", WATCHING, async () => {
  const watch = client.watch("watched", { recursive: true });
  await watch.next();
  await client.changeTree([write("watched/a"), write("watched/deep/b")]);
  const heard = new Set<string>();
  while (!heard.has("watched/a") || !heard.has("watched/deep/b")) {
    const { event } = (await watch.next()).value ?? assert.fail("the watch has ended");
    if (event.case === "change") heard.add(event.value.revision?.path ?? "");
  }
  assert.equal(Buffer.from((await client.read("watched/deep/b")).bytes).toString(), "watched/deep/b");
  await watch.return(undefined);
});

test("a policy follows a move, a snapshot keeps the old names, and a purge of them spares the new", async () => {
  const text = "borrowed ".repeat(100);
  await client.changeTree([write("from/a", text)]);
  await run("retention", "from", "--keep-last", "77");
  await run("snapshot", "create", "from", "before");
  await client.changeTree([{ action: "move", path: "from", target: "to" }]);
  assert.match(await run("retention", "to"), /77/);
  assert.equal(await run("cat", "--snapshot", "before", "from/a"), text);
  await run("snapshot", "delete", "before");
  await client.write("to/a", Buffer.from("next"));
  // 7: the content is still in the store, as a revision of the new path.
  assert.equal((await safefile(["purge", "from/a", "--yes"], { address: replica.address })).code, 7);
  await assert.rejects(client.readRevision("from/a", 1));
  assert.equal(Buffer.concat(await all(await client.downloadRevision("to/a", 1))).toString(), text);
  await assertClean(client, volume);
});
