import type { Logger } from "pino";
import type { Config } from "../config/config.js";
import { CutOffError, meaningOf, redisFailureIn, VolumeUnavailableError } from "../errors/index.js";
import { pause, until, within } from "../model/async/waiting.js";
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
  /**
   * False if the Redis server of the index has refused the last heartbeat write. A server that is out of memory still
   * answers probes, so only a write reveals the problem.
   */
  private indexTakesWrites = true;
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
  ) {}

  /** Recomputes the status that health checks return. */
  report(): void {
    const { server, placement, engine, rootLag } = this.components;
    const hasVolume = this.state.volumeAnswers && meaningOf(codeOf(this.storeFailure) ?? "") !== "disconnected";
    const storeReads = this.state.hasRecovered && hasVolume && this.storeFailure === undefined;
    // Stop serving only if this replica is cut off from a Redis that others reach. If Redis is down for all, they all
    // keep serving, so that reads still work.
    const serving = this.isServing && hasVolume && !placement.isCutOff;
    const hasRedis = placement.isConnected && this.indexTakesWrites;
    const isWritable = engine.incarnation.hasEntered && !this.isVolumeFull;
    const takesChanges = serving && storeReads && hasRedis && isWritable && !this.state.refusal();
    const historyKeepsUp = !rootLag || !(rootLag.isBehind || this.isRootFull);
    server.health.set({ serving, takesChanges, storeReads, historyKeepsUp });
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
   * over to another server.
   */
  async connect(): Promise<void> {
    const { placement, engine } = this.components;
    await until({ pauseMs: CONNECT_POLL_MS }, async () => {
      await placement.check().catch(ignoreRefusal);
      return placement.isConnected && engine.index.line.redis.status === "ready";
    });
  }

  async beatInRedis(): Promise<void> {
    const { engine, notices } = this.components;
    try {
      await engine.index.beat(engine.incarnation.id, ++this.beats, 2 * this.config.incarnationDeadMs);
    } catch (error) {
      this.indexTakesWrites = !redisFailureIn(error)?.isReply;
      notices.indexAway(error);
      throw error;
    }
    this.indexTakesWrites = true;
    notices.indexAnswers();
  }

  async checkRedis(): Promise<void> {
    const { placement, server, restores, capturing, treeJobs } = this.components;
    await placement.check();
    const { isCutOff } = placement;
    if (!this.isServing || isCutOff === this.wasCutOff) return;
    this.report();
    if (isCutOff) this.log.error("this replica has lost Redis, which others reach; it sends its callers to them");
    else this.log.info("this replica is no longer cut off from Redis");
    // Close the port while cut off: a proxy such as nginx makes no health checks, and avoids a replica only if
    // connections fail.
    if (this.config.front === "trusted") await server.setListening(!isCutOff, this.config.drainMs);
    if (isCutOff) server.calls.endStreams(new CutOffError());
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
