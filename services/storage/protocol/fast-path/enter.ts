/**
 * The fast path batches the file calls of a small change into two jobs. This file has the job that runs before the
 * journal write. A baton is a path's ownership record, which an operation must take before it changes the path. New
 * files are first staged under a temporary name, and later published at their live (user-visible) paths.
 */

import { hasEntries } from "../../../model/attributes/acl.js";
import type { OperationId } from "../../../model/operation.js";
import { partsOf } from "../../../model/operation.js";
import { type FilePath, parentOf } from "../../../model/paths/path.js";
import type { Disk, DiskFile, DiskLive } from "../../../volume/disk.js";
import { type Baton, isFinished } from "../baton.js";
import { BatonFiles, type Warming } from "../baton-files.js";
import { type Entered, type EnterJob, FAST_PATH_BYTES_MAX, type PathProbe, takesPrefill, type Unseen } from "./jobs.js";

/**
 * The mode with which staged files are created. Most files end up with this mode, which saves a chmod. It exposes
 * nothing, because only the service may enter a staging directory.
 */
export const LIKELY_MODE = 0o644;

/**
 * The first job of the fast path: creates the staged files, takes the batons, stats the live paths and writes the
 * prefills (predicted contents). Stops early at a baton whose owner has not finished.
 */
export async function enter<File extends DiskFile, Live extends DiskLive>(
  disk: Disk<File, Live>,
  job: EnterJob,
): Promise<Entered<File, Live>> {
  const entered: Entered<File, Live> = { files: [], batons: [], probes: [] };
  try {
    // Create the staged name before taking any baton. A competitor that finds the baton taken stops this operation by
    // renaming the staged name, so the name must exist by then (I3).
    if (job.directory !== undefined) await disk.makeDirectory(disk.control(job.directory));
    for (const [name, , isFile] of job.parts) {
      if (!isFile) await disk.makeDirectory(disk.control(name));
      entered.files.push(isFile ? await disk.create(disk.control(name), LIKELY_MODE) : undefined);
    }
    for (const known of job.batons) {
      const taken = await take(disk, job.operation, known);
      if (!taken) return entered;
      entered.batons.push(taken);
    }
  } catch (error) {
    return { ...entered, error };
  }
  await probeAndFill(disk, job, entered);
  return entered;
}

async function probeAndFill(
  disk: Disk,
  { operation, directory, parts }: EnterJob,
  entered: Entered<DiskFile, DiskLive>,
): Promise<void> {
  const { files, probes } = entered;
  // Whether to keep each path's parent directory open. A single file needs it for the commit.
  const holdsNames = directory === undefined;
  try {
    for (const [, path, , prefill] of parts) {
      const file = files[probes.length];
      const found = holdsNames ? await disk.find(path) : undefined;
      const [live, stat] = [found?.live, found ? found.stat : await disk.peek(path)];
      const probe: PathProbe<DiskLive> = { live, stat, isChangeable: false, inheritsNothing: false, filled: undefined };
      probes.push(probe);
      if (file && stat) probe.isNoDump = found?.isNoDump ?? (await disk.isNoDump?.(path));
      probe.parents = disk.accessAbove?.(path);
      if (!holdsNames) {
        await disk.dryRun(path, file ? "in" : "out");
        probe.isChangeable = true;
      }
      if (!prefill || !file) continue;
      // The stage `backup` knows no ctime of such a file, and would need five round trips to compare its bytes.
      const isForeign = !entered.batons[0]?.last.startsWith(partsOf(operation).incarnation);
      if (live && stat && isForeign && stat.sizeBytes <= FAST_PATH_BYTES_MAX)
        probe.sha256 = disk.digestOf?.(live, stat);
      const parent = stat ? undefined : await disk.rights(parentOf(path) as FilePath);
      probe.inheritsNothing = parent !== undefined && !parent.setgid && !hasEntries(parent.defaultAcl);
      if (takesPrefill(probe)) probe.filled = await file.fill(prefill.bytes, prefill);
    }
    if (!holdsNames) entered.isStillStaged = (await disk.stat(disk.control(directory))) !== undefined;
  } catch {
    // Ignore the error, because these calls only do work ahead of time. A later pipeline stage repeats a failed call if
    // it needs the result. Failing here would be wrong for the retry of a committed request, which must get its
    // original outcome (I5).
  }
}

/** Takes one baton. Undefined if the slow path has to do so, as when another operation owns it. */
async function take(disk: Disk, owner: OperationId, known: Baton | Unseen): Promise<Baton | undefined> {
  const batons = new BatonFiles(disk);
  const guessed = "owner" in known && (await batons.takeSeen(known, { owner, last: known.owner }));
  if (guessed) return guessed;
  const claim = (seen: Baton) => (isFinished(seen) ? { owner, last: seen.last } : undefined);
  const cold = "cold" in known ? known.cold : undefined;
  const warming: Warming | undefined = cold && {
    blankId: () => `${owner}.0`,
    headNow: async () => ((await disk.stat(disk.control(cold.witness))) ? cold : undefined),
  };
  return await batons.take(known.hash, warming, claim);
}
