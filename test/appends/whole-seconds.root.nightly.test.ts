import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { revisionsOf } from "../outside/programs.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { World } from "../support/core.js";
import { LOG } from "../write/pipeline/queued.js";
import { append, START } from "./fixture.js";

const skip = whyNoDisk("ext4") ?? false;

async function wholeSeconds(t: TestContext): Promise<World> {
  const cleanup = Cleanup.of(t);
  const root = `${await tempDir(cleanup)}/volume`;
  mkdirSync(root);
  // Inodes of 128 bytes have no room for fractions of a second.
  execFileSync("mkfs.ext4", ["-q", "-I", "128", `${root}.img`, "400M"], { stdio: "pipe" });
  execFileSync("mount", ["-o", "loop", `${root}.img`, root]);
  cleanup.defer(() => execFileSync("umount", ["-l", root]));
  return (await World.within(cleanup)).on(root);
}

test("I4: a second write within the same second is kept, although it changes no time", { skip }, async (t) => {
  const world = await wholeSeconds(t);
  const core = await world.core();
  const file = `${world.root}/${LOG}`;
  const journal = core.journals.append.bind(core.journals);
  let isHidden = false;
  const rewriting: typeof journal = (...records) => {
    const { ctimeMs } = statSync(file);
    writeFileSync(file, "second", { flag: "r+" });
    isHidden = statSync(file).ctimeMs === ctimeMs;
    return journal(...records);
  };
  // A new second may begin between the two writes.
  for (let round = 0; round < 10 && !isHidden; round++) {
    writeFileSync(file, "first!");
    t.mock.method(core.journals, "append", rewriting, { times: 1 });
    await core.write(LOG, "ours");
  }
  assert.deepEqual([isHidden, (await revisionsOf(core, LOG))[1]], [true, "second"]);
});

test("on a volume that keeps whole seconds, an append does not read its log", { skip }, async (t) => {
  const world = await wholeSeconds(t);
  const { root } = world;
  let reads = 0;
  const core = await world.core({
    tamper: {
      openFollowed: (real, name) => {
        if ("path" in name) reads++;
        return real.openFollowed(name);
      },
    },
  });
  await core.write(LOG, START);
  for (let line = 0; line < 5; line++) await append(core, "line\n");
  assert.deepEqual([statSync(`${root}/${LOG}`).ctimeMs % 1000, reads], [0, 0]);
});
