import { stat } from "node:fs/promises";
import path from "node:path";
import type { TestContext } from "node:test";
import { type Core, type CoreOptions, World } from "../../support/core.js";
import { ForgetfulDisk } from "./copy.js";

/**
 * A core on a disk that loses unsynced names and contents, and a function that starts cores on what a power cut left.
 */
export async function beforeCut(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  const disk = new ForgetfulDisk(world.root);
  world.cleanup.defer(() => disk.remove());
  const core = await world.core({ ...options, tamper: { ...disk.tamper, ...options.tamper } });
  await core.replay.runIfNeeded();
  disk.sync();
  const found = (root: string, more: CoreOptions = {}): Promise<Core> => world.on(root).core(more);
  return { world, disk, core, found };
}

/** The octal mode of a directory, or else "file" or "nothing". */
export const typeAt = (root: string, file: string): Promise<string> =>
  stat(path.join(root, file)).then(
    (stats) => (stats.isDirectory() ? (stats.mode & 0o777).toString(8) : "file"),
    () => "nothing",
  );
