import { asHint } from "../../../model/async/hint.js";
import type { FilePath } from "../../../model/paths/path.js";
import type { Disk, DiskFile, DiskHeld, DiskLive } from "../../../volume/disk.js";
import { isUnwritten } from "../../../volume/unchanged.js";
import { holding, type Name, NotPlainError, type Stat, vacant } from "../../../volume/volume.js";
import { passCommitPoint } from "../commit-point.js";
import { type Expected, isAsExpected, isInUse, isTakenAsExpected } from "../expected.js";
import { type CommitTarget, NOT_LOCATED, type Published, type PublishJob } from "./jobs.js";

/** Ends the job. `Attempt` and `Resolver` know what to do about a file that another program has changed. */
const CHANGED = new Error("another program has changed the file");

/**
 * Commits a journaled operation, changes its live (user-visible) paths, and releases its batons (per-path ownership
 * records). Stops at the first call that fails. The volume is then in the same state as after a crash at that step, so
 * any replica can complete the operation.
 */
export async function publish<Held extends DiskHeld>(
  disk: Disk<DiskFile, DiskLive, Held>,
  job: PublishJob<DiskFile, DiskLive>,
): Promise<Published<Held>> {
  const { files, target, batons, expected } = job;
  const staged = disk.control(job.staged);
  const published: Published<Held> = { reached: "staged", stats: [], written: [] };
  /** The file that the next rename replaces. */
  let held: Held | undefined;
  const check = async (each: Expected): Promise<void> => {
    await using located = target.by === "directory" ? await locateIfThere(disk, each.path) : undefined;
    const live = target.by === "directory" ? located : target.live;
    if (!live && each.stat) throw Object.assign(new Error("the job cannot open the directory"), { code: NOT_LOCATED });
    const isUsed = each.yieldsTo && live && (await isInUse(disk, each, live));
    if (target.by === "rename") held = await disk.hold(target.live);
    const now = target.by === "rename" ? ifNamed(await held?.stat()) : live && (await disk.stat(live));
    if (!isUsed && isAsExpected(each, now)) return;
    published.changed = each.path;
    throw CHANGED;
  };
  try {
    const [by, name] =
      target.by === "directory" ? (["rename", disk.control(target.committed)] as const) : [target.by, target.live];
    await passCommitPoint(disk, files, staged, by, name, async () => {
      for (const each of expected) if (!each.isForced) await check(each);
      return held;
    });
    published.reached = "committed";
    const replaced = held;
    held = undefined;
    if (replaced) await examine(expected[0] as Expected, replaced, published);
    if (target.by === "link") await disk.unlink(staged);
    if (target.by === "directory") await empty(disk, target, expected, published);
    published.reached = "published";
    for (const file of files) published.stats.push(await file.stat());
    for (const [taken, finished] of batons) await disk.rename(disk.control(taken), disk.control(finished));
    published.reached = "finished";
  } catch (error) {
    published.error = error;
    await held?.[Symbol.asyncDispose]();
  }
  return published;
}

/**
 * Undefined if the directory cannot be opened. For a new file, the publication then makes it.
 */
const locateIfThere = (disk: Disk, path: FilePath): Promise<DiskLive | undefined> =>
  asHint(Promise.resolve().then(() => disk.locate(path)));

/** A held file without a link has just lost its name. Within one tick of the clock, its ctime does not show that. */
const ifNamed = (stat: Stat | undefined): Stat | undefined => (stat?.links === 0 ? undefined : stat);

/** Lets go of a replaced file, unless it may have been written since the last check. */
async function examine<Held extends DiskHeld>({ path, stat }: Expected, held: Held, { written }: Published<Held>) {
  written.push([path, held]);
  const now = await held.stat();
  if (stat && now && !isUnwritten(stat, now)) return;
  written.pop();
  await held[Symbol.asyncDispose]();
}

/**
 * Moves the entries of the committed directory to their live paths, like `Resolver.publishAll` without error handling.
 * Deletions come last, so that a moved file always exists at one of its paths.
 */
async function empty<Held extends DiskHeld>(
  disk: Disk<DiskFile, DiskLive, Held>,
  { committed, writes, deletes }: CommitTarget<DiskLive> & { by: "directory" },
  all: readonly Expected[],
  published: Published<Held>,
): Promise<void> {
  const inside = (name: string): Name => disk.control(`${committed}/${name}`);
  const expectedAt = (path: FilePath): Expected => all.find((each) => each.path === path) ?? { path, stat: undefined };
  for (const [leaf, path] of writes) {
    await using live = await disk.locate(path);
    const expected = expectedAt(path);
    const held = expected.stat && (await disk.hold(live));
    if (!held) {
      await disk.rename(inside(leaf), vacant(live));
      continue;
    }
    try {
      if (!isAsExpected(expected, ifNamed(await held.stat()))) throw CHANGED;
      await disk.rename(inside(leaf), holding(live, held));
    } catch (error) {
      await held[Symbol.asyncDispose]();
      throw error;
    }
    await examine(expected, held, published);
  }
  for (const [leaf, gone, path] of deletes) {
    const found = await disk.find(path);
    await using live = found.live;
    if (found.stat?.type === "directory") throw new NotPlainError(path, "directory");
    if (!isAsExpected(expectedAt(path), found.stat)) throw CHANGED;
    await disk.rename(live, inside(gone));
    const taken = await disk.stat(inside(gone));
    if (taken && !isTakenAsExpected(expectedAt(path), taken)) throw CHANGED;
    await disk.unlink(inside(gone));
    await disk.removeDirectory(inside(leaf));
  }
  await disk.removeDirectory(disk.control(committed));
}
