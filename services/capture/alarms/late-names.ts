import { eachOf } from "../../model/async/each.js";
import { type FilePath, isWithin, parentOf } from "../../model/paths/path.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import { scannerOf } from "../../volume/scan/call-scanner.js";
import type { Stat } from "../../volume/volume.js";
import type { CaptureDependencies } from "../engine/dependencies.js";
import type { CaptureScope } from "../engine/outcome.js";
import { Walk } from "../engine/walk.js";
import { holdsFile, type MoveCandidates } from "../verdicts/move-candidates.js";

const PARALLEL = 8;
/** How far a ctime may lie behind this host's clock. */
const SKEW_MS = { local: 20, network: 2_000 };

export interface WalkScope extends CaptureScope {
  readonly beganMs: number;
}

/**
 * A walk can miss both names of a file that is renamed meanwhile. So this lists the directories of missing files again
 * if they have changed since the walk began, and adds their recent files to `candidates`.
 */
export async function addLateNames(
  { volume, archive }: Pick<CaptureDependencies, "volume" | "archive">,
  { tree, exclude = [], beganMs }: WalkScope,
  missing: readonly FilePath[],
  candidates: MoveCandidates,
): Promise<void> {
  const globs = globsOf({ path: tree, exclude });
  const oneLevel = { selects: async () => false, excludesAllBelow: async () => true };
  const isRecent = ({ ctimeNs }: Stat): boolean => Number(ctimeNs / 1_000_000n) >= beganMs - SKEW_MS[volume.kind];
  const directories = [...new Set(missing.map(parentOf))].filter((each) => isWithin(each, tree)) as FilePath[];
  await eachOf(directories, PARALLEL, async (directory) => {
    // If the directory is gone or unreadable, its files count as deleted.
    const own = await volume.peek(directory || ("." as FilePath)).catch(() => undefined);
    if (own?.type !== "directory" || !isRecent(own)) return;
    for await (const entries of new Walk(scannerOf(volume), oneLevel, "").of(directory, own))
      for (const { path, stat } of entries.filter((each) => "path" in each)) {
        if (stat?.type !== "file" || !isRecent(stat) || candidates.has(path, stat)) continue;
        if (!(await globs.selects(path))) continue;
        const head = await archive.headOf(path);
        candidates.see(stat);
        candidates.add({ ...stat, path, isNew: !holdsFile(head) });
      }
  });
}
