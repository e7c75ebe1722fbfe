import { ArgumentInvalidError, PathNotPlainError } from "../../errors/index.js";
import type { FileInfo } from "../../model/file-info.js";
import { hasContent } from "../../model/link.js";
import { type FilePath, isBelow, problemOfPath } from "../../model/paths/path.js";
import type { SourceRevision } from "../../past/past-content.js";
import type { PastPath, PastTree } from "../../past/past-tree.js";
import type { Skips } from "../../past/scope-walk.js";
import { TreeGlobs } from "../../read/query/tree-globs.js";
import type { RestoreRequest } from "../request.js";
import { SPARED, Spared } from "./spared.js";

const AHEAD =
  "Another program changed it before that point, and no capture has seen that. It was left as it is. To go back to the last capture, name that one with --as-of-operation.";
const ERASED = "A purge has erased what was there at that point, so it is not known to be extra. It was left as it is.";
const EXTRA_NAMED = 3;

/** One file or directory of a restore, and what it should become. */
export interface SelectedPath {
  readonly target: FilePath;
  /** The revision to restore. Undefined means that the target is deleted, unless `left` or `problem` is set. */
  readonly source: SourceRevision | undefined;
  /** The live entry at the target, if the selection has already examined it. */
  readonly found?: { readonly live: FileInfo | undefined };
  /** The live entry has not changed since the restore point, so it needs no change. */
  readonly isAsThen?: boolean;
  /** A capture has recorded whether the source had hard links. */
  readonly knowsHardLinks?: boolean;
  /** Set if the target is left alone even though it may differ from its past state: the reason, for the user. */
  readonly left?: string;
  /** Why the file's state at the point cannot be read. The file then stays as it is and counts as failed. */
  readonly problem?: unknown;
  /** A remark for the person who restores. */
  readonly note?: string | undefined;
  readonly mayLoseWork?: true | undefined;
}

/** Turns what the paths of a restore held at the point into what their targets should become. */
export class Selection {
  /**
   * The last file that `run` has omitted because it is unchanged and has no revision. It is remembered in case the
   * history has a path below it: see `rivalsOf`.
   */
  private lastAsThen: SelectedPath | undefined;
  /**
   * The last path that was a file at the point and is a directory now. Below it, `run` does not omit unchanged entries:
   * they contradict that file, so the planner must see them.
   */
  private replacedFile: FilePath | undefined;
  /** The live files that did not exist at the point and are not deleted: their count, and a few examples. */
  readonly extra = { filesExtra: 0, extraPaths: [] as string[] };

  constructor(
    private readonly past: PastTree,
    private readonly request: Omit<RestoreRequest, "overwrite">,
    /** With `makeRoom`: called for each path that has revisions, but existed neither at the point nor now. */
    private readonly onVanished?: (path: FilePath) => unknown,
    /** Called for each file that `extra` counts. */
    private readonly onExtra?: (path: FilePath) => unknown,
    /** Whether a purge since the point has erased the path. The history then cannot tell whether it existed. */
    private readonly isErased?: (path: FilePath) => boolean,
  ) {}

  /** Yields batches. `onPath` is called for each path that is looked at, and may throw to end the search. */
  async *run(onPath?: () => void, skips?: Skips): AsyncGenerator<SelectedPath[]> {
    const spared = new Spared(this.request);
    const globs = new TreeGlobs(this.request);
    let isEmpty = true;
    let untouched: SelectedPath | undefined;
    for await (const paths of this.past.within(this.request, onPath, skips)) {
      const batch: SelectedPath[] = [];
      for (const each of paths) {
        if (this.request.makeRoom && each.held.is === "nothing" && !each.live) await this.onVanished?.(each.path);
        if (this.isExtra(each)) await this.noteExtra(each.path);
        let selected = this.select(each);
        if (!selected) continue;
        // The line `cache/` excludes only what is below `cache`. The directory has to stay with that.
        const isExtraDirectory = each.held.is === "nothing" && each.live?.type === "directory";
        if (isExtraDirectory && each.path !== this.request.path && (await globs.excludesAllBelow(each.path))) continue;
        if (each.held.is === "nothing" && (await spared.has(each.path))) selected = { ...selected, left: SPARED };
        if (!selected.isAsThen) batch.push(...this.rivalsOf(selected), selected);
        else if (each.live?.externallyChanged || this.isBelowReplaced(each.path)) batch.push(selected);
        // Skip unchanged files that have no revision. A volume may have millions, which would bloat the plan.
        else if (hasContent(selected.source?.type)) {
          untouched ??= selected;
          this.lastAsThen = selected;
        }
      }
      isEmpty &&= batch.length === 0;
      if (batch.length > 0) yield batch;
    }
    // Keep one unchanged file, because an empty plan is reported as "nothing was selected".
    if (isEmpty && untouched) yield [untouched];
  }

