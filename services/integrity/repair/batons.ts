/**
 * Replaces batons that are lost, or older than the records of their paths. A baton is a path's ownership record. It has
 * an epoch, a fencing token that grows with each owner.
 */

import { eachOf } from "../../model/async/each.js";
import { isRedo, partsOf } from "../../model/operation.js";
import { type FilePath, type PathHash, pathHash } from "../../model/paths/path.js";
import { type Baton, batonName, isFinished } from "../../storage/protocol/baton.js";
import { keepFound } from "../../storage/protocol/found.js";
import { renameOnce } from "../../volume/network/repeats.js";
import type { Volume } from "../../volume/volume.js";
import { listed } from "./files.js";
import { counted, type Report } from "./report.js";
import type { HistorySurvey } from "./survey.js";

/** The maximum number of paths that one line of the report names. */
const NAMED_MAX = 5;
/**
 * How many batons are raised at once. On CephFS, a baton that another host has used can wait 5 s for the log of the
 * metadata server, and concurrent calls share that wait.
 */
const PARALLEL = 16;

export class BatonRepair {
  /** The paths whose batons cannot be used. */
  readonly paths = new Map<PathHash, FilePath>();

  private constructor(
    private readonly volume: Volume,
    private readonly survey: HistorySurvey,
    private readonly closed: ReadonlySet<string>,
  ) {
    for (const path of survey.paths) {
      const baton = survey.batons.get(pathHash(path))?.newest;
      const isNeeded = survey.unpackedOf(path).length > 0;
      if (baton ? this.isOutdated(path, baton) : isNeeded) this.paths.set(pathHash(path), path);
    }
  }

  static async plan(volume: Volume, survey: HistorySurvey): Promise<BatonRepair> {
    return new BatonRepair(volume, survey, new Set(await listed(volume, "closed")));
  }

  /** Quarantines the unusable batons. `repairLost` then recreates them, as a running replica does for missing ones. */
  async run(report: Report, repairLost: () => Promise<unknown>): Promise<void> {
    const { volume, survey, paths } = this;
    if (paths.size === 0) return;
    const some = [...paths.values()].slice(0, NAMED_MAX).map((path) => JSON.stringify(path));
    const named = `${some.join(", ")}${paths.size > NAMED_MAX ? ", ..." : ""}`;
    await report.step(
      `make the lost or outdated ownership records of ${counted(paths.size, "path")} again: ${named}`,
      async () => {
        for (const hash of paths.keys())
          for (const file of survey.batons.get(hash)?.files ?? []) await keepFound(volume, file);
        await repairLost();
      },
    );
  }

  /**
   * Raises the epoch of each intact, idle baton to `epoch`, so that no fencing token is issued twice. Such a baton may
   * be an undetected old copy: a client's lock raises the epoch without writing a journal record to compare with.
   */
  async raise(epoch: number): Promise<void> {
    const { volume } = this;
    await eachOf(this.survey.batons, PARALLEL, async ([hash, { newest }]) => {
      if (newest && isFinished(newest) && !this.paths.has(hash))
        await renameOnce(volume, volume.control(batonName(newest)), volume.control(batonName({ ...newest, epoch })));
    });
  }

  private isOutdated(path: FilePath, baton: Baton): boolean {
    const { survey } = this;
    if (baton.epoch < survey.epochOf(path)) return true;
    if (isFinished(baton) || isRedo(baton.owner) || survey.isAborted(baton.owner)) return false;
    // An operation releases its batons before its record is packed, and before its replica process is marked as closed.
    // If either has happened and the baton still shows the operation as running, the baton is an old copy.
    const isRecorded = survey.journals.changesOf(path).some(({ operation }) => operation === baton.owner);
    return (isRecorded && this.isClosed(baton)) || survey.packs.paths.get(path)?.head?.operation === baton.owner;
  }

  private isClosed({ owner }: Baton): boolean {
    return this.closed.has(partsOf(owner).incarnation);
  }
}
