import { AccessDeniedError } from "../../errors/index.js";
import { inBatches, mapBatches } from "../../model/async/batches.js";
import { batchesOf } from "../../model/async/each.js";
import { byText, yieldIfDue } from "../../model/async/event-loop.js";
import { asHint } from "../../model/async/hint.js";
import { chained, flattened, type Items, mapped } from "../../model/async/sequences.js";
import { widensMode } from "../../model/attributes/file-metadata.js";
import type { FileInfo } from "../../model/file-info.js";
import { hasContent } from "../../model/link.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { FoundDirectories } from "../../past/found-directories.js";
import type { PastContent } from "../../past/past-content.js";
import { OldNames } from "../../volume/scan/old-names.js";
import type { Spill, SpillList, SpillMap } from "../../volume/spill/spill.js";
import { findRecord } from "../admission.js";
import type { RestoreDependencies } from "../dependencies.js";
import { hasRights } from "../directory.js";
import { directoriesOf } from "../directory-states.js";
import { timesAfter } from "../directory-times.js";
import { RestoreIntents } from "../intents.js";
import type { RestoreJob } from "../job.js";
import { HardLinks } from "../plan/hard-links.js";
import { NOT_EMPTY, TreeLayout, UNKNOWN_PARENT } from "../plan/layout.js";
import { SPARED, Spared } from "../plan/spared.js";
import { SourceAudiences } from "../privacy/source-audiences.js";
import { RecordedParents } from "../recorded-parents.js";
import type { Cause } from "../request.js";
import { blank, failed, left, marked, type RestorePlan, type RestoreStep, seenOf } from "../step.js";
import { endsOf } from "./ends-of.js";
import { heldAmong } from "./held-steps.js";
import { OtherEnds } from "./other-ends.js";
import { UndoCapture } from "./undo-capture.js";
import { UndoHistory, type UndoRevision } from "./undo-history.js";
import { movesOf, type UndoMove, UndoMoves, type UndoPath } from "./undo-moves.js";
import { UndoScope } from "./undo-scope.js";

/**
 * The most passes of `Undo.arrange`. A pass may find that a file move cannot be reverted. The file then stays, and may
 * be in the way of another move, which takes another pass to find. Stopping early loses no file: at run time, a moved
 * file is removed from its new name only if its old name was restored.
 */
const PASSES_MAX = 4;

/** How many paths have their newest records in memory at once. */
const PATHS_MAX = 256;

/** The live entry at a path, if a batch has read it. */
type Peeked = { readonly live: FileInfo | undefined } | undefined;

const UNPROVEN = "no complete capture had it before, so it may have been there already";

const idle = (path: FilePath): RestoreStep => ({ ...blank, path, type: "file", action: "UNCHANGED" });

/**
 * Plans the reversal of the changes of one cause (a job, an operation, a capture, or a caller and labels). Each path is
 * reverted only as far as the newest change with a different cause, so that nobody else's work is lost. The state to
 * restore comes from the revision before a change, not from a point in time.
 */