  /**
   * Handles a contradiction: the file `a` was omitted as unchanged, but the history says that the given entry `a/b`
   * existed at the point. This returns `a` so that it is selected after all, and `withoutCovered` (contradictions.ts)
   * can keep the newer of the two. Paths arrive in pre-order, so `a` can only be `lastAsThen`.
   */
  private rivalsOf({ target, source, found }: SelectedPath): SelectedPath[] {
    if (!source || !found) return [];
    if (hasContent(source.type) && found.live?.type === "directory" && !this.isBelowReplaced(target))
      this.replacedFile = target;
    const file = this.lastAsThen;
    if (found.live || !file || !isBelow(target, file.target)) return [];
    this.lastAsThen = undefined;
    return [file];
  }

  private isBelowReplaced(path: FilePath): boolean {
    return this.replacedFile !== undefined && isBelow(path, this.replacedFile);
  }

  /** Undefined if the target stays as it is and need not be reported. */
  private select({ path, held, live, isCaptured, isAhead }: PastPath): SelectedPath | undefined {
    const { tree, deleteExtra } = this.request;
    const target = this.targetOf(path);
    const isInPlace = target === path;
    const plain = { target, source: undefined, ...(isInPlace && { found: { live } }) };
    switch (held.is) {
      case "nothing":
        // Delete a directory only if a capture proves that it did not exist. It may have existed without a revision.
        if (!deleteExtra || !(hasContent(live?.type) || (live?.type === "directory" && isCaptured))) return undefined;
        if (this.isErased?.(path)) return { ...plain, left: ERASED };
        return isAhead ? { ...plain, left: AHEAD } : plain;
      case "special":
        // If the caller named this special file directly, report an error, as all other calls do.
        if (isInPlace && !tree) return { ...plain, problem: new PathNotPlainError({ path, what: "special" }) };
        return isInPlace ? undefined : { ...plain, left: `${path} ${held.what}, which is not copied.` };
      case "unknown":
        if (held.error && !tree) throw held.error;
        if (held.error) return { ...plain, problem: held.error };
        return {
          ...plain,
          left: `${isInPlace ? "It" : path} ${held.why}. It was ${isInPlace ? "left as it is" : "not copied"}.`,
        };
    }
    const { source, note, mayLoseWork } = held;
    if (isAhead && hasContent(live?.type)) return { ...plain, left: AHEAD };
    const isPlainDirectory =
      source.type === "directory" && source.revision === 0 && !source.rights && live?.type === "directory";
    // The capture could not enter this directory, so keep its current permissions. The recorded ones are older, and
    // might be more permissive than those at the point.
    if (isInPlace && held.isDoubtful && source.type === "directory" && live?.type === "directory")
      return { ...plain, left: `It ${this.past.uncaptured}. It keeps its rights.` };
    // A capture records hard links, so a captured file without any must not have any after the restore. That does not
    // hold for a snapshot without `hasAllNames`, which records none.
    const knowsHardLinks = isCaptured === true && (!this.past.snapshot || this.past.snapshot.hasAllNames === true);
    if (isInPlace)
      return {
        ...plain,
        source,
        note,
        mayLoseWork,
        knowsHardLinks,
        isAsThen: isPlainDirectory || source.stamp !== undefined,
      };
    const what = problemOfPath(target);
    const problem = what && new ArgumentInvalidError({ field: "target_path", problem: `leads to a path that ${what}` });
    return { ...plain, source, note, knowsHardLinks, problem };
  }

  private isExtra({ path, held, live }: PastPath): boolean {
    const { tree, deleteExtra } = this.request;
    return held.is === "nothing" && !deleteExtra && tree && hasContent(live?.type) && this.targetOf(path) === path;
  }

  private noteExtra(path: FilePath): unknown {
    if (this.extra.extraPaths.length < EXTRA_NAMED) this.extra.extraPaths.push(path);
    this.extra.filesExtra += 1;
    return this.onExtra?.(path);
  }

  /** Takes a file out of `extra`, because the plan deletes it after all. */
  dropExtra(path: FilePath): void {
    this.extra.filesExtra -= 1;
    this.extra.extraPaths = this.extra.extraPaths.filter((each) => each !== path);
  }

  private targetOf(path: FilePath): FilePath {
    const { path: top, target } = this.request;
    return target ? (`${target}${path.slice(top.length)}` as FilePath) : path;
  }
}
