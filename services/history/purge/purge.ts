/**
 * Terms: a path's "head" is its newest change. To "forget" a path is to remove its whole history, including the head.
 * That requires "retiring" (deleting) its baton, the ownership file that each recently changed path has. A "barrier"
 * flushes the journals of all replicas into packs.
 */

import { ArgumentInvalidError, PathNotFoundError, SafeOperationError } from "../../errors/index.js";
import { type Items, mapped, repeatable } from "../../model/async/sequences.js";
import type { KeptName } from "../../model/paths/kept-name.js";
import { type FilePath, isWithin, type PathHash, pathHash } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { unlessFull } from "../../volume/reserve/reserve-use.js";
import { Spill, type SpillList } from "../../volume/spill/spill.js";
import { isHistoryName, shownName } from "../../volume/store/history-root.js";
import { unless } from "../../volume/volume.js";
import type { TombstoneExpiry } from "../compaction/forgetting.js";
import type { Maintenance } from "../compaction/maintenance.js";
import { hotAmong } from "../coordination/reservation.js";
import type { HistoryDependencies } from "../dependencies.js";
import { isNeeded } from "../manifest/deleted.js";
import { Removals } from "../retention/removals.js";
import { mayHaveCommitted } from "../writers/new-table.js";
import { CopySearch } from "./copies.js";
import { keptNamesOf } from "./kept-names.js";
import { asUncaptured, forgetCaptures, needsBelow } from "./live-paths.js";
import { PurgeMemory, purgePartsOf } from "./purge-memory.js";
import type { PurgeNotes } from "./purge-notes.js";
import { PurgeProgress } from "./purge-progress.js";
import { type Remaining, RemainingList } from "./remaining.js";
import { type Named, type PurgeHead, PurgeSelection, type PurgeTarget, sortKeyOf, targetHeadsOf } from "./selection.js";
import { SnapshotEdit } from "./snapshot-edit.js";
import { PurgeSurvey } from "./survey.js";
import { keptForPeople, leftoversOf, suspectsOf, transfersOf } from "./traces.js";

/** The most entries in `Purged.formerPaths`. A few are enough to show where a moved tree came from. */
const FORMER_PATHS_MAX = 10;

export interface Purged {
  readonly removed: Removals;
  /** The revisions that still hold purged content, sorted by path and revision. */
  readonly remaining: readonly Remaining[];
  /** Whether `remaining` is truncated. */
  readonly hasMoreRemaining: boolean;
  /** Names below `.safefile/` that may still hold the content. */
  readonly unreached: readonly string[];
  readonly warnings: readonly string[];
  /** Paths from which the purged files were moved, and under which revisions still exist. */
  readonly formerPaths: readonly FilePath[];
  /** The snapshots that the path was taken out of. */
  readonly edited: readonly Snapshot[];
  /** Where the history and the alarms keep the names of forgotten paths. */
  readonly keptNames: readonly KeptName[];
}

/** The outcome of the removal. `gone` has the revisions that no longer exist, so it is empty in a dry run. */
interface Result {
  readonly removed: Removals;
  readonly gone: Items<Named>;
  readonly leftovers: readonly string[];
  readonly isDoubtful: boolean;
}

/** A library repeats a purge whose answer was lost, so this may be the answer to a call that has removed everything. */
export function nothingToPurge(path: FilePath, isLive = false): SafeOperationError {
  const [error, what] = isLive
    ? [
        new ArgumentInvalidError({ field: "path", problem: "has no revisions", lacks: "revisions" }),
        `${path} has no revisions`,
      ]
    : [new PathNotFoundError({ path }), `There is no file at ${path}, and it has no revisions either`];
  const live = isLive ? " A purge changes no live file." : "";
  return Object.assign(error, {
    message: `${what}, so there is nothing to purge.${live} Check the path. If it is right, an earlier attempt whose answer was lost may have removed them.`,
  });
}

export interface PurgeSteps {
  /** Runs a barrier: packs all changes begun so far, and deletes their journal segments and content files. */
  settle(): Promise<void>;
  /** Retires the batons of these paths. True if that included passing a new barrier. */
  retire(hashes: readonly PathHash[]): Promise<boolean>;
}

/**
 * Removes revisions from every file of the store (docs/internals/forgetting.md). Safe to interrupt at any point.
 *
 * A purge runs three barriers. The first packs all earlier changes, so that their journal segments and content files
 * are deleted. The purge then reads the heads. The second ensures that no journal record builds on a revision older
 * than those heads. So all older revisions may be removed, even the second newest, which retention always keeps (H3,
 * H11). The third, after the removal, makes every replica drop its caches, and packs any copies made meanwhile so that
 * they can be reported.
 *
 * All state that grows with the tree spills to disk. Splitting the tree into several purges would be worse: each would
 * run three barriers, read the whole store, and report copies that a later one removes.
 */
