import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, statSync } from "node:fs";
import { test } from "node:test";
import { whyNoDisk } from "../faults/disk.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { World } from "../support/core.js";
import { LOG } from "../write/pipeline/queued.js";
import { append, START } from "./fixture.js";

test("on a volume that keeps whole seconds, an append does not read its log", {
  skip: whyNoDisk("ext4") ?? false,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const root = `${await tempDir(cleanup)}/volume`;
  mkdirSync(root);
  // Inodes of 128 bytes have no room for fractions of a second.
  execFileSync("mkfs.ext4", ["-q", "-I", "128", `${root}.img`, "400M"], { stdio: "pipe" });
  execFileSync("mount", ["-o", "loop", `${root}.img`, root]);
  cleanup.defer(() => execFileSync("umount", ["-l", root]));
  let reads = 0;
  const core = await (await World.within(cleanup)).on(root).core({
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
