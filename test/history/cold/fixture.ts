/** What the tests of cold paths do and look at. */
import { readdir } from "node:fs/promises";
import path from "node:path";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Core } from "../../support/core.js";
import { textOf } from "../kept.js";

/** Makes that revision of a path as `keptOf` expects it. */
export const put = (core: Core, file: string, revision: number, requestId = "") =>
  core.write(file, textOf(file, revision), requestId);

export const batonOf = (core: Core, file: string) => core.batons.probe(file as FilePath);

export const isCold = async (core: Core, file: string): Promise<boolean> =>
  (await batonOf(core, file))?.isCold === true;

/** All files below `.safefile/batons`. */
export async function batonFiles(root: string): Promise<string[]> {
  const entries = await readdir(path.join(root, ".safefile/batons"), { recursive: true, withFileTypes: true });
  return entries.filter((entry) => entry.isFile()).map((entry) => path.join(entry.parentPath, entry.name));
}

/** A whole round of retirement by `core`, in which `others` note the barrier. */
export async function retire(core: Core, ...others: Core[]): Promise<void> {
  await core.history.compact();
  for (const other of others) await other.history.barrier.note();
  if (others.length > 0) await core.history.compact();
}

/** A point at which a call waits until the test lets it go on. It holds the first call only. */
export class Stop {
  private readonly reached = Promise.withResolvers<void>();
  private readonly released = Promise.withResolvers<void>();
  isArmed = false;

  async pass(): Promise<void> {
    if (!this.isArmed) return;
    this.isArmed = false;
    this.reached.resolve();
    await this.released.promise;
  }

  untilReached(): Promise<void> {
    return this.reached.promise;
  }

  release(): void {
    this.released.resolve();
  }
}