export class Undo {
  private readonly scope: UndoScope;
  private readonly hidden: SpillList<FilePath>;
  private readonly hardLinks: HardLinks;
  /** The mtimes that directories had before the changes that are undone. */
  private readonly times: SpillMap<FilePath, bigint>;
  private readonly oldNames: OldNames;
  private readonly sources: SourceAudiences;
  private capture: UndoCapture | undefined;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private cause: Cause,
    private readonly spill: Spill,
    private readonly stop: AbortSignal,
    /** The job that is undone, if any. */
    undone: RestoreJob | undefined,
  ) {
    this.hidden = spill.list();
    this.hardLinks = new HardLinks(spill);
    this.times = spill.map();
    this.scope = new UndoScope(job.request, undone?.request, this.mayRead);
    this.sources = new SourceAudiences(dependencies);
    this.oldNames = new OldNames(dependencies.volume);
  }

  async plan(onPath: () => void): Promise<Omit<RestorePlan, "before">> {
    const { dependencies, cause, spill } = this;
    const earlier = cause.by === "restore" ? await dependencies.jobs.readPlan(cause.id) : undefined;
    using found = await this.find(earlier, onPath);
    const { moves, others } = earlier ? await this.movesBack(earlier.steps, found) : await this.movesAt(found);
    const paired = await UndoMoves.of(spill, moves);
    using wanted = spill.list<RestoreStep>();
    using kept = spill.list<FilePath>();
    const spared = new Spared(this.job.request);
    using all = await spill.listOf(flattened(mapped(chained(found, others), ({ steps }) => steps)));
    using held = await heldAmong(dependencies, spill, all, paired.hasPairs);
    for await (const step of all) {
      const why = (await spared.isDeletedBy(step)) ? SPARED : step.change && (await held.get(step.path));
      if (why) await kept.push(step.path);
      await wanted.push(why ? left(step, why) : step);
    }
    await paired.keepWith(kept);
    await this.hardLinks.addSurvivors(dependencies, this.job, this.stop);
    const arranged = await this.arrange(await this.hardLinks.applyTo(wanted), paired);
    const steps = chained(await this.hiddenSteps(), this.capture ? withoutParents(arranged) : arranged);
    if (!earlier) return { steps, after: await this.timesAfter(steps) };
    const touched = await spill.setOf(steps, directoriesOf);
    // The job has also set the times of directories in which it has changed nothing.
    for await (const { path } of earlier.after)
      if (dependencies.rights.allows(this.job, "restore", path) && (await this.scope.selects(path)))
        await touched.add(path);
    const after = mapped(earlier.before, async (state) =>
      state.mtimeNs !== undefined && (await touched.has(state.path)) ? state : undefined,
    );
    return { steps, after };
  }

  /**
   * The selected paths that need a step or are part of a move. `earlier` is the plan of the job that is undone, if any.
   */
  private async find(earlier: RestorePlan | undefined, onPath: () => void): Promise<SpillList<UndoPath>> {
    const { spill } = this;
    const { steps = [], before = [] } = earlier ?? {};
    for await (const { path, mtimeNs } of before) if (mtimeNs) await this.times.set(path, BigInt(mtimeNs));
    using parents = await spill.setOf(before, ({ path, mtimeNs }) => (mtimeNs === undefined ? [path] : []));
    using changed = await spill.setOf(steps, ({ path, change }) => (change ? [path] : []));
    for await (const path of parents.keys()) await changed.add(path);
    if (this.cause.by === "restore")
      for await (const path of this.dependencies.jobs.narrowedBy(this.cause.id)) await changed.add(path);
    const plan = async (batch: readonly FilePath[]): Promise<(UndoPath | undefined)[]> => {
      const histories = await UndoHistory.readAll(this.dependencies, batch, this.cause);
      // The live entries are read after the histories, as in `pathOf`.
      const selected = batch.filter((path) => histories.get(path)?.hasSelected);
      const lives = (await asHint(this.dependencies.files.peekAll(selected))) ?? [];
      const known = new Map(lives.map((live, at) => [selected[at]!, { live }]));
      const planOne = async (path: FilePath): Promise<UndoPath | undefined> => {
        const found = await this.pathOf(path, await parents.has(path), true, histories.get(path), known.get(path));
        return found.steps.length + found.ends.length > 0 ? found : undefined;
      };
      const planned: (UndoPath | undefined)[] = [];
      for await (const some of inBatches(batch, planOne)) planned.push(...some);
      return planned;
    };
    const paths = earlier ? changed.keys() : await this.paths();
    return await spill.listOf(flattened(mapBatches(batchesOf(this.selected(paths, onPath), PATHS_MAX), plan)));
  }

  /**
   * The mtimes to set on directories at the end. When a capture is undone, a directory for which it recorded no change
   * keeps its current mtime.
   */
  private timesAfter(steps: Items<RestoreStep>) {
    const directories = new FoundDirectories(this.dependencies);
    const liveTimeOf = async (path: FilePath) => {
      const live = this.capture && (await directories.at(path));
      return live?.type === "directory" ? live.mtimeNs : undefined;
    };
    return timesAfter(this.dependencies, this.job, this.spill, directories, steps, this.times, liveTimeOf);
  }

  private async paths(): Promise<Items<FilePath>> {
    const { dependencies, cause } = this;
    const { path } = this.job.request;
    if (cause.by !== "operation") return this.scope.paths(dependencies.managed);
    const record = await findRecord(dependencies, cause.id);
    if (!record?.changes[0]?.captured) return await this.spill.listOf(this.pathsOf(record), byText);
    this.capture = await UndoCapture.of(dependencies, record);
    this.cause = this.capture.cause;
    // Include a path whose history is unreadable: the capture may have changed it, and its step reports the error.
    const found = mapBatches(batchesOf(this.capture.candidates(path, this.stop), PATHS_MAX), async (batch) => {
      const histories = await UndoHistory.readAll(dependencies, batch, this.cause);
      return batch.filter((each) => histories.get(each)?.hasSelected ?? true);
    });
    return await this.spill.listOf(flattened(found));
  }

  private async *pathsOf(record: OperationRecord | undefined): AsyncGenerator<FilePath> {
    const parts = record?.large ? this.dependencies.journals.packed.partsOf(record.operation) : [record];
    for await (const part of parts) for (const { path } of part?.changes ?? []) yield path;
  }

  /** Yields the paths that match the request's globs. Those that the caller may not read go to `hidden`, uncounted. */
  private async *selected(paths: Items<FilePath>, onPath: () => void) {
    for await (const path of paths) {
      await yieldIfDue();
      const isSelected = await this.scope.selects(path);
      if (isSelected || this.mayRead(path)) onPath();
      else await this.hidden.push(path);
      if (isSelected) yield path;
    }
  }

  /**
   * One failed step for all paths that the caller may not read; none if the caller may read the whole requested tree.
   */
  private async hiddenSteps(): Promise<RestoreStep[]> {
    const { dependencies, job } = this;
    const { path: top, tree, identity } = job.request;
    if (this.hidden.length === 0 || dependencies.rights.allows(job, "read", top, tree)) return [];
    for await (const path of this.hidden)
      try {
        if (isWithin(path, top)) dependencies.rights.demand(job, "read", path);
      } catch {
        // `demand` has audited the refusal. Its error names the path, so it must not reach the caller.
      }
    const error = new AccessDeniedError({ identity, action: "read", path: top, isTree: tree, rules: [] });
    return [failed(idle(top as FilePath), error)];
  }

  /** Arranges the steps. If one end of a move cannot be reverted, arranges them again without the other end. */
  private async arrange(all: Items<RestoreStep>, moves: UndoMoves): Promise<Items<RestoreStep>> {
    const { dependencies, job, spill } = this;
    const parents = new RecordedParents(dependencies);
    const parentOf = async (path: FilePath) => (await parents.storedAt(path)) ?? UNKNOWN_PARENT;
    const rules = { mayReplace: true, clearedAt: this.newest, mustStay: this.isMadeOnPurpose, parentOf };
    for (let [wanted, pass] = [all, 1]; ; pass++) {
      using fitted = await spill.listOf(moves.applyTo(wanted));
      using changed = await spill.setOf(fitted, ({ path, change }) => (change ? [path] : []));
      const layout = new TreeLayout(dependencies, spill, new RestoreIntents(dependencies, job), rules);
      const steps = await layout.arrange(fitted, this.stop);
      for await (const { path, change, serves } of steps) if (change && !serves) await changed.delete(path);
      if (pass === PASSES_MAX || !(await moves.keepWith(changed.keys()))) return steps;
      const refused = spill.map<FilePath, RestoreStep>();
      for await (const step of steps) if (await changed.has(step.path)) await refused.set(step.path, step);
      steps[Symbol.dispose]();
      wanted = mapped(wanted, async (step) => (step.change && (await refused.get(step.path))) || step);
    }
  }

  /** Finds the file moves that involve the selected paths. `others` has the paths outside that go back with them. */
  private async movesAt(found: Items<UndoPath>): Promise<{ moves: Items<UndoMove>; others: Items<UndoPath> }> {
    const { spill, scope, capture, stop } = this;
    const reader = { mayRead: this.mayRead, pathOf: (path: FilePath) => this.pathOf(path, false) };
    const ends = new OtherEnds(spill, scope, reader, stop);
    if (capture) return await ends.ofCapture(found, capture.candidatesOutside(this.job.request.path, stop));
    const others = await ends.of(found);
    return { moves: await movesOf(spill, chained(found, others)), others };
  }

  /**
   * Like `movesAt`, when the job being undone was itself an undo. That job reverted each move by a restore and a
   * deletion, which must again be reverted together. Its plan pairs the two paths in `RestoreStep.after`.
   */
  private async movesBack(earlier: Items<RestoreStep>, found: Items<UndoPath>) {
    const { spill } = this;
    using planned = await spill.setOf(found, ({ path, steps }) => (steps[0]?.change ? [path] : []));
    const pairs = flattened(mapped(earlier, ({ path, after }) => after?.map((origin) => [path, origin] as const)));
    const others = spill.list<UndoPath>();
    for await (const pair of pairs)
      for (const [own, path] of [pair, [pair[1], pair[0]] as const]) {
        if (!this.scope.isOutside(path) || !this.mayRead(path)) continue;
        if (!(await planned.has(own)) || (await planned.has(path))) continue;
        const other = await this.pathOf(path, false);
        if (!other.steps[0]?.change) continue;
        await planned.add(path);
        await others.push(other);
      }
    const endAt = async (path: FilePath): Promise<UndoMove["source"]> => {
      if (!this.mayRead(path)) return undefined;
      if (await planned.has(path)) return { path, disposition: "taken back" };
      return { path, disposition: (await this.pathOf(path, false)).steps.length === 0 ? "undone" : "stays" };
    };
    const moves = inBatches(pairs, async ([from, to]) => ({ source: await endAt(from), target: await endAt(to) }));
    return { moves: await spill.listOf(flattened(moves)), others };
  }

  private readonly mayRead = (path: FilePath): boolean => this.dependencies.rights.allows(this.job, "read", path);

  private async pathOf(
    path: FilePath,
    isParent: boolean,
    isSelected = false,
    read?: UndoHistory,
    peeked?: Peeked,
  ): Promise<UndoPath> {
    try {
      const history = read ?? (await UndoHistory.read(this.dependencies, path, this.cause));
      const { cause } = this;
      const visits = cause.by === "labels" && !cause.isLastOnly ? history.visits() : new Map<UndoRevision, number>();
      const { steps, fromRevision } = await this.stepsOf(path, history, visits, peeked);
      const mtimeNs = isSelected ? history.directoryTimeBefore : undefined;
      if (mtimeNs !== undefined) await this.times.set(path, mtimeNs);
      const ends = endsOf(path, history, visits, steps[0]?.action === "LEFT" ? undefined : fromRevision);
      return { path, ...ends, steps: steps.length === 0 && isParent ? await this.withoutParent(path) : steps };
    } catch (error) {
      return { path, ends: [], steps: [failed(idle(path), error)] };
    }
  }

  /** `fromRevision` is the oldest revision that the steps take back. */
  private async stepsOf(
    path: FilePath,
    history: UndoHistory,
    visits: ReadonlyMap<UndoRevision, number>,
    peeked: Peeked,
  ): Promise<{ steps: RestoreStep[]; fromRevision?: number }> {
    const { cause } = this;
    if (history.hasOnlyMinor) return { steps: [] };
    const changes = [...history.inEffect()].filter((each) => !visits.has(each));
    const other = changes.find(({ isSelected }) => !isSelected);
    const onTop = other ? changes.indexOf(other) : changes.length;
    const isLastOnly = cause.by === "labels" && cause.isLastOnly;
    const oldest = changes[(isLastOnly ? Math.min(onTop, 1) : onTop) - 1];
    const step = oldest && (await this.stepBefore(path, history, oldest, peeked));
    // `isBuried`: a change to undo lies below somebody else's change, which the user is told. Retention may have
    // removed the buried revision, so a removed revision counts too. That does not apply to an undo by caller or
    // labels, which reads all paths of a tree, including those that no selected change has touched.
    const mayBeRemoved = onTop === 0 && cause.by !== "labels" && other?.kind !== "REMOVED";
    const isBuried =
      other && changes.slice(onTop).some(({ isSelected, kind }) => isSelected || (mayBeRemoved && kind === "REMOVED"));
    const own = { steps: step ? [step] : [], fromRevision: oldest?.revision };
    if (!isBuried || step?.action === "LEFT" || (step && isLastOnly)) return own;
    const why = `${other.author} changed it afterwards, in revision ${other.revision}`;
    if (!step) return { ...own, steps: [left(idle(path), why)] };
    const note = `${step.note ? `${step.note} ` : ""}Older changes stay: ${why}.`;
    return { ...own, steps: [{ ...step, isPartial: true, note }] };
  }

  /** The step to the state before `oldest`; undefined when the path has that state. */
  private async stepBefore(
    path: FilePath,
    history: UndoHistory,
    oldest: UndoRevision,
    peeked: Peeked,
  ): Promise<RestoreStep | undefined> {
    const { head = oldest } = history;
    const before = history.heldBefore(oldest);
    const undoTo = oldest.revision - 1;
    // The service's removal or replacement of a directory records that directory, so it needs no earlier revision.
    const hasDirectory = oldest.before || (oldest.kind === "REMOVE_DIRECTORY" && !oldest.isCaptured && oldest.mode);
    if (before.is === "unknown" && !hasDirectory) return left(idle(path), before.why);
    // The type to restore. An implicitly created directory has no revision, so `before` cannot show it. But if `oldest`
    // removed or replaced a directory, there must have been one.
    const type = oldest.kind === "REMOVE_DIRECTORY" || oldest.before ? "directory" : typeOf(before);
    if (type === "" && typeOf(head.held) === "") return undefined;
    const live = await this.liveAt(path, peeked);
    if (!isLeftBy(head, live)) return left(idle(path), "another program changed it afterwards");
    if (this.capture && !history.before(oldest) && !(await this.capture.wasAbsent(path, oldest.recordedMs ?? 0)))
      return left(idle(path), UNPROVEN);
    if (type === "") return live && removal(live, undoTo);
    const step: RestoreStep = { ...idle(path), type, action: "RESTORED", ...seenOf(live) };
    if (before.is === "content" && hasContent(type)) {
      const { sizeBytes, operation, hardLinkId } = before.source;
      const change = { kind: "RESTORE", operation, undoTo } as const;
      if (hardLinkId) await this.hardLinks.add(hardLinkId, { path, change });
      const sourceAudiences = type === "file" ? await this.sources.of(before.source) : undefined;
      const isOpened = type === "file" && live?.type === "file" && widensMode(live.mode, before.source.mode);
      const permissions = { ...(sourceAudiences && { sourceAudiences }), ...(isOpened && { isOpened }) };
      return marked({ ...step, ...permissions, sourceRevision: undoTo, sizeBytes, change }, before.source);
    }
    const { mode, rights } = oldest.before ?? ((oldest.isCaptured && history.before(oldest)) || oldest);
    const mtimeNs = ((await this.times.get(path)) ?? history.directoryTimeBefore)?.toString();
    const change = {
      kind: "MAKE_DIRECTORY" as const,
      mode,
      rights: mode === undefined ? undefined : rights,
      mtimeNs,
      undoTo,
    };
    if (live?.type !== type) return { ...step, change };
    const { volume } = this.dependencies;
    if (!change.rights || (await hasRights(volume, live, change))) return undefined;
    const closing = { closedMs: oldest.recordedMs, isClosingCaptured: oldest.isCaptured };
    if (head.kind === "MAKE_DIRECTORY" && !(await hasRights(volume, live, head)))
      return left({ ...idle(path), type }, "another program changed it afterwards");
    return { ...step, change: { ...change, keepsDirectory: true, ...closing } };
  }

  /** The step that removes a parent directory which the undone restore had created implicitly, without a revision. */
  private async withoutParent(path: FilePath): Promise<RestoreStep[]> {
    const live = await this.liveAt(path);
    if (live?.type !== "directory" || (await this.isMadeOnPurpose(path))) return [];
    return [removal(live, await this.newest(path))];
  }

  private async liveAt(path: FilePath, peeked?: Peeked): Promise<FileInfo | undefined> {
    const live = peeked ? peeked.live : await this.dependencies.files.peek(path);
    return live && (await this.oldNames.drop(path)) ? undefined : live;
  }

  private readonly newest = async (path: FilePath): Promise<number> =>
    (await this.dependencies.revisions.head(path))?.change.revision ?? 0;

  private readonly isMadeOnPurpose = async (path: FilePath): Promise<boolean> => {
    const [newest] = (await UndoHistory.read(this.dependencies, path, this.cause)).inEffect();
    return newest?.kind === "MAKE_DIRECTORY" && !newest.isCaptured;
  };
}

