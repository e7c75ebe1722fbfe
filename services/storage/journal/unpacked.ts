import { coalesced } from "../../model/async/serial.js";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PathChange } from "../../model/record.js";
import { JOURNAL_START, type Mark } from "./position.js";
import type { Scans } from "./scans.js";

/** A change of one path whose record is still in a journal, not yet compacted into a pack. It may be uncommitted. */
export interface UnpackedChange extends Pick<PathChange, "epoch" | "revision" | "baseOperation" | "baseRevision"> {
  readonly operation: OperationId;
  readonly timeMs: number;
  /** The operation whose commit decides the outcome of this change: itself, or the leader of its group commit. */
  readonly decider: OperationId;
}

interface Survey {
  readonly generation: number;
  readonly read: Map<IncarnationId, Mark>;
  readonly paths: Map<FilePath, UnpackedChange[]>;
  readonly aborted: Set<OperationId>;
}

const isAborted = ({ operation, decider }: UnpackedChange, aborted: ReadonlySet<OperationId>): boolean =>
  aborted.has(operation) || aborted.has(decider);

/**
 * Finds the records of a path by scanning the journals. Normally no scan is needed, because each record points to the
 * path's previous record. This class is the fallback when that chain is broken. The first call reads all unpacked
 * records, and later calls read only new ones.
 */
export class Unpacked {
  /**
   * The cached result of the scans so far. The reference is weak, because the result may be large and is rarely needed.
   */
  private survey: WeakRef<Survey> | undefined;
  /**
   * Brings `survey` up to date. A running scan may already have passed a journal that has grown since. So callers that
   * arrive during a scan wait for the next scan, and share it.
   */
  private readonly current = coalesced(() => this.readOn());

  constructor(private readonly journals: Scans) {}

  /**
   * The readable changes of `path` that are neither packed nor aborted. A caller that also searches the packs must do
   * so after this call. In the other order, it would miss a record that compaction moves from a journal to a pack in
   * between (H6).
   */
  async changesOf(path: FilePath): Promise<UnpackedChange[]> {
    const { paths, aborted } = await this.current();
    return (paths.get(path) ?? []).filter((change) => !isAborted(change, aborted));
  }

  /** The paths that have a record which is not packed. */
  async paths(): Promise<FilePath[]> {
    return [...(await this.current()).paths.keys()];
  }

  /** As `paths`, each with the time of its newest such record. */
  async times(): Promise<[path: FilePath, timeMs: number][]> {
    const newestOf = (changes: UnpackedChange[]) => changes.reduce((most, { timeMs }) => Math.max(most, timeMs), 0);
    return Array.from((await this.current()).paths, ([path, changes]) => [path, newestOf(changes)]);
  }

  /** The timestamps of the records that are neither packed nor aborted, and change a path that `selects` accepts. */
  async operations(selects: (path: FilePath) => boolean): Promise<Map<OperationId, number>> {
    const { paths, aborted } = await this.current();
    const found = new Map<OperationId, number>();
    for (const [path, changes] of paths)
      if (selects(path))
        for (const change of changes) if (!isAborted(change, aborted)) found.set(change.operation, change.timeMs);
    return found;
  }

  private async readOn(): Promise<Survey> {
    const { journals } = this;
    for (;;) {
      const generation = await journals.packed.refresh();
      let survey = this.survey?.deref();
      if (survey?.generation !== generation)
        survey = { generation, read: new Map(), paths: new Map(), aborted: new Set() };
      this.survey = new WeakRef(survey);
      for (const incarnation of await journals.incarnations()) await this.read(survey, incarnation);
      // Start over if compaction has run during the scan. The scan may have read an operation's record, but missed its
      // abort record because compaction removed that first. The operation would then wrongly appear not to be aborted.
      if ((await journals.packed.refresh()) === generation) return survey;
    }
  }

  private async read({ read, paths, aborted }: Survey, incarnation: IncarnationId): Promise<void> {
    for (const operation of this.journals.packed.markOf(incarnation)?.foreignAborts ?? []) aborted.add(operation);
    const from = { at: read.get(incarnation) ?? JOURNAL_START, isFinal: false, foreignAborts: [] };
    for await (const scanned of this.journals.scan(incarnation, from)) {
      read.set(incarnation, scanned.next);
      if (scanned.type === "abort") {
        aborted.add(scanned.operation);
        continue;
      }
      const { operation, timeMs, changes, leader: decider = operation } = scanned.record;
      for (const { path, epoch, revision, baseOperation, baseRevision } of changes) {
        const known = paths.get(path) ?? [];
        known.push({ operation, decider, timeMs, epoch, revision, baseOperation, baseRevision });
        paths.set(path, known);
      }
    }
  }
}
