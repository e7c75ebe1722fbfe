import type { Logger } from "pino";
import type { Config } from "../config/config.js";
import { SafeOperationError } from "../errors/index.js";
import { claimOf } from "../history/manifest/tree-claim.js";
import { PurgeNotes } from "../history/purge/purge-notes.js";
import { Deadlocks } from "../locks/deadlocks/deadlocks.js";
import { MEMORY_BYTES_MIN, memory } from "../memory/budget.js";
import { governorOf } from "../memory/governor.js";
import type { HistoryRootLag } from "../mirror/history-root-lag.js";
import { isOperationId } from "../model/operation.js";
import { isOnDuty } from "../scheduler/duty.js";
import { BEHIND, type PeriodicWork } from "../scheduler/timetable.js";
import { obstacleAndRemedyOf } from "../storage/protocol/client-error.js";
import { committedName } from "../storage/protocol/names.js";
import { UnpublishedError } from "../storage/protocol/unpublished.js";
import { trim } from "../volume/allocator.js";
import { notPublished } from "../write/pipeline/published.js";
import { LeftIncidents } from "./left-incidents.js";
import { RedisIncidents } from "./redis-incidents.js";
import type { Components } from "./wiring/assembly.js";

/**
 * After a host restart, the journal is replayed to redo lost file changes. If some files cannot be written, the error
 * is kept in `notices.obstacles` under this key.
 */
const REPLAY = "replay";

/**
 * The background tasks of a replica. They clean up after dead replicas, resend changes that the index in Redis has
 * lost, compact the history, and remove expired files.
 */
export class BackgroundWork {
  constructor(
    private readonly components: Components,
    private readonly config: Config,
    private readonly log: Logger,
  ) {}

  /**
   * The functions of the periodic tasks, by their names in scheduler/table.ts. The tasks that affect the replica's
   * lifecycle, such as the heartbeat, are added in replica.ts.
   */
  get periodicWork() {
    const { components, log } = this;
    const { engine, restores, capturing, treeJobs, imports, verifier, mirror, rootLag, audit } = components;
    const { history } = engine;
    const deadlocks = new Deadlocks(engine.leases, this.config);
    const leftIncidents = new LeftIncidents(components, this.config);
    const redisIncidents = new RedisIncidents(components, this.config);
    const governor = governorOf(memory, this.config.memoryBytesMax, trim);
    if (memory.bytesMax < MEMORY_BYTES_MIN)
      log.warn({ budgetBytes: memory.bytesMax }, "the cgroup has too little memory for a replica under load");
    return {
      ...components.monitoring.periodicWork,
      "the governor of memory": () => governor.poll(),
      "reading the files of settings": () => components.files.poll(),
      "the check of open calls": () => components.server.calls.recheck(),
      "the search for deadlocks": async (signal) => {
        const ended = await deadlocks.detect(signal);
        if (ended > 0) log.info({ ended }, "broke deadlocks by ending waits");
      },
      "sealing of the audit trail": audit.trail && (() => this.sealAudit()),
      "completion of the audit trail": audit.trail && (() => this.completeAudit()),
      "the refill of the reserve": () => engine.reserve.fill(),
      "a checkpoint": () => engine.checkpointer.runIfDue(),
      "the note of a barrier": () => history.barrier.note(),
      "the end of an abandoned snapshot": () => history.snapshotting.cuts.endAbandoned(),
      compaction: async (signal) => (await history.runPeriodic(signal)) && BEHIND,
      "the merge of tiny packs": (signal) => history.mergeIfCrowded(signal),
      "the check of Redis' settings": () => components.redis.poll(),
      "the roll call in Redis": () => components.rollCall.check(),
      "the incidents of Redis": () => redisIncidents.check(),
      "pings to the lock servers": () => Promise.all(engine.leases.quorum.servers.map((each) => each.keepAlive())),
      "the check of the clock": () => this.checkClock(),
      "the check of the journal's name": () => engine.writer.keepName(),
      recovery: () => this.recoverOthers(),
      "the end of large transactions": () => this.endLarge(),
      "the lowering of modes": () => engine.volume.lowerModes?.(),
      "the publication of waiting changes": () => this.publishWaiting(),
      "the check of what a replay has left": () => this.checkReplay(),
      "resending to the index": () => this.resend(),
      "the budget of the index": (signal) => engine.budget.maintain(signal),
      "the takeover of restores": () => restores.poll(),
      "the takeover of captures": () => capturing.jobs.poll(),
      "the takeover of tree jobs": () => treeJobs.poll(),
      "the schedules of captures": (signal) => capturing.dueCaptures.poll(signal),
      "the incidents of alarms": () => capturing.alarms.poll(),
      "the takeover of counts": (signal) => capturing.alarmCounts.poll(signal),
      "the guard of the store": () => components.guard.check(),
      "the search for foreign names": (signal) => components.guard.searchForeign(signal),
      "the search for lost schedules": () => capturing.lostSchedules.check(),
      "the capture of old parents": async (signal) => (await engine.captures.oldParents.step(signal)) && BEHIND,
      "the incidents of ended replicas": () => leftIncidents.check(),
      "cleaning of archives": () => imports.clean(restores),
      "cleaning of uploads": () => this.cleanUploads(),
      "the check of free space": () => engine.reclaimer.poll(),
      "cleaning of locks": () => this.cleanLocks(),
      "cleaning of purges": () => PurgeNotes.removeOld(engine, engine.time.nowMs),
      verification: (signal) => components.headRepairs.run(signal).finally(() => verifier.runIfDue(signal)),
      "packing for the history root": rootLag && ((signal) => this.packForRoot(rootLag, signal)),
      "the check of the history root": rootLag && (() => rootLag.check()),
      "the check of the mirror": mirror && (() => mirror.poll()),
      "the repair of packs from the mirror": mirror && ((signal) => mirror.selfRepair.repairSuspects(signal)),
    } satisfies Partial<PeriodicWork>;
  }

