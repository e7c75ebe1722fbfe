import { isTombstone, timeMsOf } from "../../history/heads/entry.js";
import { BATCH_PATHS_MAX } from "../../history/store/tree-reader.js";
import type { FilePath } from "../../model/paths/path.js";
import { isWithin, parentOf } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { isWhole } from "../../model/snapshot.js";
import type { PathNode } from "../../past/directory-merge.js";
import { packedPager } from "../../past/known-pages.js";
import type { Skips } from "../../past/scope-walk.js";
import { UnchangedPaths } from "../../past/unchanged-paths.js";
import { globsOf, omitsAny } from "../../read/query/snapshot-scope.js";
import type { Point } from "../../read/query/timeline.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { etagOf } from "../../storage/protocol/heads.js";
import type { Spill } from "../../volume/spill/spill.js";
import type { SpillMap } from "../../volume/spill/spill-map.js";
import type { RestoreDependencies } from "../dependencies.js";
import { kindOf } from "../kinds.js";
import type { RestoreRequest } from "../request.js";
import type { RestoreStep } from "../step.js";

/**
 * Asks `UnchangedPaths` about a whole tree before the walk, so that a restore of a snapshot in place plans only the
 * other entries. An unchanged directory has the same permissions and names. So the restore reads neither its record
 * nor, unless something in it has changed, its entries.
 */
export class UnchangedTree implements Skips, Disposable {
  /** The paths with a row that are not proven, and the proven directories above them. */
  private readonly open: SpillMap<string, "itself" | "below">;

  private constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly top: FilePath | "",
    private readonly point: Point & { readonly snapshot: Snapshot },
    spill: Spill,
  ) {
    this.open = spill.map();
  }

  /** Undefined unless the snapshot knows all names, and the request makes nothing of an unchanged path but a count. */
  static of(dependencies: RestoreDependencies, request: RestoreRequest, point: Point, spill: Spill) {
    const { snapshot, path, tree, include, exclude, overwrite, makeRoom, rescue } = request;
    const isPlain = tree && include.length + exclude.length === 0 && overwrite !== "never" && !makeRoom && !rescue;
    if (!isPlain || !kindOf(request).isInPlace || dependencies.volume.kind !== "local") return undefined;
    if (!snapshot?.hasAllNames || !snapshot.hasCapture || !isWhole(snapshot) || snapshot.erased) return undefined;
    return isWithin(path, snapshot.path)
      ? new UnchangedTree(dependencies, path, { ...point, snapshot }, spill)
      : undefined;
  }

  /** Yields the steps of the proven entries. Read them all before the walk begins. */
  async *steps(onPath: () => void): AsyncGenerator<RestoreStep[]> {
    const { dependencies, top, point } = this;
    const proofs = await UnchangedPaths.since(dependencies, point);
    const globs = omitsAny(point.snapshot) ? globsOf(point.snapshot) : undefined;
    const pageAfter = await packedPager(dependencies.archive, top);
    for (let after: string = top, isLast = false; !isLast; ) {
      const page = await pageAfter(after, BATCH_PATHS_MAX);
      const nodes = page.paths.map(({ path, row }) => ({
        path,
        row,
        live: undefined,
        hasBelow: false,
        isManaged: true,
      }));
      const unchanged = await proofs.among(nodes, false);
      const steps: RestoreStep[] = [];
      for (const node of nodes) {
        const head = unchanged.get(node)?.head;
        const isOld = head !== undefined && head.timeMs <= point.snapshot.timeMs;
        // The walk shows it if it finds an entry there.
        if (isOld && head.type === "nothing") continue;
        if (isOld && (!globs || (await globs.selects(node.path)))) {
          onPath();
          steps.push(stepOf(head));
        } else await this.note(node.path);
      }
      yield steps;
      [after, isLast] = [page.paths.at(-1)?.path ?? after, page.isLast];
    }
  }

  path({ path, row, live }: PathNode): false | Promise<boolean> {
    // A row that has changed since `steps` is newer than the snapshot.
    if (!row || timeMsOf(row) > this.point.snapshot.timeMs || (live && isTombstone(row))) return false;
    return this.open.get(path).then((open) => open !== "itself");
  }

  async below(directory: PathNode): Promise<boolean> {
    return (await this.path(directory)) && !(await this.open.has(directory.path));
  }

  [Symbol.dispose](): void {
    this.open[Symbol.dispose]();
  }

  private async note(path: FilePath): Promise<void> {
    await this.open.set(path, "itself");
    for (let above = parentOf(path); above.length > this.top.length; above = parentOf(above as FilePath))
      if (await this.open.update(above, (open) => open ?? "below")) return;
  }
}

function stepOf({ path, type, revision, sizeBytes, operation }: HeadEntry): RestoreStep {
  const action = "UNCHANGED";
  if (type === "directory")
    return { path, type, action, revision: 0, sourceRevision: revision, sizeBytes: 0, seen: type };
  const shown = type === "link" ? ({ type: "symlink", sizeBytes: 0 } as const) : ({ type: "file", sizeBytes } as const);
  return {
    path,
    type: shown.type,
    action,
    revision,
    sourceRevision: revision,
    sizeBytes: shown.sizeBytes,
    seen: etagOf(operation),
  };
}
