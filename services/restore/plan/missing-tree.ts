import { asHint } from "../../model/async/hint.js";
import type { Items } from "../../model/async/sequences.js";
import { type FilePath, isBelow, parentOf } from "../../model/paths/path.js";
import type { FoundDirectories } from "../../past/found-directories.js";
import { omitsAny } from "../../read/query/snapshot-scope.js";
import type { Spill, SpillList, SpillSet } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreRequest } from "../request.js";
import type { RestoreStep } from "../step.js";
import type { RestoreComparison } from "./comparison.js";
import type { SelectedPath } from "./selection.js";

/**
 * Plans the plain files of missing directories. Nothing is compared or replaced there, and the directory's own step
 * makes the parent. So these files get their steps as they are selected, and skip the planner's other passes.
 */
export class MissingTree implements Disposable {
  readonly steps: SpillList<RestoreStep>;
  /** The directories that hold such files. */
  private readonly parents: SpillSet<string>;

  constructor(
    private readonly directories: FoundDirectories,
    private readonly comparison: RestoreComparison,
    spill: Spill,
  ) {
    this.steps = spill.list();
    this.parents = spill.set();
  }

  /** Content rules, other writers and patterns, which may leave out the log of a database, concern each file. */
  static suits({ contents }: RestoreDependencies, request: RestoreRequest): boolean {
    const { tree, include, exclude, snapshot, allowWriters, rescue } = request;
    return (
      tree && !contents && !allowWriters && !rescue && include.length + exclude.length === 0 && !omitsAny(snapshot)
    );
  }

  /** Yields the selected paths without those that it has planned. They come in pre-order. */
  async *rest(selected: AsyncIterable<readonly SelectedPath[]>): AsyncGenerator<SelectedPath[]> {
    /** The selected directories above the present path that are missing. */
    const missing: FilePath[] = [];
    let noted: string | undefined;
    for await (const batch of selected) {
      const rest: SelectedPath[] = [];
      for (const [at, each] of batch.entries()) {
        const { target, source } = each;
        while (missing.length > 0 && !isBelow(target, missing.at(-1)!)) missing.pop();
        const parent = parentOf(target);
        const isInMissing = parent === missing.at(-1);
        if (source?.type === "directory" && (isInMissing || (await asHint(this.directories.isThere(target))) === false))
          missing.push(target);
        // If the history has a path below a file, `withoutCovered` must see both.
        const next = batch[at + 1];
        const step = isInMissing && next && !isBelow(next.target, target) && (await this.comparison.ofNewFile(each));
        if (!step) rest.push(each);
        else {
          await this.steps.push(step);
          if (parent !== noted) await this.parents.add(parent);
          noted = parent;
        }
      }
      yield rest;
    }
  }

  /** Whether `others` make all the parents. If not, each file must find out for itself what that means. */
  async isHeldBy(others: Items<RestoreStep>): Promise<boolean> {
    for await (const { path, change } of this.parents.size > 0 ? others : [])
      if (change?.kind === "MAKE_DIRECTORY") await this.parents.delete(path);
    return this.parents.size === 0;
  }

  [Symbol.dispose](): void {
    this.steps[Symbol.dispose]();
    this.parents[Symbol.dispose]();
  }
}
