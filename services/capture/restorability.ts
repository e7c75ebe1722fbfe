import { type FilePath, parentOf } from "../model/paths/path.js";
import { sizeText } from "../model/size-text.js";
import { historyOf } from "../volume/store/history-root.js";
import { codeOf, type Volume } from "../volume/volume.js";
import type { PathDifference } from "./engine/difference.js";

const NAMED_MAX = 3;
/**
 * The maximum size of the set of directories already checked. The set avoids repeated checks, since the walk returns to
 * a directory after each of its subdirectories.
 */
const REMEMBERED_MAX = 100_000;

const OBSTACLES: Readonly<Record<string, string>> = {
  EACCES: "the service's user may not write there",
  EPERM: "it is immutable, or is sticky and has files of another user",
  EROFS: "it is read-only",
  EXDEV: "it has its own quota, encryption or subvolume; serve it as a volume of its own",
};

/** What would keep a restore of a tree from working. */
export interface RestoreObstacles {
  readonly directoriesUnrestorable: number;
  readonly warnings: readonly string[];
}

/** Finds out, during the walk of `status`, whether the files of a tree could be restored in place. */
export class Restorability {
  private readonly asked = new Set<string>();
  private readonly named: string[] = [];
  private refused = 0;
  private sizeBytes = 0;

  constructor(private readonly volume: Volume) {}

  /**
   * Adds a file's size to the total. For the first file of each directory, also tests whether a restore could write
   * there.
   */
  async add({ path, type, state, sizeBytes, stat }: PathDifference): Promise<void> {
    if (type === "directory" || state === "deleted") return;
    this.sizeBytes += sizeBytes / (stat?.links || 1);
    const directory = parentOf(path);
    if (this.asked.has(directory)) return;
    if (this.asked.size === REMEMBERED_MAX) this.asked.clear();
    this.asked.add(directory);
    const why = await this.obstacleAt(path);
    if (why && ++this.refused <= NAMED_MAX) this.named.push(`files in ${directory || "."} cannot be restored: ${why}`);
  }

  /**
   * Returns the obstacles found. `unstoredBytes` is the space that the next capture needs, which a restore cannot use.
   */
  async end(unstoredBytes: number): Promise<RestoreObstacles> {
    const warnings = [...this.named];
    if (this.refused > NAMED_MAX) warnings.push(`further directories like these: ${this.refused - NAMED_MAX}`);
    const capacity = await historyOf(this.volume).space?.().capacity();
    const freeBytes = Math.max(0, (capacity?.freeBytes ?? Number.POSITIVE_INFINITY) - unstoredBytes);
    if (this.sizeBytes > freeBytes)
      warnings.push(
        `if all files were overwritten, a restore would need up to ${sizeText(Math.ceil(this.sizeBytes))} to keep ` +
          `what it replaces, and would find ${sizeText(freeBytes)}; free some space, or count on \`restore --make-room --save-to\``,
      );
    return { directoriesUnrestorable: this.refused, warnings };
  }

  private obstacleAt(path: FilePath): Promise<string | undefined> {
    return this.volume.dryRun(path, "in", { restoredEntry: { sizeBytes: 0 } }).then(
      () => undefined,
      // Other errors are ignored here, because `status` already reports the paths that it cannot reach.
      (error: unknown) => OBSTACLES[codeOf(error) ?? ""],
    );
  }
}
