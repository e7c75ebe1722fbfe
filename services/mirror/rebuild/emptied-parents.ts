import { changeIn } from "../../history/packs/packed-change.js";
import type { Archive } from "../../history/store/archive.js";
import { ancestorsOf, type FilePath, isWithin, parentOf } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";

export type Deletion = Pick<HeadEntry, "path" | "revision" | "timeMs">;

/**
 * Finds empty directories that a rebuild must recreate although they have no revision: a write created them implicitly
 * as parents, and their entries were deleted later. A deletion through the service proves that the parent existed, and
 * the service would have recorded the parent's own removal. So unless such a removal is recorded, the parent still
 * exists.
 */
export class EmptiedParents {
  /** By directory: the latest deletion of one of its entries. */
  readonly deletions = new Map<FilePath, Deletion>();

  constructor(private readonly archive: Archive) {}

  note({ path, type, revision, timeMs }: HeadEntry): void {
    const parent = type === "nothing" && (parentOf(path) as FilePath);
    if (parent && timeMs >= (this.deletions.get(parent)?.timeMs ?? 0))
      this.deletions.set(parent, { path, revision, timeMs });
  }

  /** The emptied directories in `tree` that are not in `entries`, and not below a file or link of `entries`. */
  async beside(entries: ReadonlyMap<FilePath, { readonly type: string }>, tree: string): Promise<FilePath[]> {
    const found: FilePath[] = [];
    for (const [path, deletion] of this.deletions) {
      const isTaken =
        entries.has(path) ||
        ancestorsOf(path).some((above) => (entries.get(above)?.type ?? "directory") !== "directory");
      if (!isTaken && isWithin(path, tree) && (await this.outlasts(deletion).catch(ignoreDamage))) found.push(path);
    }
    return found;
  }

  private async outlasts({ path, revision, timeMs }: Deletion): Promise<boolean> {
    const { archive } = this;
    // A capture (a scan of the live tree) gives each directory that it finds a revision. This directory has none, so if
    // a capture ran after the deletion, the directory no longer existed.
    const captures = await archive.manifests.catalogOf(archive.manifests.known.manifest).capturesAbove(parentOf(path));
    if (captures.some(({ states }) => states.at(-1)!.lastMs > timeMs)) return false;
    for (const above of ancestorsOf(path)) {
      const head = await archive.headOf(above);
      if (head && head.type !== "directory" && head.timeMs >= timeMs) return false;
    }
    const record = await archive.at(path, revision);
    return record !== undefined && !changeIn({ record }).captured;
  }
}
