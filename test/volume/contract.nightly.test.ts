import { test } from "node:test";
import { type DirectorySlot, FakeDisk } from "../sim/fake-disk.js";
import { FakeVolume } from "../sim/fake-volume.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";
import { RULES } from "./contract.js";
import type { Environment, Outside } from "./environment.js";
import { realEnvironment } from "./real-environment.js";

function fakeEnvironment(): Environment {
  const disk = new FakeDisk("ordered", () => Date.now());
  const place = (path: string): DirectorySlot => {
    const parts = path.split("/");
    return { directory: disk.walk(disk.root, parts.slice(0, -1)), name: parts.at(-1) as string };
  };
  const outside: Outside = {
    write: async (path, content) => disk.createFile(place(path), 0o644).write(Buffer.from(content), 0),
    symlink: async (path, target) => void disk.createLink(place(path), Buffer.from(target)),
    special: async (path) => disk.createOther(place(path)),
    makeDirectory: async (path) => void disk.makeDirectory(place(path), 0o755),
    rename: async (from, to) => disk.rename(place(from), place(to)),
    remove: async (path) => disk.removeDirectory(place(path)),
  };
  return { volume: new FakeVolume(disk, "local", "boot"), outside, mayGive: true };
}

for (const [rule, check] of Object.entries(RULES)) {
  test(`volume contract, real: ${rule}`, async (t) => {
    const cleanup = Cleanup.of(t);
    await check(await realEnvironment(cleanup, await tempVolume(cleanup)));
  });
  test(`volume contract, real, as on a network: ${rule}`, async (t) => {
    const cleanup = Cleanup.of(t);
    await check(await realEnvironment(cleanup, await tempVolume(cleanup), "network"));
  });
  test(`volume contract, fake: ${rule}`, () => check(fakeEnvironment()));
}
