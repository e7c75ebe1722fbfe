import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import type { RpcRow } from "../access/rpc-table.js";
import type { DrainCounts } from "../api/dependencies.js";
import type { Config } from "../config/config.js";
import {
  DrainingError,
  IndexUnavailableError,
  OverloadedError,
  type SafeOperationError,
  VolumeUnavailableError,
} from "../errors/index.js";
import { retry, within } from "../model/async/waiting.js";
import type { PeriodicName } from "../scheduler/table.js";
import { Timetable } from "../scheduler/timetable.js";
import { toClientError } from "../storage/protocol/client-error.js";
import { RepairMark } from "../storage/recovery/repair-mark.js";
import { UnfinishedReplayError } from "../storage/recovery/unfinished.js";
import { orFromReserve } from "../volume/reserve/reserve-use.js";
import { stallDetector } from "../volume/stall-detector.js";
import { Availability } from "./availability.js";
import { BackgroundWork } from "./background-work.js";
import { Drain } from "./drain.js";
import type { ReplicaState } from "./state.js";
import { assemble, type Components } from "./wiring/assembly.js";

/** If recovery fails on a full volume, the pause before the retry is this many times the attempt's duration. */
const PAUSE_FACTOR = 10;

/**
 * The life of one replica:
 *
 *     built ──serve()──▶ recovering ──▶ serving ──drain()──▶ draining ──▶ stopping ──▶ closed
 *
 *   built        All parts exist, and the port is closed.
 *   recovering   The port is open, health says NOT_SERVING, and calls are refused. The volume is recovered first, which
 *                needs no Redis; then dead incarnations are resolved, and the index is completed.
 *   serving      Calls are answered. Only while the volume is `silent`, they are refused. So are changes while the
 *                recovery of a full or read-only volume is `unfinished`, and reads of what it has not restored.
 *   draining     Callers have got GOAWAY, if other replicas run. New changes are refused; calls under way go on.
 *   stopping     Changes that have not reached the journal stop. The others finish, and all reach the history root and
 *                the mirror.
 *   closed       The leases are released. The incarnation is closed, unless another replica has to clean up after it.
 *
 * A signal and DrainReplica begin to drain. `stop()` does the same, then waits for `closed` and ends reads and
 * connections. After a failed flush, or when another replica has declared this one dead, `leave` ends the process from
 * any state.
 */
export class Replica implements ReplicaState {
  /** Aborted when the replica begins to drain. */
  private readonly draining = new AbortController();
  /** Aborted when changes that have not reached the journal must stop. */
  private readonly stopping = new AbortController();
  /**
   * Aborted when no change is in progress any more. Heartbeats continue until then, or other replicas would declare
   * this one dead and abort its changes.
   */
  private readonly closing = new AbortController();
  /** Aborted when the last call is answered. */
  private readonly exiting = new AbortController();
  private isConnected = false;
  private recovered = false;
  private silent = false;
  /**
   * Set while a full or read-only volume keeps the journal replay from finishing. The replica then serves only reads.
   */
  private unfinished: UnfinishedReplayError | undefined;
  private takesChanges = false;
  private drained: Promise<DrainCounts> | undefined;
  private shutdown!: Drain;
  /** The newest note of a barrier for which another replica has woken this one. */
  private noting: Promise<void> | undefined;
  components!: Components;
  private availability!: Availability;
  private background!: BackgroundWork;
  private timetable!: Timetable;
  /** Background work, other than the periodic tasks, that ends when the replica drains. */
  private readonly ending: Promise<void>[] = [];

  private constructor(
    private readonly config: Config,
    private readonly log: Logger,
    readonly leave: (reason: string) => void,
    private readonly onDrained: () => void,
  ) {}

  /** Builds a replica, which `serve` then starts. `onDrained` is called when an administrator drains it. */
  static async start(
    config: Config,
    log: Logger,
    leave: (reason: string) => void,
    onDrained: () => void,
  ): Promise<Replica> {
    const replica = new Replica(config, log, leave, onDrained);
    replica.components = await assemble(config, log, replica);
    replica.availability = new Availability(replica.components, replica, config, log);
    replica.background = new BackgroundWork(replica.components, config, log);
    replica.shutdown = new Drain(replica.components, config, log);
    replica.timetable = replica.makeTimetable();
    return replica;
  }

