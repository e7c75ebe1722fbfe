import { NO_OPERATION, type OperationId, UNKNOWN_OPERATION } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { byEpoch, changeOf, type OperationRecord, type PathChange } from "../../model/record.js";
import type { Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { ignoreDamagedPack, type PackedHead } from "../journal/packed.js";
import type { UnpackedChange } from "../journal/unpacked.js";
import { fencedStateOf } from "./fenced.js";
import { isStaged } from "./staging.js";

/** The newest revision of a path that the index knows. */
export type IndexedHead = (
  path: FilePath,
) => Promise<{ readonly revision: number; readonly operation: OperationId | undefined }>;

/**
 * The newest known change that precedes a range of lost records. Either its record is readable, or retention has
 * removed it on purpose.
 */
type Below = Pick<UnpackedChange, "operation" | "revision" | "timeMs">;

const NOTHING_BELOW: Below = { operation: NO_OPERATION, revision: 0, timeMs: 0 };

/**
 * Makes placeholder records for changes whose records are damaged or missing (I18), so that a walk along a path's
 * history can continue. A placeholder has no content, and stands for a whole range of lost revisions. For example, if
 * revisions 4 to 6 are lost, one placeholder has the number 6 and names revision 3 as its predecessor. Placeholders are
 * never stored, so a record that is restored from a backup is used again.
 */
export class LostChanges {
  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    /**
     * Asks the Redis index for a path's newest revision number. That number is used if it exceeds what the volume
     * shows.
     */
    private readonly indexedHead: IndexedHead = async () => ({ revision: 0, operation: undefined }),
  ) {}

  /** The placeholder for `operation`, which is known to have made `revision`. */
  async at(path: FilePath, operation: OperationId, revision: number): Promise<OperationRecord> {
    const unpacked = await this.journals.unpacked.changesOf(path);
    const { below } = await this.below(path, revision, unpacked);
    return standIn(path, operation, revision, below);
  }

  /**
   * The placeholder for the newest change of a path. Its revision number is the highest that the journals, the packs or
   * the index suggest. Writers set `isBinding`, which makes an unreachable index an error, because with too low a
   * number they would reuse a revision number.
   */
  async last(path: FilePath, operation: OperationId, isBinding: boolean): Promise<OperationRecord> {
    const unpacked = await this.journals.unpacked.changesOf(path);
    const later = unpacked.find(({ baseOperation }) => baseOperation === operation);
    if (later) return await this.at(path, operation, later.baseRevision);
    const { below, covered } = await this.below(path, Number.POSITIVE_INFINITY, unpacked);
    const indexed = await this.indexedHead(path).catch((error: unknown) => {
      if (isBinding) throw error;
    });
    const reported = [indexed, ...(await this.packedHeads(path, operation))].map((head) =>
      head ? head.revision + Number(head.operation !== operation && head.operation !== undefined) : 0,
    );
    return standIn(path, operation, Math.max(below.revision + 1, covered, ...reported), below);
  }

  /**
   * Two sources for the path's newest revision in the compacted history: the table of each path's newest change, and
   * the record of `operation`. An unreadable source yields undefined.
   */
  private async packedHeads(path: FilePath, operation: OperationId): Promise<(PackedHead | undefined)[]> {
    const { packed } = this.journals;
    const receipt = await packed.find(operation).catch(ignoreDamagedPack);
    const revision = receipt && changeOf(receipt, path)?.revision;
    return [await packed.headOf(path).catch(ignoreDamagedPack), revision ? { operation, revision } : undefined];
  }

  private async below(path: FilePath, revision: number, unpacked: readonly UnpackedChange[]) {
    const { record, covered } = await this.journals.packed.below(path, revision);
    const gap = (await this.journals.packed.gapsOf(path)).findLast(({ last }) => last < revision);
    let below = record ? { ...record, revision: (record.changes[0] as PathChange).revision } : NOTHING_BELOW;
    if (gap && gap.last > below.revision)
      below = { operation: UNKNOWN_OPERATION, revision: gap.last, timeMs: gap.fromMs };
    const floor = below.revision;
    // The journals may have a newer readable change than the packs. They also hold records that never committed, so
    // take the record with the highest epoch (fencing token) that is not known to be uncommitted. Crash recovery uses
    // the same rule.
    const between = unpacked.filter((each) => each.baseRevision >= floor && each.revision < revision);
    for (const each of between.sort(byEpoch).reverse())
      if (!(await this.isUncommitted(each.decider))) return { below: each, covered };
    return { below, covered };
  }

  private async isUncommitted(operation: OperationId): Promise<boolean> {
    return (await isStaged(this.volume, operation)) || (await fencedStateOf(this.volume, operation)) === "STOPPED";
  }
}

function standIn(path: FilePath, operation: OperationId, revision: number, below: Below): OperationRecord {
  const change: PathChange = {
    ...{ path, revision, isLost: true, kind: "WRITE", baseOperation: below.operation, baseRevision: below.revision },
    ...{ epoch: 0, external: undefined, content: undefined, createOnly: false, inode: 0n, mtimeNs: 0n },
    ...{ sourceRevision: 0, backupRevision: 0, directoryMode: 0 },
  };
  return {
    ...{ operation, changes: [change], identity: "", requestSha256: new Uint8Array(), labels: {}, traceId: "" },
    // Cannot collide with a real request id, which never contains a space.
    requestId: "was lost",
    // The real time is unknown. Use the earliest possible one, just after the previous known revision.
    timeMs: below.timeMs + 1,
  };
}
