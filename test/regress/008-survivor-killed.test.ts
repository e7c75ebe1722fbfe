import assert from "node:assert/strict";
import { open, readdir } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { ioError, World } from "../support/core.js";

test("I7: the next survivor completes what a killed one had begun", async (t) => {
  const world = await World.start(t);
  const dead = await world.core();
  const upload = dead.uploads.begin();
  await upload.write(Buffer.alloc(200_000)); // The process dies here.
  world.cleanup.defer(() => upload[Symbol.asyncDispose]());
  let killed = false;
  const first = await world.core({
    tamper: {
      syncDirectory: async (real, name) => {
        if (killed || !name.at.endsWith("/closed")) return real.syncDirectory(name);
        killed = true;
        throw ioError("EIO");
      },
    },
  });
  await assert.rejects(first.survivor.end(dead.incarnation.id));
  assert(killed);
  const next = await world.core({ deadMs: 0 });
  await next.survivor.poll(); // The first poll only notes the heartbeats.
  const ended = await next.survivor.poll();
  assert(ended.includes(dead.incarnation.id), "no survivor cleans up after the dead incarnation");
  assert.deepEqual(await readdir(path.join(world.root, ".safefile/uploads")), []);
});

test("I7: one damaged journal does not stop a survivor from ending other incarnations", async (t) => {
  const world = await World.start(t);
  const cores = [await world.core(), await world.core(), await world.core()];
  for (const [at, core] of cores.entries()) {
    await core.write(`f${at}`, "x".repeat(100));
    await core.write(`f${at}`, "y".repeat(100));
  }
  const [before, damaged, after] = cores.map(({ incarnation }) => incarnation.id);
  const file = await open(path.join(world.root, ".safefile/journal", String(damaged), "00000001.log"), "r+");
  await file.write(Buffer.of(255), 0, 1, 100);
  await file.close();
  const survivor = await world.core({ deadMs: 0 });
  await survivor.survivor.poll();
  const ended = await survivor.survivor.poll();
  assert.deepEqual([...ended].sort(), [before, damaged, after].sort());
  assert.match(String(survivor.logged[0]), /JournalCorruptError/);
});