  private makeTimetable(): Timetable {
    const { engine, notices } = this.components;
    const periodicWork = {
      ...this.background.periodicWork,
      heartbeat: () => this.beat(),
      "the check of Redis": () => this.availability.checkRedis(),
      "the check of the store": () => this.availability.checkStore(),
      "the claim of the keys in Redis": () => this.claimKeys(),
      "the check of the volume": () => {
        this.checkVolume();
        this.availability.report();
      },
    };
    const ends = { drain: this.draining.signal, close: this.closing.signal, exit: this.exiting.signal };
    const onFailed = (name: PeriodicName, error: unknown, isRepeat: boolean): void => {
      // A failed monitoring task opens no incident, and repeats of its failure are not logged.
      const isMonitoring = name in this.components.monitoring.periodicWork;
      if (!isMonitoring) notices.failed(error);
      if (!isMonitoring || !isRepeat) this.log.warn({ error: String(error) }, `${name} failed; it is tried again`);
    };
    return new Timetable(engine.scheduler, periodicWork, this.config, ends, onFailed);
  }

  get id(): string {
    return this.components.engine.incarnation.id;
  }

  get aborting(): AbortSignal {
    return this.stopping.signal;
  }

  get volumeAnswers(): boolean {
    return !this.silent;
  }

  get hasRecovered(): boolean {
    return this.recovered;
  }

  /** Recovers, then serves. Returns the addresses. */
  async serve(): Promise<string[]> {
    const { server, engine } = this.components;
    const { index, leases } = engine;
    // Start the heartbeat first, or other replicas could declare this one dead during a long recovery.
    await this.timetable.begin("built");
    // Listen before the recovery, which may take long, so that callers and health checks learn why it is not serving.
    const addresses = await server.listen(this.config.listen);
    if (this.config.healthListen !== undefined) await server.listenForHealth(this.config.healthListen);
    this.components.monitoring.start(addresses);
    this.components.notices.publication.subscribe((published) => server.health.set({ published }));
    const repair = new RepairMark(engine.volume);
    await repair.assertNotBegun();
    // Replay before waiting for Redis. The replay needs only the volume, and other programs may already be reading the
    // files.
    await this.replay();
    await this.components.redis.usable();
    await this.availability.connect();
    const { newVolume, keySpace } = this.components;
    await this.withRetries(() => newVolume.confirm(engine.volume, keySpace.volumeId, index.line.url));
    // Check that no other copy of the volume uses our Redis keys. This must precede the first heartbeat in Redis, which
    // later replicas take as proof of ownership.
    await this.claimKeys();
    await repair.clear(() => this.withRetries(() => index.invalidate()));
    this.isConnected = true;
    await leases.connected();
    await this.timetable.begin("connected");
    if (this.unfinished)
      this.ending.push(engine.scheduler.start("recovery of a full volume", () => this.takePartLater()));
    else await this.takePart();
    this.recovered = true;
    this.availability.isServing = !this.drained;
    this.availability.report();
    this.components.monitoring.announce();
    return addresses;
  }

  private async claimKeys(): Promise<void> {
    const { keySpace, newVolume, engine } = this.components;
    const reason = await keySpace.claim(engine.index, engine.incarnation.id);
    if (reason) this.leave(reason);
    else await newVolume.record(keySpace.volumeId, engine.index.line.url, keySpace.registrations);
  }

  /**
   * Replays the journals after a restart of the host. If a full or read-only volume prevents that, the error is kept in
   * `unfinished`.
   */
  private async replay(): Promise<void> {
    const { engine, notices } = this.components;
    try {
      const replayed = await orFromReserve(() => engine.replay.runIfNeeded());
      this.unfinished = undefined;
      if (!replayed) return;
      notices.replayed(replayed);
      this.log.info(replayed, "replayed after a restart of the host");
    } catch (error) {
      if (!(error instanceof UnfinishedReplayError)) throw error;
      this.unfinished = error;
      notices.failed(error);
      this.log.error({ error: error.message }, "the volume is not recovered yet; the replica tries again");
    }
  }

  /** Once the volume is recovered, starts accepting changes and cleaning up after dead replicas. */
  private async takePart(): Promise<void> {
    const { engine, mirror } = this.components;
    await this.withRetries(() => this.background.recoverOthers());
    // Earlier incarnations may have committed changes that they did not send to Redis. The index and watches need them.
    await this.withRetries(() => engine.tails.indexAll());
    // Start the audit trail and fill the reserved disk space before the first change is accepted.
    await this.timetable.begin("recovered");
    this.takesChanges = true;
    // A replica that sets a barrier (a synchronization point in the manifest) wakes the others, and waits until each
    // has acknowledged it. Acknowledge at once. If that fails, a periodic task retries and reports the error.
    engine.leases.woken.subscribe(() => {
      if (!this.closing.signal.aborted) this.noting = engine.history.barrier.note().catch(() => undefined);
    });
    await this.timetable.begin("serving");
    if (mirror) this.ending.push(mirror.closeAt(this.closing.signal));
  }

