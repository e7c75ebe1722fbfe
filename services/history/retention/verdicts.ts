import { isRepair, NO_OPERATION, type OperationId } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/path.js";
import { changeOf, type OperationRecord, type PathChange } from "../../model/record.js";
import { coldBaton } from "../../storage/protocol/baton.js";
import { type Baton, type Batons, isFinished } from "../../storage/protocol/batons.js";
import type { Head, Heads } from "../../storage/protocol/heads.js";

/** A walk from the baton of a path back along its history. */
interface Walk {
  readonly baton: Baton;
  readonly committed: Set<OperationId>;
  /** The oldest change met so far; undefined at the start of the history. */
  at: Pick<PathChange, "path" | "baseOperation" | "baseRevision"> | undefined;
}

/**
 * Decides which records have committed: those to which the baton of their path leads. An abort would not do as proof,
 * since it may lie in any journal. Each path is walked once, so use this only for records that were resolved before
 * its first call.
 */
export class Verdicts {
  private readonly walks = new Map<FilePath, Promise<Walk | undefined>>();

  constructor(
    private readonly batons: Batons,
    private readonly heads: Heads,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /**
   * Undefined while a baton does not prove it either way. `known` spares reading records again. Calls must not overlap.
   * A lost record of the path does not end the walk: its stand-in leads on.
   */
  async hasCommitted(record: OperationRecord, known: ReadonlyMap<OperationId, OperationRecord>) {
    const verdicts = new Set<boolean | undefined>();
    for (const change of record.changes) verdicts.add(await this.leadsTo(record.operation, change, known));
    return verdicts.size === 1 ? [...verdicts][0] : undefined;
  }

  /** Frees the walks that end with a record which is packed now, so that a long run does not hold every path. */
  async forget({ operation, changes }: OperationRecord): Promise<void> {
    for (const { path } of changes) if ((await this.walks.get(path))?.baton.last === operation) this.walks.delete(path);
  }

  private async leadsTo(operation: OperationId, change: PathChange, known: ReadonlyMap<OperationId, OperationRecord>) {
    const { path, epoch, revision } = change;
    let walk = await this.walkOf(path);
    // A path with a record that is not packed has a baton, unless that was lost.
    if (walk?.baton.isCold) {
      this.walks.set(path, this.begin(path, operation));
      walk = await this.walkOf(path);
    }
    if (!walk) return undefined;
    if (!walk.baton.isCold && walk.baton.epoch < (isFinished(walk.baton) ? epoch : epoch + 1)) return undefined;
    while (walk.at && walk.at.baseRevision >= revision && !walk.committed.has(operation)) {
      this.signal?.throwIfAborted();
      const record = known.get(walk.at.baseOperation);
      const base = record && changeOf(record, path);
      const before: Head | undefined = base ? { record, change: base } : await this.step(walk.at);
      if (before) walk.committed.add(before.record.operation);
      walk.at = before && {
        path,
        baseOperation: before.change.baseOperation,
        baseRevision: before.change.baseRevision,
      };
    }
    return walk.committed.has(operation);
  }

  private step(at: NonNullable<Walk["at"]>): Promise<Head | undefined> {
    return Number.isFinite(at.baseRevision) ? this.heads.before(at) : this.heads.lastOf(at.path, at.baseOperation);
  }

  /** Looks at the baton of `path`, once. Calls may overlap. */
  walkOf(path: FilePath): Promise<Walk | undefined> {
    const walk = this.walks.get(path) ?? this.begin(path);
    this.walks.set(path, walk);
    return walk;
  }

  private async begin(path: FilePath, recorded?: OperationId): Promise<Walk | undefined> {
    this.signal?.throwIfAborted();
    const none = this.batons.cold.isOn ? coldBaton(pathHash(path), { last: NO_OPERATION, epochFloor: 0 }) : undefined;
    const baton = (await this.batons.look(path, () => recorded)) ?? none;
    // An unfinished repair names the last operation from before a power cut, and needs the path's records itself.
    if (!baton || (isRepair(baton.owner) && !isFinished(baton))) return undefined;
    const at = { path, baseOperation: baton.last, baseRevision: Number.POSITIVE_INFINITY };
    return { baton, committed: new Set(), at: baton.last === NO_OPERATION ? undefined : at };
  }
}
