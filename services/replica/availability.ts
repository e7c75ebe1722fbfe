import type { Logger } from "pino";
import type { Config } from "../config/config.js";
import {
  CutOffError,
  meaningOf,
  type SafeOperationError,
  SplitRedisError,
  VolumeUnavailableError,
} from "../errors/index.js";
import { pause, until, within } from "../model/async/waiting.js";
import { onExport } from "../monitoring/telemetry/gauges.js";
import { codeOf, ignoreRefusal } from "../volume/volume.js";
import type { ReplicaState } from "./state.js";
import type { Components } from "./wiring/assembly.js";

/**
 * How long a drain (graceful shutdown) waits to learn whether other replicas run. Without an answer it assumes that
 * they do.
 */
const PEERS_MS_MAX = 250;
/**
 * How long changes are still accepted after the HTTP/2 GOAWAY is sent, since clients may have sent them before
 * receiving it.
 */
const IN_FLIGHT_MS = 100;

/** How often a replica that cannot serve sends GOAWAY. A balancer sends it new callers until its checks have failed. */
const GO_AWAY_MS = 2_000;

const CONNECT_POLL_MS = 50;
/** A start counts as slow if the replica still refuses calls this long after it refused the first one. */
const QUICK_START_MS = 500;

/**
 * Tells callers and balancers whether to use this replica: by health, by GOAWAY, and by ending streams and jobs that
 * can resume on another replica.
 */
export class Availability {
  /** True from the end of the recovery until the drain. */
  isServing = false;
  private goAwayMs = Number.NEGATIVE_INFINITY;
  private isVolumeFull = false;
  /** A full history root refuses large contents. Small changes still go to the journal. */
  private isRootFull = false;
  private storeFailure: unknown;
  private beats = 0;
  private wasCutOff = false;
  private firstRefusalMs: number | undefined;

  constructor(
    private readonly components: Components,
    private readonly state: ReplicaState,
    private readonly config: Config,
    private readonly log: Logger,
  ) {
    onExport((observe) => {
      const { serving, takesChanges, storeReads, published, historyKeepsUp } = components.server.health.facts;
      observe("serving", Number(serving));
      const checks = { changes: takesChanges, store: storeReads, publication: published, history: historyKeepsUp };
      for (const [check, isServing] of Object.entries(checks)) observe("health", Number(isServing), { check });
    });
  }

  /** Whether other replicas work with a Redis that this one does not reach, or does not use. */
  get isCutOff(): boolean {
    return this.components.placement.isCutOff || this.components.rollCall.problem !== undefined;
  }

  cutOffError(): SafeOperationError {
    return this.components.rollCall.problem ? new SplitRedisError() : new CutOffError();
  }

  /** Recomputes the status that health checks return. */
  report(): void {
    const { server, placement, engine, rootLag } = this.components;
    const hasVolume = this.state.volumeAnswers && meaningOf(codeOf(this.storeFailure) ?? "") !== "disconnected";
    const storeReads = this.state.hasRecovered && hasVolume && this.storeFailure === undefined;
    // Stop serving only if this replica is cut off from a Redis that others reach. If Redis is down for all, they all
    // keep serving, so that reads still work.
    const serving = this.isServing && hasVolume && !this.isCutOff;
    const isWritable = engine.incarnation.hasEntered && !this.isVolumeFull;
    const takesChanges = serving && storeReads && placement.isConnected && isWritable && !this.state.refusal();
    const historyKeepsUp = !rootLag || !(rootLag.isBehind || this.isRootFull);
    server.health.set({ serving, takesChanges, storeReads, historyKeepsUp });
    // A failed health check closes no connection, so callers that have only a balancer's address would stay.
    if (serving || !this.isServing || performance.now() - this.goAwayMs < GO_AWAY_MS) return;
    this.goAwayMs = performance.now();
    server.shedConnections();
  }