  /**
   * Appends a seal to the audit trail: an entry with the latest hashes of the other replicas' audit logs, which makes
   * tampering detectable. Then removes expired entries. The first run also creates this replica's audit log.
   */
  private async sealAudit(): Promise<void> {
    const { audit, engine } = this.components;
    await audit.trail?.seal();
    const { segments, isEarly } = (await audit.trail?.retain(engine.time.nowMs)) ?? {};
    if (isEarly) this.log.warn({ segments }, "auditBytesMax removed audit entries that are younger than auditKeepMs");
  }

  private async packForRoot(rootLag: HistoryRootLag, signal: AbortSignal): Promise<unknown> {
    const { engine } = this.components;
    if (!engine.incarnation.hasEntered || !(await isOnDuty({ ...engine, limits: this.config })))
      return rootLag.resign();
    return await rootLag.pack(signal).catch((error: unknown) => {
      // Do not throw: that would open an incident which says that changes are refused.
      if (!signal.aborted) this.log.warn({ error: String(error) }, "packing for the history root failed");
      return BEHIND;
    });
  }

  private async completeAudit(): Promise<void> {
    const changes = await this.components.audit.completion.run();
    if (changes > 0) this.log.info({ changes }, "added the last changes of dead replicas to the audit trail");
  }

  async recoverOthers(): Promise<void> {
    const { rebuild, survivor } = this.components.engine;
    const rebuilt = await rebuild.runIfMissing();
    if (rebuilt) this.components.notices.rebuilt(rebuilt);
    const ended = await survivor.poll();
    if (ended.length === 0) return;
    this.log.info({ incarnations: ended }, "cleaned up after dead replicas");
  }

  private async endLarge(): Promise<void> {
    const { engine, notices } = this.components;
    await engine.large
      .resolveAbandoned((operation) => notices.published(operation))
      .catch((error: unknown) => {
        if (!(error instanceof UnpublishedError)) throw error;
        notices.unpublished(error.record.operation, notPublished(error));
      });
  }

  /**
   * Retries the committed changes of all replicas that are not yet published (visible in the tree), because the file
   * system refused the rename. Opens or closes their incidents accordingly.
   */
  private async publishWaiting(): Promise<void> {
    const { engine, notices } = this.components;
    const { volume, archive, waiting } = engine;
    for (const error of await waiting.retryAll()) notices.unpublished(error.record.operation, notPublished(error));
    for (const operation of [...notices.obstacles.keys()].filter(isOperationId)) {
      const isClaimed = claimOf(archive.manifests.known.manifest, operation)?.state === "committed";
      if (!isClaimed && !(await volume.isThere(volume.control(committedName(operation))))) notices.published(operation);
    }
  }

  /**
   * Keeps an incident open while there are files that the journal replay could not write. This only checks the files.
   * It does not try to write them again, because each attempt would copy their whole content.
   */
  private async checkReplay(): Promise<void> {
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

  private async resend(): Promise<void> {
    const records = await this.components.engine.resender.poll();
    if (records > 0) this.log.warn({ records }, "Redis had lost recent changes; they are indexed again");
  }

  private async checkClock(): Promise<void> {
    const { time, index } = this.components.engine;
    await time.check();
    // Ignore a failure. If Redis is unreachable, the heartbeat task already reports that.
    await index.membership.trust(time.nowMs).catch(() => undefined);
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