  /** Retries the replay while the replica serves only reads, then calls `takePart`. */
  private async takePartLater(): Promise<void> {
    try {
      for (let tookMs = 0; this.unfinished; ) {
        // Each failed attempt may write a lot of data. Scale the pause with its duration, to limit the disk load.
        const pauseMs = Math.max(this.config.heartbeatMs, PAUSE_FACTOR * tookMs);
        await sleep(pauseMs, undefined, { signal: this.draining.signal });
        const startMs = performance.now();
        await this.replay();
        tookMs = performance.now() - startMs;
      }
      await this.takePart();
      this.log.info("the volume is recovered, and the replica takes changes");
    } catch (error) {
      if (!this.draining.signal.aborted) this.leave(`the volume cannot be recovered: ${String(error)}`);
    }
  }

  refusalOf(row: RpcRow<object>, request: { readonly path?: string } | undefined): SafeOperationError | undefined {
    if (!this.recovered) return this.availability.startRefusal();
    if (this.availability.isCutOff && row.traffic === "watch") return this.availability.cutOffError();
    const { unfinished } = this;
    if (!unfinished || unfinished.paths.length === 0) return undefined;
    if (row.servedWhile === "healthy") return toClientError(unfinished) as SafeOperationError;
    return request?.path === undefined ? undefined : unfinished.refusalOf(request.path);
  }

  refusal(): SafeOperationError | undefined {
    if (this.draining.signal.aborted) return new DrainingError();
    if (this.unfinished) return toClientError(this.unfinished) as SafeOperationError;
    if (!this.takesChanges) return new IndexUnavailableError();
    if (this.availability.isCutOff) return this.availability.cutOffError();
    if (this.components.engine.announcer.isFull)
      return new OverloadedError({ what: "changes that Redis has not heard of", limit: this.config.indexBacklogMax });
    return this.components.redis.refusal;
  }

  /** Repeats `work` until Redis answers, because Redis may go away again while a replica starts. */
  private async withRetries(work: () => Promise<unknown>): Promise<void> {
    const mayPass = (error: unknown): boolean => {
      if (error instanceof IndexUnavailableError) this.log.warn({ error: error.message }, "the start waits for Redis");
      return error instanceof IndexUnavailableError;
    };
    await retry({ pauseMs: this.config.heartbeatMs }, mayPass, work);
  }

  private async beat(): Promise<void> {
    const { incarnation } = this.components.engine;
    const isAlive = await stallDetector.probe(() => incarnation.beat());
    if (!isAlive && !this.closing.signal.aborted) {
      this.leave(await this.components.guard.explain("this replica was declared dead by another replica"));
      return;
    }
    // Until Redis is connected, only the heartbeat on the volume is written.
    if (this.isConnected) await this.availability.beatInRedis();
  }

  /**
   * While the volume hangs, refuses new calls and fails those that are waiting for it. Only I/O threads are blocked,
   * not the event loop, so health checks are still answered (I14).
   */
  private checkVolume(): void {
    const isSilent = stallDetector.sample() > this.config.volumeSilentMs && this.recovered;
    if (isSilent === this.silent) return;
    this.silent = isSilent;
    const { server, notices } = this.components;
    if (isSilent) {
      this.log.error({ pending: stallDetector.pending }, "the volume does not answer; calls are refused until it does");
      notices.volumeSilent();
      server.calls.answerAll(new VolumeUnavailableError(new Error("it does not answer")));
    } else {
      this.log.info("the volume answers again");
      notices.volumeAnswers();
    }
  }

  onDrain(reason: string): void {
    this.log.info({ reason }, "an administrator drains this replica");
    this.onDrained();
  }

  drain(drainMs: number): Promise<DrainCounts> {
    this.drained ??= this.finishOrAbort(drainMs);
    return this.drained;
  }

  private async finishOrAbort(drainMs: number): Promise<DrainCounts> {
    const { draining, stopping } = this;
    await this.availability.sendCallersAway();
    const endBackground = async (): Promise<void> => {
      this.closing.abort();
      await Promise.all([this.timetable.ended(), this.noting, ...this.ending]);
    };
    const hasServed = this.takesChanges;
    return await this.shutdown.run(drainMs, { draining, stopping, hasServed, endBackground });
  }

  /** Drains, then closes everything, within a bounded time. Returns false when some work is left. */
  async stop(): Promise<boolean> {
    const { server, volume } = this.components;
    const { leases, index } = this.components.engine;
    await this.drain(this.config.drainMs);
    // Reads were still accepted during the drain. Stop that now, and give running reads the rest of the drain time.
    await server.close(this.shutdown.leftMs);
    const { trail } = this.components.audit;
    if (trail)
      await within(this.config.drainGraceMs / 2, trail.close()).catch((error: unknown) =>
        this.log.warn({ error: String(error) }, "another replica has to complete the audit trail"),
      );
    this.exiting.abort();
    await this.components.monitoring.close();
    leases.close();
    index.close();
    this.components.redis.close();
    const closed = await within(
      this.config.drainGraceMs,
      volume.close().then(() => true),
    ).catch(() => false);
    return closed && this.shutdown.isComplete;
  }
}
