/**
 * Reads the journals for a replay, the recovery after a power cut. Each incarnation (one run of a replica process) has
 * a journal, and a checkpoint up to which its operations are resolved. Each change of a path names its base (the
 * previous committed operation) and an epoch, which grows with each writer of the path.
 */
import { eachOf } from "../../model/async/each.js";
import { hasExtendedAttributes } from "../../model/attributes/file-metadata.js";
import {
  type IncarnationId,
  isRedo,
  NO_OPERATION,
  type OperationId,
  partsOf,
  UNKNOWN_OPERATION,
} from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { bare, byEpoch, changeOf, type Left, type OperationRecord, type PathChange } from "../../model/record.js";
import type { Checkpoints } from "../checkpoint/checkpoints.js";
import type { Journals } from "../journal/journals.js";
import { JOURNAL_START, type Mark } from "../journal/position.js";
import type { Checkpoint } from "../journal/record.js";
import { type Baton, type Batons, isFinished } from "../protocol/batons.js";
import { ignoreDamage, MissingRecordError } from "../protocol/heads.js";
import { type BatonWitness, type CommitHistory, commitHistoryOf, type Recorded } from "./history.js";
import { replayWaveOf, type Wave } from "./waves.js";

/**
 * Which records to read: "all" that are not yet compacted into packs, or only the "unresolved" ones after the
 * checkpoints.
 */
export type ReadExtent = "all" | "unresolved";

/**
 * The state of reading one journal. `at` is the position reached. `foreignAborts` are the operations of other
 * incarnations that this journal or its checkpoint declares aborted.
 */
interface Reading {
  at: Mark;
  readonly from: Checkpoint | undefined;
  readonly foreignAborts: Set<OperationId>;
}

/**
 * The summary of a change that stays in memory. It omits the content, because the journals may exceed the memory (I14).
 */
type Change = Recorded["changes"][number] & {
  readonly wave: Wave;
  readonly baseRevision: number;
  readonly leader?: OperationId | undefined;
};

const summaryOf = (
  { path, epoch, baseOperation, baseRevision, kind, content }: PathChange,
  leader: OperationId | undefined,
): Change => ({
  leader,
  path,
  epoch,
  baseOperation,
  baseRevision,
  wave: replayWaveOf({ kind, content }),
});

/** A path's change with the highest epoch after the checkpoints. It is usually the newest committed revision. */
interface Newest {
  readonly operation: OperationId;
  readonly epoch: number;
  /**
   * The state that the change left at the path. Undefined if that is too large to cache, as with extended attributes.
   */
  readonly left: Left | undefined;
}

/**
 * The state that `change` left at its path, without the bytes. Copies the digest, because a decoded record points into
 * the read buffer.
 */
function leftBy(change: PathChange): Left | undefined {
  const { kind, captured, content, directoryMode, directoryRights } = change;
  if (change.directoryBefore) return undefined;
  if (hasExtendedAttributes(content ?? directoryRights ?? {})) return undefined;
  const kept = content && { ...bare(content), sha256: new Uint8Array(content.sha256) };
  return { kind, captured, directoryMode, directoryRights, content: kept };
}

/**
 * Collects the evidence from which `commitHistoryOf` decides which operations are committed. It reads all records after
 * the checkpoints.
 *
 * It also needs some records before a checkpoint. Suppose that replica A journals a change and stalls, and replica B
 * then changes the same path and writes a checkpoint. Only B's record shows whether B built on A's change. Such records
 * are found by following bases backwards, from later records and from the path's baton (ownership record).
 */
export class ReplayLog {
  private readonly readings = new Map<IncarnationId, Reading>();
  private readonly records = new Map<OperationId, Recorded>();
  /** The changes read so far, by path: all after the checkpoints, and the checkpointed ones that serve as evidence. */
  private readonly steps = new Map<FilePath, Map<OperationId, Change>>();
  private readonly newest = new Map<FilePath, Newest>();
  private readonly aborted = new Set<OperationId>();
  private readonly witnesses = new Map<FilePath, BatonWitness>();

  private constructor(
    private readonly journals: Journals,
    private readonly batons: Batons,
  ) {}

  /** Reads the records that `extent` selects, and the batons of their paths, `parallel` batons at a time. */
  static async read(
    journals: Journals,
    checkpoints: Checkpoints,
    batons: Batons,
    extent: ReadExtent,
    parallel: number,
  ): Promise<ReplayLog> {
    // Start over if the packs have changed during the read. Another replica may have finished its replay and compacted
    // the journals, so that records were missed.
    for (;;) {
      const generation = await journals.packed.refresh();
      const log = new ReplayLog(journals, batons);
      const [read] = await Promise.allSettled([log.readAll(checkpoints, extent, parallel)]);
      if ((await journals.packed.refresh()) !== generation) continue;
      if (read.status === "rejected") throw read.reason;
      return log;
    }
  }

