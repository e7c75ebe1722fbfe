import assert from "node:assert/strict";
import { copyFile, mkdtemp, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { ioError, refusal, World } from "../../support/core.js";
import { INLINE, keptOf, textOf, upTo } from "../kept.js";

const ACCIDENTS: Record<string, (segment: string) => Promise<void>> = {
  "segment is deleted": (segment) => rm(segment),
  "directory is deleted": (segment) => rm(join(segment, ".."), { recursive: true }),
  "directory is moved": async (segment) => rename(join(segment, ".."), await mkdtemp(join(segment, "../../../moved"))),
  "segment is replaced by a copy": async (segment) => {
    await copyFile(segment, `${segment}.copy`);
    await rename(`${segment}.copy`, segment);
  },
};

test("I19: a journal that has lost its name gets it back, with all its records", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ config: INLINE });
  const segment = join(world.root, ".safefile/journal", core.incarnation.id, "00000001.log");
  let revision = 0;
  const write = () => core.write("a", textOf("a", ++revision));
  await write();
  for (const [name, accident] of Object.entries(ACCIDENTS))
    for (const notice of [write, () => core.writer.keepName()]) {
      await accident(segment);
      await notice();
      assert.match(String(core.logged.splice(0)), /^DoubtError.*lost its name/, name);
      await core.announced();
      assert.deepEqual(await keptOf(await world.core(), "a"), upTo(revision), name);
    }
  await rm(join(segment, "../.."), { recursive: true });
  await core.history.compact();
  assert.deepEqual(await keptOf(await world.core(), "a"), upTo(revision));
});

test("I19: nothing is acknowledged while there is no room to save such a journal", async (t) => {
  const world = await World.start(t);
  let isFull = false;
  const core = await world.core({
    tamper: {
      create: (real, name, mode) =>
        isFull && name.at.endsWith("/journal") ? Promise.reject(ioError("ENOSPC")) : real.create(name, mode),
    },
  });
  const directory = join(world.root, ".safefile/journal", core.incarnation.id);
  await core.write("a", textOf("a", 1));
  await rm(directory, { recursive: true });
  isFull = true;
  const { reason, outcome } = await refusal(core.write("a", "refused"));
  assert.deepEqual([reason, outcome, core.left], ["VOLUME_FULL", "NOT_COMMITTED", []]);
  isFull = false;
  await core.write("a", textOf("a", 2));
  await core.announced();
  assert.deepEqual(await readdir(directory), ["00000001.log"]);
  assert.deepEqual(await keptOf(await world.core(), "a"), [1, 2]);
});
