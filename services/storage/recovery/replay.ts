/**
 * The replay of the journals after a power cut. To redo a path means to make its live (user-visible) file match its
 * head, the newest committed revision. An incarnation is one run of a replica process.
 */
import { type Meaning, meaningOf, RevisionCorruptError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import { type IncarnationId, isRedo, NO_OPERATION, type OperationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Left } from "../../model/record.js";
import { codeOf, type Volume } from "../../volume/volume.js";
import type { Checkpoints } from "../checkpoint/checkpoints.js";
import type { Journals } from "../journal/journals.js";
import { ContentCorruptError, type Store } from "../objects/store.js";
import { type Batons, isFinished } from "../protocol/batons.js";
import { type Heads, ignoreDamage, isDamage } from "../protocol/heads.js";
import type { Incarnation } from "../protocol/incarnation.js";
import { remedyOf } from "../protocol/remedy.js";
import { blankRecord, UnpublishedError } from "../protocol/unpublished.js";
import type { WaitingOperations } from "../protocol/waiting.js";
import { Boots } from "./boots.js";
import type { Closing } from "./closing.js";
import { Generations } from "./generations.js";
import type { CommitHistory, PathHistory } from "./history.js";
import { Leftovers } from "./leftovers.js";
import { Redoer } from "./redoer.js";
import { type ReadExtent, ReplayLog } from "./replay-log.js";
import { refusalIn, UnfinishedReplayError } from "./unfinished.js";
import { inOrder, replayWaveOf, type Waves } from "./waves.js";

export interface Replayed {
  readonly paths: number;
  /** The number of paths whose live file had to be changed. */
  readonly republished: number;
  readonly leftOut: number;
  /** Paths at which the file system refused the redo. The next change of such a path redoes it first. */
  readonly refused?: readonly FilePath[];
}

/** The kinds of error that persist until an operator changes a permission, a file flag or a mount. */
const REFUSALS: ReadonlySet<Meaning | undefined> = new Set<Meaning>(["denied", "encrypted", "elsewhere", "busy"]);

/** The state of a replay. It is kept between attempts, because a full volume may need several. */
interface ReplayProgress {
  /** The incarnations from before the restart of the host. */
  readonly before: ReadonlySet<IncarnationId>;
  readonly leftovers: Leftovers;
  readonly log: ReplayLog;
  readonly history: CommitHistory;
  /** Operations found not to have committed, which still need an abort record. */
  readonly notAborted: OperationId[];
  /**
   * The paths that remain to be checked or redone. A further attempt handles only these. Other programs may have
   * changed the finished paths meanwhile, and a second redo would overwrite those changes.
   */
  readonly open: Set<FilePath>;
  readonly refused: FilePath[];
  republished: number;
}

/** What a replay works on. */
interface ReplayParts {
  readonly volume: Volume;
  readonly journals: Journals;
  readonly checkpoints: Checkpoints;
  readonly batons: Batons;
  readonly heads: Heads;
  readonly store: Store;
  readonly incarnation: Incarnation;
  readonly waiting: WaitingOperations;
}

/**
 * Crash recovery for a local volume. After a power cut, renames and unsynced contents may be lost, but the journals are
 * durable. The replay restores every acknowledged change from them before the replica serves (I1). It is idempotent,
 * and several replicas may run it at once, since each path is redone under its baton (ownership record) (I7).
 *
 * On a full or read-only volume it continues with as little space as possible:
 *
 * 1. It truncates the preallocated zeros of dead incarnations' journals.
 * 2. It redoes one path at a time, smallest files first. Each redo frees the file that it replaces.
 * 3. Once a redo finds no space, it only compares the remaining paths. Otherwise a later phase could remove the old
 *    name of a moved file whose new name is missing.
 * 4. It throws UnfinishedReplayError with the paths that may differ. The next call works only on those.
 */
export class Replay {
  /** The replay under way, also between two attempts; undefined after it. */
  private progress: ReplayProgress | undefined;
  /** The committed operations of each path, derived from the journal records after the checkpoints. */
  private history: CommitHistory | undefined;
  /** The history of all records, read only when a path is not in `history`. */
  private wholeHistory: CommitHistory | undefined;
  /** The error for each path that this replica's replay could not redo. */
  private readonly obstacles = new Map<FilePath, UnpublishedError>();
  private readonly boots: Boots;
  private readonly redoer: Redoer;
  private readonly generations: Generations;

  constructor(
    private readonly parts: ReplayParts,
    private readonly closing: Pick<Closing, "close">,
    /** How many paths are worked on at once. */
    private readonly parallel: number,
  ) {
    const { volume, batons, heads, store, incarnation } = parts;
    this.boots = new Boots(volume);
    this.redoer = new Redoer(volume, batons, heads, store, incarnation, this.boots, (error) =>
      parts.journals.onDamage(error),
    );
    this.generations = new Generations(volume);
  }

  /**
   * Replays if this host has rebooted since the volume was last recovered; undefined if it has not. Throws
   * UnfinishedReplayError on a volume that is full or read-only; the next call goes on from there.
   */
  async runIfNeeded(): Promise<Replayed | undefined> {
    try {
      const replayed = (await this.generations.bootState()) === "BEHIND" ? await this.run() : undefined;
      await this.generations.record();
      this.progress = undefined;
      this.redoer.obstacle = undefined;
      return replayed;
    } catch (error) {
      throw refusalIn(error) ? new UnfinishedReplayError([...(this.progress?.open ?? [])], error) : error;
    }
  }

  /** The error of the first path whose redo was deferred and is still pending. */
  async firstObstacle(): Promise<UnpublishedError | undefined> {
    for (const [path, error] of this.obstacles) {
      const baton = await this.parts.batons.probe(path);
      if (baton && isRedo(baton.owner) && !isFinished(baton)) return error;
      this.obstacles.delete(path);
    }
    return undefined;
  }

  private async run(): Promise<Replayed> {
    this.progress ??= await this.begin();
    const { progress } = this;
    const replayed = await this.goOn(progress, this.parallel).catch(ignoreRefused);
    if (replayed) return replayed;
    await progress.leftovers.trimJournals((incarnation) => progress.log.endOf(incarnation)).catch(ignoreRefused);
    // The volume is short of space, so redo one path at a time. Each redo frees the replaced file before the next
    // starts.
    return await this.goOn(progress, 1);
  }

  private async begin(): Promise<ReplayProgress> {
    const before = await this.boots.before();
    const log = await this.readLog("unresolved");
    this.history = log.history();
    const { paths, leftOut } = this.history;
    const open = new Set(paths.keys());
    const kept = new Set<OperationId>();
    // Before the power cut, the file system may have refused to apply a committed operation, for example to an
    // immutable file. Such an operation keeps its new files in `committed/`, and its batons are in the state "waiting".
    // If its record precedes a checkpoint, all that is durable. So keep its files for a later retry, and do not redo
    // its paths.
    for await (const [operation, batons] of this.parts.waiting.all()) {
      if (log.isUnresolved(operation)) continue;
      kept.add(operation);
      // Exception: a record with a later epoch (fencing token) shows that the wait had ended, and that the power cut
      // has rolled the baton back. That path must be redone.
      for (const [path, { epoch }] of batons) if (epoch > (paths.get(path)?.epoch ?? 0)) open.delete(path);
    }
    return {
      before,
      log,
      history: this.history,
      leftovers: new Leftovers(this.parts.volume, this.parts.journals, before, kept),
      notAborted: [...leftOut],
      open,
      refused: [],
      republished: 0,
    };
  }

  private readLog(extent: ReadExtent): Promise<ReplayLog> {
    const { journals, checkpoints, batons } = this.parts;
    return ReplayLog.read(journals, checkpoints, batons, extent, this.parallel);
  }

  /** Does what is left of the replay. Throws the volume's error if it has no space for all of it. */
  private async goOn(progress: ReplayProgress, parallel: number): Promise<Replayed> {
    const { before, log } = progress;
    this.redoer.obstacle = undefined;
    // Continue even if the volume is full. Paths that already match their heads can then be served.
    await this.prepare(progress).catch((error: unknown) => this.meet(error));
    await this.endClaims(progress);
    await this.redoAll(progress, parallel);
    if (this.redoer.obstacle) throw this.redoer.obstacle;
    await this.parts.checkpoints.syncNames();
    // Write a final checkpoint for each old journal, so that later replays skip it. A journal may hold aborts of other
    // incarnations' operations, and the checkpoint lists all of those. If the power fails again during this loop, the
    // next replay may still read the aborted operations, and must know that they were aborted.
    for (const incarnation of before) {
      const final = log.finalOf(incarnation);
      if (final) await this.parts.checkpoints.write(incarnation, final);
    }
    for (const incarnation of before) await this.closing.close(incarnation);
    const { history, republished, refused } = progress;
    const { paths, leftOut } = history;
    return { paths: paths.size, republished, leftOut: leftOut.length, ...(refused.length > 0 && { refused }) };
  }

  /**
   * Writes aborts for uncommitted operations before the first redo. A redo overwrites a baton, which may be the only
   * evidence that they did not commit.
   */
  private async prepare({ leftovers, notAborted }: ReplayProgress): Promise<void> {
    await leftovers.remove();
    await this.parts.incarnation.enter();
    for (let [operation] = notAborted; operation; [operation] = notAborted) {
      await this.parts.journals.abort(operation, "not committed before a power cut");
      notAborted.shift();
    }
  }

  /**
   * Aborts or completes the large transactions (changes of whole trees) of earlier boots. They commit through the
   * manifest and have no journal records, so the redos do not cover them. Their new files were made durable before the
   * commit, and only need to be moved into place.
   */
  private async endClaims({ refused }: ReplayProgress): Promise<void> {
    const isOver = async (operation: OperationId) => !(await this.boots.isCurrent(partsOf(operation).incarnation));
    try {
      await this.parts.batons.cold.claims?.endAll(isOver);
    } catch (error) {
      if (error instanceof UnpublishedError && !refusalIn(error)) refused.push(...error.paths);
      else this.meet(error);
    }
  }

  /**
   * Redoes all remaining paths in phases (see waves.ts). Once the volume is found full or read-only, only compares
   * them.
   */
  private async redoAll(progress: ReplayProgress, parallel: number): Promise<void> {
    const { log, history, open, refused } = progress;
    const waves: Waves = { gone: [], made: [], files: [], removed: [] };
    for (const path of open) {
      const { head } = history.paths.get(path) as PathHistory;
      const wave = log.waveOf(path, head) ?? replayWaveOf(await this.leftAt(path, head));
      waves[wave].push(path);
    }
    /** The operations for which the file system has refused to restore a file. */
    const unwritten = new Set<OperationId>();
    const redoOrPutOff = async (path: FilePath): Promise<void> => {
      try {
        if (await this.redo(path)) progress.republished += 1;
      } catch (error) {
        // One immutable file must not keep the replica from serving all others.
        if (!REFUSALS.has(meaningOf(codeOf(error) ?? ""))) throw error;
        await this.redoer.putOff(path, history.paths.get(path) as PathHistory);
        refused.push(path);
        if (error instanceof UnpublishedError) this.obstacles.set(path, error);
      }
      open.delete(path);
    };
    const redo = (path: FilePath) => redoOrPutOff(path).catch((error: unknown) => this.meet(error));
    const known = (path: FilePath) => history.paths.get(path) as PathHistory;
    // Defer a deletion if the same operation has a file that could not be written. The operation may be a move, and the
    // file would then exist at neither path (I2).
    const remove = async (path: FilePath): Promise<void> => {
      if (!unwritten.has(known(path).head)) return await redo(path);
      await this.redoer.putOff(path, known(path));
      open.delete(path);
    };
    const sizeOf = (path: FilePath): number =>
      log.leftAt(path, (history.paths.get(path) as PathHistory).head)?.content?.sizeBytes ?? 0;
    for (const { gone, made, files, removed } of inOrder(waves)) {
      await eachOf(made.sort(), 1, redo);
      // Redo the smallest files first. Redos stop at the first file that does not fit, so this order restores the most.
      const bySize = files.sort((left, right) => sizeOf(left) - sizeOf(right));
      const before = refused.length;
      await eachOf(bySize, parallel, redo);
      for (const path of refused.slice(before)) unwritten.add(known(path).head);
      await eachOf(gone, parallel, (path) => remove(path).catch((error: unknown) => this.meet(error)));
      // Remove the deepest directories first, so that each parent is empty when its turn comes.
      await eachOf(removed.sort().reverse(), 1, redo);
    }
  }

  /** Records the error of a full or read-only volume, which suspends further redos. Rethrows any other error. */
  private meet(error: unknown): void {
    if (!refusalIn(error)) throw error;
    this.redoer.obstacle ??= error;
  }

  /**
   * The committed operations of a path; undefined if it has none. During a replay, the records after the checkpoints
   * suffice. But an unfinished redo may be repeated much later, when the checkpoints have passed the path's records. So
   * the search falls back to the whole journals, and then to the packs.
   */
  private async historyOf(path: FilePath): Promise<PathHistory | undefined> {
    this.history ??= (await this.readLog("unresolved")).history();
    const known = this.history.paths.get(path);
    if (known) return known;
    this.wholeHistory ??= (await this.readLog("all")).history();
    return this.wholeHistory.paths.get(path) ?? (await this.packedHistoryOf(path));
  }

  /**
   * The history of a path whose records have all been compacted into packs. The baton's `last` cannot be stale here:
   * compaction packs only that operation and its ancestors, so a newer record would still be in a journal.
   */
  private async packedHistoryOf(path: FilePath): Promise<PathHistory | undefined> {
    const baton = await this.parts.batons.probe(path);
    const isPacked = baton && baton.last !== NO_OPERATION && this.parts.journals.packed.mayHave(baton.last);
    return isPacked ? { chain: [], head: baton.last, epoch: baton.epoch } : undefined;
  }

  /**
   * What `operation` left at `path`, mostly without reading its record again; undefined for NO_OPERATION, and for a
   * lost record.
   */
  private async leftAt(path: FilePath, operation: OperationId): Promise<Left | undefined> {
    return (
      this.progress?.log.leftAt(path, operation) ??
      (await this.parts.heads.headAt(path, operation).catch(ignoreDamage))?.change
    );
  }

  /**
   * Makes the live file and baton of `path` match its newest committed revision. True if the live file had to change.
   * Writers also call this after the replay, when the path's baton shows that a redo was begun and not finished.
   */
  async redo(path: FilePath): Promise<boolean> {
    const known = await this.historyOf(path);
    if (!known) return false;
    try {
      return await this.redoer.run(path, known, () => this.leftAt(path, known.head));
    } catch (error) {
      if (REFUSALS.has(meaningOf(codeOf(error) ?? "")))
        throw new UnpublishedError(
          blankRecord(known.head),
          [path],
          error,
          await remedyOf(this.parts.volume, path, error),
        );
      if (!(error instanceof ContentCorruptError) && !isDamage(error)) throw error;
      // The head's stored content is damaged, so the file cannot be rewritten. Report that, and repair only the baton.
      // The file at the path stays, and is later treated as written by another program (I18).
      const revision = (await this.parts.heads.headAt(path, known.head).catch(ignoreDamage))?.change.revision ?? 0;
      this.parts.journals.onDamage(
        new RevisionCorruptError({ path, revision, where: (error as Error).message }, error),
      );
      return await this.redoer.run(path, known, async () => undefined);
    }
  }
}

function ignoreRefused(error: unknown): undefined {
  if (!refusalIn(error)) throw error;
  return undefined;
}
