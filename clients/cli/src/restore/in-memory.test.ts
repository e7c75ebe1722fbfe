import assert from "node:assert/strict";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { parseMounts } from "../doctor/mount.js";
import { memoryUnder } from "./in-memory.js";

test("a directory in memory is found before it exists, and behind a link", async (t) => {
  const top = mkdtempSync(`${tmpdir()}/safefile-memory-`);
  t.after(() => rmSync(top, { recursive: true }));
  symlinkSync("/dev/shm", `${top}/link`);
  for (const directory of ["/dev/shm", "/dev/shm/not/yet", `${top}/link/rescue`])
    assert.equal(await memoryUnder(directory), "tmpfs", directory);
});

for (const [mount, found] of [
  ["ext4 /dev/sda1 rw", undefined],
  ["ext4 /dev/zram0 rw", "/dev/zram0"],
  ["xfs /dev/ram1 rw", "/dev/ram1"],
  ["overlay overlay rw,lowerdir=/usr,upperdir=/dev/shm", "tmpfs"],
  ["overlay overlay rw,lowerdir=/dev/shm,upperdir=/usr", undefined],
  ["overlay overlay rw,lowerdir=/usr,upperdir=/dev/shm/of/the/host", undefined],
] as const)
  test(`a mount of ${mount} is ${found ? "in memory" : "not known to be in memory"}`, async () => {
    assert.equal(await memoryUnder("/usr/rescue", parseMounts(`30 22 0:25 / / rw - ${mount}`)), found);
  });