  private async readAll(checkpoints: Checkpoints, extent: ReadExtent, parallel: number): Promise<void> {
    const { journals } = this;
    for (const each of await journals.incarnations())
      await this.readJournal(each, extent === "all" ? journals.packed.markOf(each) : await checkpoints.read(each));
    await eachOf(this.steps, parallel, ([path, read]) => this.readBaton(path, read));
    // Read the aborts again after the batons. A concurrent replay writes its aborts before it changes any baton, so the
    // aborts that explain the batons seen above are visible by now.
    for (const incarnation of await journals.incarnations()) await this.readAborts(incarnation);
  }

  /** Throws HistoryError when the journals contradict each other. */
  history(): CommitHistory {
    // Tells `commitHistoryOf` which bases may be absent from a path's records without a contradiction. These are
    // operations that were not read at all, and those whose journal was read only from a checkpoint on.
    const isUnread = (operation: OperationId): boolean =>
      !this.records.has(operation) || (this.readings.get(partsOf(operation).incarnation)?.from?.at.sequence ?? 0) > 0;
    return commitHistoryOf([...this.records.values()], this.aborted, { witnesses: this.witnesses, isUnread });
  }

  /** Whether the record of `operation` comes after its journal's checkpoint. */
  isUnresolved(operation: OperationId): boolean {
    const record = this.records.get(operation);
    return record !== undefined && !record.isResolved;
  }

  /** The replay phase for the change of `path` by `operation`; undefined if its record was not read. */
  waveOf(path: FilePath, operation: OperationId): Wave | undefined {
    return this.steps.get(path)?.get(operation)?.wave;
  }

  /** The cached state that `operation` left at `path`. If undefined, the caller must read the operation's record. */
  leftAt(path: FilePath, operation: OperationId): Left | undefined {
    const newest = this.newest.get(path);
    return newest?.operation === operation ? newest.left : undefined;
  }

  /**
   * The final checkpoint to write for `incarnation` once its records are resolved; undefined if it already has that
   * one.
   */
  finalOf(incarnation: IncarnationId): Checkpoint | undefined {
    const reading = this.readings.get(incarnation);
    if (!reading || (reading.from?.isFinal && reading.from.at.sequence === reading.at.sequence)) return undefined;
    return { at: reading.at, isFinal: true, foreignAborts: [...reading.foreignAborts] };
  }

  /** Where the last record of a journal ends; undefined for a journal that was not read. */
  endOf(incarnation: IncarnationId): Mark | undefined {
    return this.readings.get(incarnation)?.at;
  }

  private async readJournal(incarnation: IncarnationId, from: Checkpoint | undefined): Promise<void> {
    const reading: Reading = { at: from?.at ?? JOURNAL_START, from, foreignAborts: new Set(from?.foreignAborts) };
    this.readings.set(incarnation, reading);
    for (const operation of reading.foreignAborts) this.aborted.add(operation);
    for await (const scanned of this.journals.scan(incarnation, from)) {
      reading.at = scanned.next;
      if (scanned.type === "abort") this.noteAbort(incarnation, reading, scanned.operation);
      else if (!from?.isFinal || !(await this.isCutOff(scanned.record))) this.note(scanned.record);
    }
  }

  /**
   * Whether to ignore a record that follows its journal's final checkpoint. A slow replica can write such a record
   * after other replicas have declared it dead and aborted its work. The record is ignored if it continues a group
   * commit whose earlier members precede that checkpoint. Its base is then either a member of the same group, or
   * missing because compaction has dropped it as aborted.
   */
  private async isCutOff({ leader, changes: [change] }: OperationRecord): Promise<boolean> {
    if (!leader || !change || change.baseOperation === NO_OPERATION || this.records.has(change.baseOperation))
      return false;
    const base = await this.journals.find(change.baseOperation, change.path).catch(ignoreDamage);
    return !base || base.leader === leader;
  }

  private noteAbort(incarnation: IncarnationId, reading: Reading, operation: OperationId): void {
    this.aborted.add(operation);
    if (partsOf(operation).incarnation !== incarnation) reading.foreignAborts.add(operation);
  }

  private note({ operation, changes, leader }: OperationRecord): void {
    const summary = changes.map((change) => summaryOf(change, leader));
    this.records.set(operation, { operation, leader, changes: summary });
    for (const change of summary) this.stepsOf(change.path).set(operation, change);
    for (const change of changes) {
      const { path, epoch } = change;
      // `>=`, because the records of a group commit share an epoch and are journaled in order.
      if (epoch >= (this.newest.get(path)?.epoch ?? -1))
        this.newest.set(path, { operation, epoch, left: leftBy(change) });
    }
  }

  private stepsOf(path: FilePath): Map<OperationId, Change> {
    const steps = this.steps.get(path) ?? new Map<OperationId, Change>();
    this.steps.set(path, steps);
    return steps;
  }

  /**
   * Reads the aborts that were appended since `readJournal`. New operation records are ignored: a replica changes a
   * path only after it has recovered that path, so they need no replay.
   */
  private async readAborts(incarnation: IncarnationId): Promise<void> {
    const reading = this.readings.get(incarnation);
    if (reading?.from?.isFinal) return;
    const from = { at: reading?.at ?? JOURNAL_START, isFinal: false, foreignAborts: [] };
    for await (const scanned of this.journals.scan(incarnation, from))
      if (scanned.type === "abort") this.aborted.add(scanned.operation);
  }