  /**
   * The error for a call that arrives before recovery has finished. It tells the client how long to wait before a
   * retry. Behind a proxy (`front` is "trusted"), the delay is short, because the retry will probably reach another
   * replica. After QUICK_START_MS the longer default delay applies, so that a slow start does not exhaust the client's
   * retries.
   */
  startRefusal(): VolumeUnavailableError {
    this.firstRefusalMs ??= performance.now();
    const isBrief = this.config.front === "trusted" && performance.now() < this.firstRefusalMs + QUICK_START_MS;
    const what = "This replica starts: it recovers the volume, then awaits Redis.";
    return new VolumeUnavailableError(undefined, what, {}, undefined, isBrief ? 200 : undefined);
  }

  /** Checks free space, and that the manifest is readable: every read of the history begins with it. */
  async checkStore(): Promise<void> {
    const { archive, reserve } = this.components.engine;
    const [read, tree, root] = await Promise.allSettled([
      archive.manifests.current(),
      reserve.treeFreeBytes(),
      reserve.freeBytes(),
    ]);
    const isFull = (free: typeof tree) => free.status === "fulfilled" && free.value < this.config.inlineBytesMax;
    this.isVolumeFull = isFull(tree);
    this.isRootFull = isFull(root);
    this.storeFailure = read.status === "rejected" ? read.reason : undefined;
  }

  /**
   * Resolves once this replica is connected to the index. If the index's Redis server is down, the index first fails
   * over to another server. Throws RedisSettingError if running replicas use other servers.
   */
  async connect(): Promise<void> {
    const { placement, rollCall, redis, engine } = this.components;
    const { verdicts } = redis;
    await until({ pauseMs: CONNECT_POLL_MS }, async () => {
      await placement.check().catch(ignoreRefusal);
      await rollCall.assertShared();
      // A full server still serves reads, and a single one leaves no other choice.
      const isFull = verdicts.urls.length === 1 && verdicts.of(engine.index.line.url)?.failure?.code === "OOM";
      return (placement.isConnected || isFull) && engine.index.line.redis.status === "ready";
    });
    // Be visible to a replica that starts next. The periodic tasks repeat both steps, and report their failures.
    await rollCall
      .check()
      .then(() => this.components.peers.setConnected(placement.isConnected))
      .catch(() => undefined);
  }

  async beatInRedis(): Promise<void> {
    const { engine, redis } = this.components;
    // A command to a silent server would delay the next heartbeat on the volume.
    if (!redis.verdicts.works(engine.index.line.url)) return;
    await engine.index.beat(engine.incarnation.id, ++this.beats, 2 * this.config.incarnationDeadMs);
  }

  async checkRedis(): Promise<void> {
    const { placement, rollCall, redisReport, server, restores, capturing, treeJobs } = this.components;
    await placement.check();
    if (rollCall.problem) redisReport.failed("split of Redis", rollCall.problem);
    else redisReport.works("split of Redis");
    const { isCutOff } = this;
    if (!this.isServing || isCutOff === this.wasCutOff) return;
    this.report();
    if (isCutOff) this.log.error("this replica has lost Redis, which others reach; it sends its callers to them");
    else this.log.info("this replica is no longer cut off from Redis");
    // Close the port while cut off: a proxy such as nginx makes no health checks, and avoids a replica only if
    // connections fail.
    if (this.config.front === "trusted") await server.setListening(!isCutOff, this.config.drainMs);
    if (isCutOff) server.calls.endStreams(this.cutOffError());
    for (const jobs of [restores, capturing.jobs, treeJobs]) jobs.setYielding(isCutOff);
    this.wasCutOff = isCutOff;
  }

  /**
   * The first step of a drain: reports "not serving" and sends GOAWAY. A volume's only replica sends no GOAWAY and
   * keeps listening, since no other replica could serve its readers.
   */
  async sendCallersAway(): Promise<void> {
    const { server, peers } = this.components;
    const others = await within(PEERS_MS_MAX, peers.summary()).catch(() => undefined);
    this.isServing = false;
    this.report();
    if (others?.count === 0) return;
    void server.goAway();
    await pause(IN_FLIGHT_MS);
  }
}
