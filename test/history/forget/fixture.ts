/** What the tests of forgetting and of purges do and look at. */
import { readdir, readFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { PACKS_DIRECTORY } from "../../../services/history/packs/pack.js";
import { PackFile, refOf } from "../../../services/history/packs/pack-file.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { Engine } from "../../../services/replica/wiring/engine.js";
import { policy } from "../kept.js";

export const FAST = { config: { compactBytesPerSecond: 0, inlineBytesMax: 400 } };

/** Sets a policy under which a deleted path may go at once, and waits until that holds for all deletions so far. */
export async function forgetAtOnce({ history, time }: Engine): Promise<void> {
  await history.setPolicies(() => [policy({ keepAll: true, deletedMs: 1 })]);
  // Retention goes by the times of files, which lag behind this process's clock.
  for (const untilMs = Date.now() + 20; time.nowMs < untilMs; await time.check()) await sleep(5);
}

export const purge = (
  { history }: Engine,
  file: string,
  more: { revision?: number; isRecursive?: true; dryRun?: true; keepsLive?: true; permitEdit?: () => void } = {},
) => history.purge({ path: file as FilePath, revision: 0, isRecursive: false, dryRun: false, ...more });

/** Runs `work` while `others` note barriers, as a replica does at each heartbeat. */
export async function beside<T>(others: readonly Engine[], work: Promise<T>): Promise<T> {
  let isOver = false;
  const noting = async (): Promise<void> => {
    for (; !isOver; await sleep(5)) for (const other of others) await other.history.barrier.note();
  };
  const ended = work.finally(() => {
    isOver = true;
  });
  return (await Promise.all([ended, noting()]))[0];
}

export async function numbersOf({ revisions }: Engine, file: string): Promise<number[]> {
  if (!(await revisions.head(file as FilePath))) return [];
  return (await revisions.page(file as FilePath, 0, 100)).revisions.map(({ revision }) => revision).reverse();
}

/**
 * The files below `.safefile/` that have `text`: in their bytes, or in any block of a pack or table once it is
 * unpacked.
 */
export async function filesWith({ volume, history }: Engine, root: string, text: string): Promise<string[]> {
  const control = path.join(root, ".safefile");
  const found: string[] = [];
  for (const entry of await readdir(control, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const name = path.relative(control, path.join(entry.parentPath, entry.name));
    const parts: Buffer[] = [await readFile(path.join(control, name))];
    // A capture that was overtaken may leave its marker, which is no pack.
    const isPack = path.dirname(name) === PACKS_DIRECTORY && !name.endsWith(".capture");
    if (isPack || /^history\/contents\/\d+\/|^objects\/.*\.pack$/.test(name)) {
      const file = await PackFile.open(history.packs.fresh(), await refOf(volume, name));
      for (const block of file.blocks) parts.push(await file.read(block));
    }
    if (Buffer.concat(parts).includes(text)) found.push(name);
  }
  return found;
}