  /**
   * Reads the baton of `path`, and the checkpointed operations that are newer than the path's oldest unresolved record.
   * Such an operation can prove that an unresolved one did not commit. Every committed operation can be reached by base
   * pointers from the baton or from a later record.
   */
  private async readBaton(path: FilePath, read: Map<OperationId, Change>): Promise<void> {
    const lowest = [...read.values()].reduce((least, { epoch }) => Math.min(least, epoch), Infinity);
    // `removed` is the newest revision that retention has deleted. Do not follow bases to it or below, because its
    // missing record would look like damage. Nothing there needs a replay: retention deletes a revision only after it
    // and all earlier ones are packed (H11).
    const removed = (await this.journals.packed.gapsOf(path, "known")).at(-1)?.last ?? -1;
    const [, ...others] = [...read.values()].sort(byEpoch);
    for (const { baseOperation, epoch } of others.filter(({ baseRevision }) => baseRevision > removed))
      await this.readBack(path, baseOperation, epoch, lowest, removed);
    // Guess the baton's name from the newest record. A correct guess saves a directory listing.
    const { epoch, operation } = this.newest.get(path) as Newest;
    const baton = await this.batons.see(path, { epoch, owner: operation, last: operation });
    if (!baton) return;
    const above = baton.epoch + Number(isFinished(baton));
    if (baton.epoch >= lowest) await this.readBack(path, baton.last, above, lowest, removed);
    const witness = witnessOf(baton);
    if (witness) this.witnesses.set(path, witness);
  }

  /**
   * Adds `operation` and its ancestors on `path`. Stops at an operation that is already known, has an epoch below
   * `lowest`, or was removed by retention. `above` is an exclusive upper bound for the epoch of `operation`, used if
   * its record is lost.
   */
  private async readBack(
    path: FilePath,
    operation: OperationId,
    above: number,
    lowest: number,
    removed: number,
  ): Promise<void> {
    const steps = this.stepsOf(path);
    for (let [at, below] = [operation, above]; at !== NO_OPERATION && !steps.has(at); ) {
      const record = await this.journals.find(at, path).catch(ignoreDamage);
      const change = record && changeOf(record, path);
      if (!change) return this.noteLost(path, at, below, lowest);
      if (change.epoch < lowest) return;
      // Add only the change of this path. The walks for the operation's other paths add those changes if they need
      // them.
      const step = summaryOf(change, record?.leader);
      const known = this.records.get(at)?.changes ?? [];
      this.records.set(at, { operation: at, changes: [...known, step], isResolved: true });
      steps.set(at, step);
      at = change.baseRevision > removed ? change.baseOperation : NO_OPERATION;
      below = change.epoch;
    }
  }

  /**
   * Adds a placeholder for a committed operation whose record is lost (I18). Without it the chain of bases would break,
   * and all earlier records would count as not committed. The placeholder's base is the newest earlier operation that
   * was not aborted.
   */
  private noteLost(path: FilePath, operation: OperationId, above: number, lowest: number): void {
    this.journals.onDamage(new MissingRecordError(operation));
    const steps = this.stepsOf(path);
    const successors = [...steps.values()].filter(({ baseOperation }) => baseOperation === operation);
    // The changes of a group commit share an epoch, so the lost record may have the same epoch as its successor.
    const [next] = successors.sort(byEpoch);
    const epoch = next?.leader ? next.epoch : Math.min(above, next?.epoch ?? above) - 1;
    if (epoch < lowest) return;
    const isEarlier = (step: Change): boolean =>
      step.epoch < epoch || step.leader === operation || (next?.leader !== undefined && byEpoch(step, next) < 0);
    const [baseOperation = UNKNOWN_OPERATION, base] =
      [...steps]
        .filter(([earlier, step]) => isEarlier(step) && !this.aborted.has(earlier))
        .sort(([, left], [, right]) => byEpoch(left, right))
        .at(-1) ?? [];
    const baseRevision = base?.epoch === epoch ? base.baseRevision + 1 : 0;
    const step: Change = { path, epoch, baseOperation, baseRevision, wave: "files" };
    this.records.set(operation, { operation, changes: [...(this.records.get(operation)?.changes ?? []), step] });
    steps.set(operation, step);
  }
}

/**
 * What a baton proves: among the operations below the returned epoch, `last` is the newest committed one. A finished
 * (released) baton proves this for its own epoch, too.
 *
 * Returns undefined in two cases. If a replay is still restoring the path (`isRedo`), it has raised the epoch but may
 * not have corrected `last` yet. If the path has no baton file (`isCold`), the power cut may have lost the file.
 */
function witnessOf(baton: Baton): BatonWitness | undefined {
  const { epoch, owner, last } = baton;
  if (baton.isCold) return undefined;
  if (isFinished(baton)) return { epoch: epoch + 1, last };
  return isRedo(owner) ? undefined : { epoch, last };
}
