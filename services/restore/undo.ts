import type { FileInfo } from "../model/file-info.js";
import type { FilePath } from "../model/path.js";
import { recordOf } from "./admission.js";
import { collected, inBatches } from "./batches.js";
import type { RestoreDependencies } from "./dependencies.js";
import { directoriesOf } from "./directory-states.js";
import { Intents } from "./intents.js";
import type { Job } from "./job.js";
import { TreeLayout } from "./layout.js";
import type { RestorePlan } from "./plan.js";
import type { Cause } from "./request.js";
import { blank, failed, left, type Step, stateOf } from "./step.js";
import { TreeGlobs } from "./tree-globs.js";
import { type PastRevision, UndoHistory } from "./undo-history.js";

const idle = (path: FilePath): Step => ({ ...blank, path, type: "file", action: "UNCHANGED" });

/** Plans to take back the changes of one cause. Each path goes back as far as the newest change that has another one. */
export class Undo {
  private readonly globs: TreeGlobs;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: Job,
    private readonly cause: Cause,
  ) {
    this.globs = new TreeGlobs(job.request.include, job.request.exclude);
  }

  async plan(onPath: () => void): Promise<Omit<RestorePlan, "before">> {
    const { dependencies, cause } = this;
    const earlier = cause.by === "restore" ? await dependencies.jobs.readPlan(cause.id) : undefined;
    const before = earlier?.before ?? [];
    const parents = new Set(before.flatMap(({ path, mtimeNs }) => (mtimeNs === undefined ? path : [])));
    const changed = earlier?.steps.flatMap(({ path, change }) => (change ? path : []));
    const found = inBatches(changed ? new Set([...changed, ...parents]) : await this.paths(), async (path) => {
      onPath();
      if (!this.isInScope(path)) return undefined;
      try {
        dependencies.demand(this.job, "read", path);
        const steps = await this.stepsOf(path);
        return steps.length === 0 && parents.has(path) ? await this.withoutParent(path) : steps;
      } catch (error) {
        return [failed(idle(path), error)];
      }
    });
    const rules = { mayReplace: true, clearedAt: this.newest, mustStay: this.isMadeOnPurpose };
    const steps = await new TreeLayout(dependencies, new Intents(dependencies, this.job), rules).arrange(
      (await collected(found)).flat(),
    );
    const touched = new Set(steps.flatMap(directoriesOf));
    return { steps, after: before.filter(({ path, mtimeNs }) => mtimeNs !== undefined && touched.has(path)) };
  }

  private async paths(): Promise<Iterable<FilePath> | AsyncIterable<FilePath>> {
    const { dependencies, cause } = this;
    const { path, tree } = this.job.request;
    if (cause.by === "operation")
      return (await recordOf(dependencies, cause.id))?.changes.map((change) => change.path) ?? [];
    return tree ? dependencies.managed.within(path) : [path as FilePath];
  }

  private isInScope(path: FilePath): boolean {
    const { path: top, tree, include } = this.job.request;
    if (path === top) return include.length === 0;
    const prefix = top === "" ? "" : `${top}/`;
    return tree && path.startsWith(prefix) && this.globs.select(path.slice(prefix.length));
  }

  private async stepsOf(path: FilePath): Promise<Step[]> {
    const { cause } = this;
    const history = await UndoHistory.read(this.dependencies.revisions, path, cause);
    const changes = [...history.inEffect()];
    const other = changes.find(({ isSelected }) => !isSelected);
    const onTop = other ? changes.indexOf(other) : changes.length;
    const isLastOnly = cause.by === "labels" && cause.isLastOnly;
    const oldest = changes[(isLastOnly ? Math.min(onTop, 1) : onTop) - 1];
    const step = oldest && (await this.stepBefore(path, history, oldest));
    // A job or an operation is known to have touched the path, so its revision may be among the removed ones.
    const mayBeRemoved = onTop === 0 && cause.by !== "labels" && other?.kind !== "REMOVED";
    const isBuried =
      other && changes.slice(onTop).some(({ isSelected, kind }) => isSelected || (mayBeRemoved && kind === "REMOVED"));
    if (!isBuried || step?.action === "LEFT" || (step && isLastOnly)) return step ? [step] : [];
    const why = `${other.author} changed it afterwards, in revision ${other.revision}`;
    return step ? [step, left(idle(path), `older changes stay: ${why}`)] : [left(idle(path), why)];
  }

  /** The step to the state before `oldest`; undefined when the path has that state. */
  private async stepBefore(path: FilePath, history: UndoHistory, oldest: PastRevision): Promise<Step | undefined> {
    const { head = oldest } = history;
    const before = history.before(oldest);
    const undoTo = oldest.revision - 1;
    if (before?.kind === "REMOVED") return left(idle(path), `revision ${undoTo} is no longer kept`);
    // A directory that was made as the parent of a file has no revision until it is removed.
    const type = oldest.kind === "REMOVE_DIRECTORY" ? "directory" : (before?.holds ?? "");
    if (type === "" && head.holds === "") return undefined;
    const live = await this.dependencies.files.peek(path);
    if (!isLeftBy(head, live)) return left(idle(path), "another program changed it afterwards");
    if (type === "") return live && removal(live, undoTo);
    const step: Step = { ...idle(path), type, action: "RESTORED", seen: stateOf(live) };
    if (before && type === "file") {
      const { sizeBytes, operation } = before;
      return { ...step, sourceRevision: undoTo, sizeBytes, change: { kind: "RESTORE", operation, undoTo } };
    }
    const { mode, rights } = oldest;
    return live?.type === type
      ? undefined
      : { ...step, change: { kind: "MAKE_DIRECTORY", mode, rights: mode ? rights : undefined, undoTo } };
  }

  /** Removes a directory that the restore made as a parent, without a revision. */
  private async withoutParent(path: FilePath): Promise<Step[]> {
    const live = await this.dependencies.files.peek(path);
    if (live?.type !== "directory" || (await this.isMadeOnPurpose(path))) return [];
    return [removal(live, await this.newest(path))];
  }

  private readonly newest = async (path: FilePath): Promise<number> =>
    (await this.dependencies.revisions.head(path))?.change.revision ?? 0;

  private readonly isMadeOnPurpose = async (path: FilePath): Promise<boolean> => {
    const [newest] = (await UndoHistory.read(this.dependencies.revisions, path, this.cause)).inEffect();
    return newest?.kind === "MAKE_DIRECTORY";
  };
}

/** Whether no file has come, gone or changed since `head`. Directories come and go without revisions. */
const isLeftBy = ({ holds, revision }: PastRevision, live: FileInfo | undefined): boolean =>
  holds === "file" ? live?.revision === revision : !live || live.type === "directory";

function removal(live: FileInfo, undoTo: number): Step {
  const step: Step = { ...idle(live.path as FilePath), action: "DELETED", seen: stateOf(live) };
  return live.type === "file"
    ? { ...step, change: { kind: "DELETE", undoTo } }
    : { ...step, type: "directory", change: { kind: "REMOVE_DIRECTORY", undoTo } };
}
