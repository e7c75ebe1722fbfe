import type { Logger } from "pino";
import type { Config } from "../config/config.js";
import { SafeOperationError } from "../errors/index.js";
import { claimOf } from "../history/manifest/tree-claim.js";
import { isOperationId } from "../model/operation.js";
import { obstacleAndRemedyOf } from "../storage/protocol/client-error.js";
import { committedName } from "../storage/protocol/names.js";
import { UnpublishedError } from "../storage/protocol/unpublished.js";
import { notPublished } from "../write/pipeline/published.js";
import type { Components } from "./assembly.js";
import type { Loops } from "./loops.js";

/** Stands for the owner of the changes that a replay could not bring back. */
const REPLAY = "replay";

/** What a serving replica does for the whole volume: it recovers dead replicas, repairs the index, and cleans up. */
export class Upkeep {
  constructor(
    private readonly components: Components,
    private readonly config: Pick<Config, "uploadCleanMs" | "lockCleanMs">,
    private readonly log: Logger,
  ) {}

  start(loops: Loops, signal: AbortSignal): void {
    const { restores, capturing, treeJobs, imports, verifier, mirror } = this.components;
    loops.repeat("the check of the clock", signal, () => this.lookAtClock());
    loops.repeat("the check of the journal's name", signal, () => this.components.engine.writer.keepName());
    loops.repeat("recovery", signal, () => this.recoverOthers());
    loops.repeat("the end of large transactions", signal, () => this.endLarge());
    loops.repeat("the lowering of modes", signal, async () => await this.components.engine.volume.lowerModes?.());
    loops.repeat("the publication of waiting changes", signal, () => this.publishWaiting());
    loops.repeat("the look at what a replay has left", signal, () => this.lookAtReplay());
    loops.repeat("repair of the index", signal, () => this.repairIndex());
    loops.repeat("the budget of the index", signal, () => this.components.engine.budget.tend(signal));
    loops.repeat("the takeover of restores", signal, () => restores.look());
    loops.repeat("the takeover of captures", signal, () => capturing.jobs.look());
    loops.repeat("the takeover of tree jobs", signal, () => treeJobs.look());
    loops.repeat("the schedules of captures", signal, () => capturing.scheduler.look());
    loops.repeat("cleaning of archives", signal, () => imports.clean(restores));
    loops.repeat("cleaning of uploads", signal, () => this.cleanUploads(), this.config.uploadCleanMs);
    loops.repeat("verification", signal, () => verifier.runIfDue(signal), verifier.lookMs);
    loops.repeat("cleaning of locks", signal, () => this.cleanLocks(), this.config.lockCleanMs);
    if (!mirror) return;
    loops.repeat("the look at the mirror", signal, () => mirror.look());
    loops.repeat("the repair of packs from the mirror", signal, () => mirror.selfRepair.tend(signal));
    loops.add(mirror.closeAt(signal));
  }

  /** Resolves after the first round, so that no change comes before the reserve. */
  async keepReserve(loops: Loops, signal: AbortSignal): Promise<void> {
    const { reserve } = this.components.engine;
    await reserve.fill().catch(() => undefined); // the loop reports a failure
    loops.repeat("the refill of the reserve", signal, () => reserve.fill());
  }

  async recoverOthers(): Promise<void> {
    const { rebuild, survivor } = this.components.engine;
    const rebuilt = await rebuild.runIfMissing();
    if (rebuilt) this.components.notices.rebuilt(rebuilt);
    const ended = await survivor.look();
    if (ended.length === 0) return;
    this.log.info({ incarnations: ended }, "ended dead incarnations");
  }

  private async endLarge(): Promise<void> {
    const { engine, notices } = this.components;
    await engine.large
      .tend((operation) => notices.published(operation))
      .catch((error: unknown) => {
        if (!(error instanceof UnpublishedError)) throw error;
        notices.unpublished(error.record.operation, notPublished(error));
      });
  }

  /** Tries the committed changes of all replicas that have met an obstacle, and keeps their incidents up to date. */
  private async publishWaiting(): Promise<void> {
    const { engine, notices } = this.components;
    const { volume, archive, waiting } = engine;
    for (const error of await waiting.retryAll()) notices.unpublished(error.record.operation, notPublished(error));
    for (const operation of [...notices.obstacles.keys()].filter(isOperationId)) {
      const isClaimed = claimOf(archive.manifests.known.manifest, operation)?.state === "committed";
      if (!isClaimed && !(await volume.isThere(volume.control(committedName(operation))))) notices.published(operation);
    }
  }

  /** It only looks: each try to repair a path would write its whole content. */
  private async lookAtReplay(): Promise<void> {
    const { engine, notices } = this.components;
    const error = await engine.replay.firstObstacle();
    if (notices.obstacles.get(REPLAY)?.cause === error) return;
    notices.published(REPLAY);
    if (!error) return;
    const [path] = error.paths;
    const message = `${JSON.stringify(path)} is not as acknowledged since the host has restarted. ${obstacleAndRemedyOf(error)} Then roll it back to its newest revision, or repeat its delete. \`safefile verify\` lists all such paths.`;
    const metadata = { path, operation_id: error.record.operation };
    notices.unpublished(
      REPLAY,
      new SafeOperationError("NOT_PUBLISHED", "FAILED_PRECONDITION", message, {
        outcome: "COMMITTED",
        metadata,
        cause: error,
      }),
    );
  }

  private async repairIndex(): Promise<void> {
    const records = await this.components.engine.repair.look();
    if (records > 0) this.log.warn({ records }, "Redis had lost recent changes; they are indexed again");
  }

  private async lookAtClock(): Promise<void> {
    const { time, index } = this.components.engine;
    await time.look();
    // The heartbeat reports a Redis that is away.
    await index.roll.trust(time.nowMs).catch(() => undefined);
  }

  private async cleanUploads(): Promise<void> {
    const removed = await this.components.engine.uploads.clean(this.components.engine.time.nowMs);
    if (removed > 0) this.log.info({ removed }, "removed unfinished uploads that were not resumed in time");
  }

  private async cleanLocks(): Promise<void> {
    const removed = await this.components.engine.clientLocks.clean(this.components.engine.time.nowMs);
    if (removed > 0) this.log.info({ removed }, "removed the files of expired locks");
  }
}
