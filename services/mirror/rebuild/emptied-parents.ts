import { changeIn } from "../../history/packs/packed-change.js";
import type { Archive } from "../../history/store/archive.js";
import { ancestorsOf, type FilePath, isWithin, parentOf } from "../../model/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";

type Deletion = Pick<HeadEntry, "path" | "revision" | "timeMs">;

/**
 * Finds the directories that a write has made as parents, and whose entries have gone since. They have no revision. The
 * deletion of an entry by the service proves that one was there, and the service records when it removes one.
 */
export class EmptiedParents {
  /** By directory, its latest one. */
  private readonly deletions = new Map<FilePath, Deletion>();

  constructor(private readonly archive: Archive) {}

  note({ path, type, revision, timeMs }: HeadEntry): void {
    const parent = type === "nothing" && (parentOf(path) as FilePath);
    if (parent && timeMs >= (this.deletions.get(parent)?.timeMs ?? 0))
      this.deletions.set(parent, { path, revision, timeMs });
  }

  /** Those in `tree` whose place none of `entries` takes. */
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
    // A later capture would have given the directory a revision.
    const { captures = [] } = archive.manifests.known.manifest;
    if (captures.some((tree) => isWithin(parentOf(path), tree.path) && tree.states.at(-1)!.lastMs > timeMs))
      return false;
    for (const above of ancestorsOf(path)) {
      const head = await archive.headOf(above);
      if (head && head.type !== "directory" && head.timeMs >= timeMs) return false;
    }
    const record = await archive.at(path, revision);
    return record !== undefined && !changeIn({ record }).captured;
  }
}