/**
 * For the undo of a capture: drops the warnings that a directory was not removed because it is not empty. A capture
 * gives a first revision to the parent directories that the service had created implicitly. So the undo tries to remove
 * them, although the files in them are rightly staying.
 */
const withoutParents = (steps: Items<RestoreStep>): Items<RestoreStep> =>
  mapped(steps, (step) => (step.type === "directory" && step.note === NOT_EMPTY ? undefined : step));

const typeOf = (held: PastContent): RestoreStep["type"] | "" => (held.is === "content" ? held.source.type : "");

/**
 * Whether the live entry still matches the path's newest revision. A live directory matches any revision without
 * content, since implicitly created directories have no revisions.
 */
const isLeftBy = ({ held, revision }: UndoRevision, live: FileInfo | undefined): boolean =>
  hasContent(typeOf(held)) ? live?.revision === revision : !live || live.type === "directory";

function removal(live: FileInfo, undoTo: number): RestoreStep {
  const step: RestoreStep = { ...idle(live.path as FilePath), action: "DELETED", ...seenOf(live) };
  return hasContent(live.type)
    ? { ...step, type: live.type, change: { kind: "DELETE", undoTo } }
    : { ...step, type: "directory", change: { kind: "REMOVE_DIRECTORY", undoTo } };
}
