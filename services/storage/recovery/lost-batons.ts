/**
 * A baton is a path's ownership record, and holds its epoch (fencing token). A record is unpacked while it is in a
 * journal, and packed once compaction has moved it into a pack.
 */
import { eachOf } from "../../model/async/each.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { byEpoch } from "../../model/record.js";
import type { Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import type { UnpackedChange } from "../journal/unpacked.js";
import type { Baton, Batons } from "../protocol/batons.js";
import { ignoreDamage } from "../protocol/heads.js";
import type { Incarnation } from "../protocol/incarnation.js";
import type { Resolver } from "../protocol/resolver.js";
import { Generations } from "./generations.js";

const PARALLEL = 16;
const ATTEMPTS_MAX = 100;
/**
 * Added to the last recorded epoch when a baton is recreated, so that no fencing token is issued twice. Client locks
 * raise the epoch without a record. The margin assumes fewer locks than this since the path's last change.
 */
export const EPOCH_MARGIN = 2 ** 20;

/**
 * Recreates batons (per-path ownership records) that a person or a faulty file system has removed. The service removes
 * a baton only when all records of its path are packed. So a path with an unpacked record and no baton has lost it, and
 * its state can be derived from the journals.
 */
export class LostBatons {
  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly batons: Batons,
    private readonly resolver: Resolver,
    private readonly incarnation: Incarnation,
    private readonly onRepaired: (path: FilePath) => void = () => undefined,
  ) {}

  /**
   * Recreates the baton of `path` if it is lost. Called when the path has no baton, but a cache or the Redis index
   * names `operation` as its last change, and the packs name another. If `operation` is packed, too, that hint was
   * merely outdated.
   */
  async check(path: FilePath, operation: OperationId): Promise<void> {
    const { packed } = this.journals;
    if (packed.mayHave(operation) && (await packed.find(operation, path).catch(ignoreDamage))) return;
    if (await this.applies()) await this.repairOne(path);
  }

  /** Reads all records that are not packed. Returns the paths that had lost their batons; `dryRun` only finds them. */
  async repair({ dryRun = false } = {}): Promise<FilePath[]> {
    const lost: FilePath[] = [];
    if (!(await this.applies())) return lost;
    await eachOf(await this.journals.unpacked.paths(), PARALLEL, async (path) => {
      if (await (dryRun ? this.isLost(path) : this.repairOne(path))) lost.push(path);
    });
    return lost.sort();
  }

  /** Whether this repair applies. It does not while crash recovery is pending, which recreates the batons itself. */
  private async applies(): Promise<boolean> {
    await this.batons.cold.refresh();
    return (await new Generations(this.volume).bootState()) !== "BEHIND";
  }

  /**
   * Whether the path has lost its baton. Compaction may pack the path's records and remove its baton during this check.
   * To rule that out, the same record must be unpacked both before and after the baton is found missing.
   */
  private async isLost(path: FilePath): Promise<boolean> {
    if (await this.isHot(path)) return false;
    const before = await this.newest(path);
    if (!before || (await this.isHot(path))) return false;
    return (await this.newest(path))?.operation === before.operation;
  }

  private async repairOne(path: FilePath): Promise<boolean> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      if (!(await this.isLost(path))) return false;
      const claim = async ({ isCold }: Baton) => (isCold ? await this.claimFor(path) : undefined);
      if (!(await this.batons.take(path, () => this.incarnation.nextOperation(), claim))) continue;
      this.onRepaired(path);
      return true;
    }
    throw new Error(`a lost ownership record could not be made in ${ATTEMPTS_MAX} attempts`);
  }

  /**
   * Computes the fields of the new baton from the path's newest record. If that operation or its group commit was
   * aborted, the baton names the operation before it.
   */
  private async claimFor(path: FilePath) {
    const changes = await this.changesOf(path);
    const newest = changes.at(-1);
    if (!newest) return undefined;
    const first = changes.find(({ decider }) => decider === newest.decider) ?? newest;
    const isStopped = (await this.resolver.resolve(newest.decider, path)) === "STOPPED";
    // `resolve` recognizes an aborted operation by its temporary files, which the cleanup after a dead replica may just
    // have removed. That cleanup first writes an abort record, which hides the operation from `newest`. So read the
    // journals again, and let the caller retry if the result has changed.
    if ((await this.newest(path))?.operation !== newest.operation) return undefined;
    const packed = await this.journals.packed.headOf(path);
    const own = isStopped ? { operation: first.baseOperation, revision: first.baseRevision } : newest;
    const { operation: last } = packed && packed.revision >= own.revision ? packed : own;
    return { owner: last, last, aboveEpoch: newest.epoch + EPOCH_MARGIN };
  }

  private async newest(path: FilePath): Promise<UnpackedChange | undefined> {
    return (await this.changesOf(path)).at(-1);
  }

  private async changesOf(path: FilePath): Promise<UnpackedChange[]> {
    return (await this.journals.unpacked.changesOf(path)).sort(byEpoch);
  }

  private async isHot(path: FilePath): Promise<boolean> {
    const baton = await this.batons.probe(path);
    return baton !== undefined && !baton.isCold;
  }
}
