import { unknownKind } from "../../model/unknown-kind.js";
import type { RestoreStep } from "../step.js";

/** Files up to this size take little memory, so many of them are restored at once. */
export const SMALL_BYTES_MAX = 64 * 1024;
/** The size of the range of wave numbers for steps that are ordered by path depth. It exceeds the depth of any path. */
const DEPTHS = 10_000;

/**
 * The number of a restore step's wave. Waves run in ascending order, and the steps of one wave run concurrently.
 * Deletions come first, since a file may be in the way of a directory, or the reverse. Directories are removed from the
 * leaves up. They are created from the root down, so that none is created implicitly with a default mode.
 */
export const waveOf = (step: RestoreStep): number => 3 * DEPTHS * (step.round ?? 0) + waveInRound(step);

function waveInRound({ path, change, sizeBytes, makesParent }: RestoreStep): number {
  if (!change) return 0;
  const { kind } = change;
  switch (kind) {
    case "DELETE":
      return 2;
    case "REMOVE_DIRECTORY":
      return DEPTHS - path.split("/").length;
    case "MAKE_DIRECTORY":
      if (!change.keepsDirectory) return DEPTHS + path.split("/").length;
      // Directories open from the root down, so that each opening shows only its own entries. Those that the owner may
      // not enter afterwards come last, from the leaves up. Unless it is root, the service needs to enter them.
      return ((change.mode ?? 0) & 0o500) === 0o500 ? path.split("/").length : 3 * DEPTHS - path.split("/").length;
    case "ATTRIBUTES":
      return 1;
    case "RESTORE":
      if (change.hardLink?.of) return 2 * DEPTHS + 4;
      // Files whose step also creates the parent directory run first. The other files in that directory then find it in
      // place, which saves them file system calls. Small and large files get separate waves, as their concurrency
      // differs.
      return 2 * DEPTHS + (makesParent ? 0 : 2) + Number(sizeBytes > SMALL_BYTES_MAX);
    default:
      return unknownKind(kind);
  }
}