export class Purge implements AsyncDisposable {
  private readonly memory = new PurgeMemory();
  private readonly spill: Spill;
  private readonly remaining: RemainingList;
  private edited: readonly Snapshot[] = [];

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly run: Maintenance,
    private readonly steps: PurgeSteps,
    private readonly target: PurgeTarget,
    private readonly notes: PurgeNotes,
    private readonly progress = new PurgeProgress(),
  ) {
    this.spill = new Spill(dependencies.volume, this.memory.onHeld);
    this.remaining = new RemainingList(this.spill, target.path);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _memory = this.memory;
    await this.spill[Symbol.asyncDispose]();
  }

  async plan(): Promise<Purged> {
    await this.assertPublished();
    await this.steps.settle();
    const heads = await this.heads();
    const edit = await this.editOf(heads);
    this.edited = edit.snapshots;
    const survey = await this.survey(heads, edit);
    const removed = new Removals();
    for await (const each of survey.named) {
      if (!each.reason) removed.add(each, each.isLast);
      await (each.reason ? this.remaining.add(each, each.reason, each.snapshots) : this.remaining.exclude(each));
    }
    return await this.report(survey, { removed, gone: [], leftovers: [], isDoubtful: survey.selection.isDoubtful });
  }

  async carryOut(): Promise<Purged> {
    await this.assertPublished();
    try {
      return await this.remove();
    } catch (error) {
      if (this.run.removed.revisions > 0 || mayHaveCommitted(error)) throw unfinished(error, "removed some revisions");
      throw this.edited.length > 0 ? unfinished(error, "edited the snapshots") : error;
    }
  }

  /** Throws if a committed change has not reached its live file, which would still hold the content to be purged. */
  private async assertPublished(): Promise<void> {
    for (const error of await this.dependencies.waiting.retryAll())
      if (error.paths.some((path) => isWithin(path, this.target.path))) throw toClientError(error);
  }

  private async remove(): Promise<Purged> {
    const { dependencies, run, steps } = this;
    await steps.settle();
    const heads = await this.heads();
    // The second barrier, unless `retire` has passed one. It begins after `heads` were read, so afterwards no journal
    // record builds on a revision older than those heads (H11).
    if (!(await this.retire(heads))) await steps.settle();
    const edit = await this.editOf(heads);
    const survey = await this.survey(heads, edit);
    this.memory.isRemoving = true;
    this.progress.enter("REMOVING", () => run.removed.revisions, survey.goingCount);
    await this.notes.write(repeatable(() => survey.sought()));
    await this.commit(edit);
    await this.erase(heads, survey);
    await this.forget(survey);
    await forgetCaptures(dependencies, this.target.path);
    await run.withRetries(() => run.maintainTables(true));
    const { generation } = await run.manifest();
    const suspects = await suspectsOf(dependencies, survey.going);
    // The third barrier. It makes each replica read the new manifest, and so empty its caches. It also packs any copy
    // of the content that was made meanwhile, so that the report finds that copy.
    this.progress.enter("WAITING");
    await steps.settle();
    const { left, isDoubtful } = await this.findLeft(heads);
    const gone = mapped(survey.named, async (each) => ((await left.has(sortKeyOf(each))) ? undefined : each));
    using operations = this.spill.set();
    await operations.setAll(mapped(gone, ({ operation }) => [operation, true] as const));
    const probe = async () => await leftoversOf(dependencies, await run.manifest(), generation, operations, suspects);
    let leftovers = await probe();
    // Another replica may just have replaced a pack, and not removed it yet.
    if (leftovers.length > 0) leftovers = await run.removeSources().catch(unlessFull).then(probe);
    const purged = await this.report(survey, { removed: run.removed, gone, leftovers, isDoubtful });
    const hasCopies = purged.remaining.some(({ reason }) => reason === "SAME_CONTENT" || reason === "SHARED_BYTES");
    // A damaged pack may hide copies. A note that cannot be removed only costs the next purge a search.
    if (!hasCopies && !purged.hasMoreRemaining && !purged.unreached.some((name) => name.endsWith("history/packs")))
      await this.notes.remove().catch(() => undefined);
    return purged;
  }

  /** Chooses the snapshots to edit: none, unless the caller has asked for that. */
  private async editOf(heads: Items<PurgeHead>): Promise<SnapshotEdit> {
    const { dependencies, run, target } = this;
    const { path, permitEdit } = target;
    if (!permitEdit) return new SnapshotEdit(dependencies.archive.manifests, path, [], 0);
    const { obstacles } = await run.withManifestRetry(async (manifest) => {
      const selection = new PurgeSelection(dependencies, manifest, run.throttle);
      for await (const _ of selection.of(target, heads));
      return selection;
    });
    // An edit takes out all below the path, too. The purge of a single file must not cost a snapshot the entries of a
    // directory that had its name then.
    const isFilesOnly = !target.isRecursive && (await this.hasPathsBelow());
    const snapshots = [...obstacles.values()].flatMap((each) => (each.hasContent || !isFilesOnly ? each.snapshot : []));
    for (const each of snapshots) permitEdit(each);
    return new SnapshotEdit(
      dependencies.archive.manifests,
      path,
      snapshots.sort((left, right) => left.id - right.id),
      Date.now(),
    );
  }

  private async hasPathsBelow(): Promise<boolean> {
    const { path } = this.target;
    for await (const head of this.dependencies.archive.headsIn(path)) if (head.path !== path) return true;
    return false;
  }

  private async commit({ snapshots, applyTo }: SnapshotEdit): Promise<void> {
    if (snapshots.length === 0) return;
    await this.dependencies.archive.manifests.update(applyTo);
    this.edited = snapshots;
  }

  /** Retires the batons of the paths to be forgotten. True if that included passing a new barrier. */
  private async retire(heads: Items<PurgeHead>): Promise<boolean> {
    const { revision, keepsLive } = this.target;
    const deleted = mapped(revision === 0 ? heads : [], ({ path, type }) =>
      keepsLive || type === "nothing" ? path : undefined,
    );
    let hasPassed = false;
    for await (const paths of purgePartsOf(deleted)) {
      const hot = await hotAmong(this.dependencies.volume, paths);
      if (await this.steps.retire([...hot].map(pathHash))) hasPassed = true;
    }
    return hasPassed;
  }

  /** Removes the revisions before the heads. */
  private async erase(heads: Items<PurgeHead>, { deleted }: PurgeSurvey): Promise<void> {
    const { dependencies, run, target } = this;
    // `keepsLive` purges the history of files that still exist. Leave the paths that lose all their history to
    // `forget`. A snapshot whose exclude patterns match such a path does not block `forget`, but would block the
    // removal below.
    using whole = await this.spill.setOf(target.keepsLive ? deleted : [], ({ path }) => [path]);
    const others = mapped(heads, async (head) => ((await whole.has(head.path)) ? undefined : head));
    await run.erasing.remove(async (manifest) =>
      mapped(
        new PurgeSelection(dependencies, manifest, run.throttle).of(target, others),
        ({ digest: _digest, ...each }) => (each.reason || each.isLast ? undefined : each),
      ),
    );
  }

  private async forget({ deleted }: PurgeSurvey): Promise<void> {
    const { dependencies, run } = this;
    const { path: top, keepsLive } = this.target;
    const forgetAll = async (): Promise<void> => {
      const needs = keepsLive ? await needsBelow(dependencies, await run.manifest(), top) : undefined;
      for await (const part of purgePartsOf(deleted, ({ changes }) => changes))
        await run.erasing.forget(part, expiryAt(part), needs);
    };
    await (keepsLive && deleted.length > 0 ? asUncaptured(dependencies, top, forgetAll) : forgetAll());
  }

  /** Adds the target revisions that still exist to `remaining`, and returns their keys. */
  private findLeft(heads: Items<PurgeHead>) {
    return this.run.withManifestRetry(async (manifest) => {
      const selection = new PurgeSelection(this.dependencies, manifest, this.run.throttle);
      // Read everything before adding to `remaining`, since a manifest change may restart this callback.
      using named = this.spill.list<Named>();
      await named.pushAll(selection.of(this.target, heads));
      const left = this.spill.set();
      for await (const each of named) {
        await left.add(sortKeyOf(each));
        // IN_USE is for a revision that has survived although nothing protects it now: during the removal, its path had
        // a baton or the revision was pinned.
        await this.remaining.add(each, each.reason ?? "IN_USE", each.snapshots);
      }
      return { left, isDoubtful: selection.isDoubtful };
    });
  }

  private async heads(): Promise<SpillList<PurgeHead>> {
    const heads = await this.spill.listOf(targetHeadsOf(this.dependencies, this.target));
    if (heads.length > 0 || this.notes.hasEarlier) return heads;
    const { path } = this.target;
    // Retention or another purge may have forgotten the path since the call began.
    const live = await unless(["ENOENT", "ENOTDIR"], this.dependencies.volume.peek(path));
    throw nothingToPurge(path, live !== undefined);
  }

  /**
   * Collects the target revisions, and the revisions that share bytes with them. This must precede the removal, since
   * the rewritten packs no longer show which bytes were shared. It takes `edit` as done.
   */
  private survey(heads: Items<PurgeHead>, edit: SnapshotEdit): Promise<PurgeSurvey> {
    return this.run.withManifestRetry(async (now) => {
      const manifest = await edit.applyTo(now);
      using onFailure = new DisposableStack();
      const survey = onFailure.use(new PurgeSurvey(this.dependencies, this.spill, manifest, this.run.throttle));
      this.progress.enter("SELECTING", () => survey.named.length);
      await survey.run(this.target, heads);
      onFailure.move();
      return survey;
    });
  }

  private async report({ named, sharers, later, selection }: PurgeSurvey, result: Result): Promise<Purged> {
    const { dependencies, remaining } = this;
    const { removed, gone, leftovers } = result;
    const copies = new CopySearch(dependencies.archive, this.spill);
    const { notes, target } = this;
    const changes = (await this.run.manifest()).packs.reduce((sum, pack) => sum + pack.changes, 0);
    this.progress.enter("SEARCHING", () => copies.examined, changes);
    if (notes.hasEarlier) await copies.include(notes.readEarlier(), target.revision > 0 ? target : undefined);
    for await (const copy of copies.run(named, later.found)) {
      await remaining.add(copy, copy.reason);
      if (copy.formerPath || copy.reason === "SAME_CONTENT") remaining.noteOrigin(copy.formerPath, copy.path);
    }
    this.progress.enter("FINISHING");
    // `sharers` was computed before the removal, so it may name removed revisions. Exclude those first, since the first
    // entry for a revision wins. The copies above must not be excluded: a forgotten path starts again at revision 1, so
    // a new copy there may have the same path and number as a removed revision.
    if (sharers.length > 0) for await (const each of gone) await remaining.exclude(each);
    for await (const each of sharers) await remaining.add(each, "SHARED_BYTES");
    const isDoubtful = result.isDoubtful || copies.isDoubtful;
    const manifest = await this.run.manifest();
    const kept = await keptForPeople(dependencies, manifest);
    const warnings = await transfersOf(dependencies);
    if (this.target.keepsLive)
      warnings.push("The live files stay, unprotected. Exclude them, or the next capture stores them again.");
    if (notes.isPartial)
      warnings.push(
        `An earlier purge of this path has found copies or was interrupted, and its digests have expired or did not fit on a full volume. So copies of what it removed were not looked for. Look for them yourself, and then remove .safefile/${notes.mark}.`,
      );
    else if (notes.hasEarlier)
      warnings.push("The copies of what an earlier purge of this path has removed were looked for, too.");
    else if (selection.hasGaps)
      warnings.push("Retention or another purge has removed some revisions before. Their copies were not looked for.");
    const { unsearched } = later;
    if (unsearched > 0)
      warnings.push(`Check the later revisions: ${unsearched} were too large or too damaged to be searched.`);
    if (isDoubtful) warnings.push("A damaged pack may have more revisions. Run `safefile verify`, then purge again.");
    const mayHideCopies = isDoubtful || unsearched > 0 || notes.isPartial;
    return {
      removed,
      ...(await remaining.list()),
      unreached: [...new Set([...kept, ...leftovers, ...(mayHideCopies ? ["history/packs"] : [])])].map((name) =>
        this.dependencies.volume.roots && isHistoryName(name) ? shownName(this.dependencies.volume, name) : name,
      ),
      warnings,
      formerPaths: await this.formerPathsOf(named),
      edited: this.edited,
      keptNames: removed.paths > 0 ? await keptNamesOf(dependencies, manifest, this.target.path) : [],
    };
  }

  private async formerPathsOf(named: Items<Named>): Promise<FilePath[]> {
    using seen = await this.spill.setOf(named, ({ path }) => [path]);
    const paths: FilePath[] = [];
    for await (const { formerPath: path } of named) {
      if (path && (await seen.add(path)) && (await this.dependencies.archive.headOf(path))) paths.push(path);
      if (paths.length === FORMER_PATHS_MAX) break;
    }
    return paths;
  }
}

/** Rewords an error after a partial purge, for which the usual "Nothing was changed" is false. */
function unfinished(cause: unknown, done: string): unknown {
  const error = toClientError(cause);
  if (!(error instanceof SafeOperationError)) return cause;
  const why = error.message.replace("Nothing was changed;", "To go on,");
  return Object.assign(error, { message: `The purge has ${done}, and is not finished. ${why}` });
}

/** Accepts only paths that still have these heads. A path that has changed since has revisions outside the purge. */
function expiryAt(heads: readonly PurgeHead[]): TombstoneExpiry {
  const operations = new Map(heads.map(({ path, operation }) => [path, operation]));
  return (manifest, head) => operations.get(head.path) === head.operation && !isNeeded(manifest, head);
}
