import { randomBytes } from "node:crypto";
import type { Redis } from "ioredis";
import { pause, waitFor } from "../../model/waiting.js";
import { ignoreRefusal } from "../../volume/volume.js";
import type { IndexConnection } from "./connection.js";
import type { Peers } from "./peers.js";

/** How often `check` is called. */
const CHECK_MS = 500;
/** How long the server of the index must be away before the index moves. A reconnect takes less. */
const MOVE_AFTER_MS = 1_500;
/**
 * How long a replica is without Redis before it counts as cut off. By then the others have noticed the failure if it
 * affects them, too.
 */
const CUT_OFF_AFTER_MS = 3_000;
/** A server whose last probe has failed gets this long, so that a frozen one does not delay each step of a move. */
const FAILING_WAIT_MS = 100;
/** The values of an epoch in the hash `placement`: before and after the old index on that server was invalidated. */
const CHOSEN = "chosen";
const ACTIVE = "active";

/** The Redis servers of a replica. */
export interface PlacementServers {
  /** The servers that may hold the index. With one, the index never moves. */
  readonly indexUrls: readonly string[];
  readonly redisUrls: readonly string[];
  /** A connection whose commands fail fast. */
  clientOf(url: string): Redis;
  /** Whether the server may evict any key. */
  evicts(url: string): boolean;
}

/**
 * Decides which Redis server holds the index, and moves the index when that server fails.
 *
 * A placement is an *epoch*: a name on the volume (`Peers`) that is also stored in the hash `placement` of one server.
 * So replicas agree on the server however they spell or order their URLs, and a server that returns with old data has
 * only an old epoch. Without an epoch the index is on the first server, as in all versions before 0.5.
 *
 * A replica begins a new epoch when it has lost the index, reaches a majority of the servers, and no running replica
 * reaches the index. If another one does, this replica is *cut off*, and sends its callers away. If two replicas begin
 * an epoch at once, all end up with the higher one. While an older replica runs, the index moves only to the first
 * server.
 *
 * Invariant (I5): a replica that has used one placement uses the next only after it has stopped using the first, and
 * has then invalidated the next. So a rebuild from the volume begins after all that the replica has sent to the old
 * server or learned from it, however late it follows. Until it follows, its old index only lacks the newest changes of
 * the others. A change finds those, with their request ids, between the baton and the indexed head.
 */
export class Placement {
  /** Whether this replica reaches the index and a majority of the lock servers. */
  isConnected = false;
  /** Whether this replica has lost Redis while another one still reaches it. */
  isCutOff = false;
  /** The newest epoch seen, and the one whose server is in use. */
  private epoch = "";
  private attached: string | undefined;
  private readonly failing = new Set<string>();
  private hasUsedIndex = false;
  /** When this replica lost Redis, and `PeerSummary.connectedMs` of that time. */
  private loss: { readonly sinceMs: number; readonly connectedMs: number } | undefined;

  constructor(
    private readonly connection: IndexConnection,
    private readonly servers: PlacementServers,
    private readonly peers: Peers,
    /** Called when this replica has followed the index to another server. */
    private readonly onMoved: (url: string) => void,
  ) {
    if (this.isMovable) connection.detach();
    else this.attached = "";
  }

  private get isMovable(): boolean {
    return this.servers.indexUrls.length > 1;
  }

  /** Probes the servers once, and follows or moves the index. Calls must not overlap. */
  async check(): Promise<void> {
    const { connection, peers, isMovable } = this;
    const { indexUrls, redisUrls } = this.servers;
    const beganMs = performance.now();
    if (isMovable) await this.readEpoch();
    const answers = await this.probe();
    if (this.attached !== this.epoch) await this.follow(answers);
    const hasMajority = redisUrls.filter((url) => answers.has(url)).length > redisUrls.length / 2;
    const hasIndex = this.attached === this.epoch && answers.has(connection.url);
    // A server that has restarted empty remains the index server. Store the epoch there again, so that starting
    // replicas find it.
    if (hasIndex && this.epoch && answers.get(connection.url) === null) await this.activate(connection.url, true);
    this.isConnected = hasIndex && hasMajority;
    if (this.isConnected) {
      this.loss = undefined;
      this.isCutOff = false;
      connection.expectsRecovery = isMovable;
      await peers.setConnected(true).catch(ignoreRefusal);
      const [first = ""] = indexUrls;
      if (connection.url !== first && answers.has(first) && (await peers.summary()).isAnyOld)
        await this.moveTo([first]);
      return;
    }
    connection.expectsRecovery &&= hasMajority;
    await peers.setConnected(false);
    const { connectedMs, isAnyOld } = await peers.summary();
    this.loss ??= { sinceMs: beganMs, connectedMs };
    const awayMs = beganMs - this.loss.sinceMs;
    const targets = indexUrls.slice(0, isAnyOld ? 1 : undefined).filter((url) => answers.has(url));
    // Require a heartbeat after the loss: a peer that died together with the server still has its `connected` file.
    this.isCutOff = connectedMs > this.loss.connectedMs && awayMs >= CUT_OFF_AFTER_MS;
    connection.expectsRecovery = isMovable && hasMajority && targets.length > 0 && !this.isCutOff;
    if (connection.expectsRecovery && connectedMs === 0 && awayMs >= MOVE_AFTER_MS) await this.moveTo(targets);
  }

  private async readEpoch(): Promise<void> {
    const epoch = await this.peers.epoch();
    // Another program has removed the epoch's file, so write it again.
    if (epoch < this.epoch) await this.peers.publish(this.epoch);
    if (epoch <= this.epoch) return;
    this.epoch = epoch;
    this.connection.detach();
  }

  /** The servers that answer, each with what it has for the newest epoch. */
  private async probe(): Promise<Map<string, string | null>> {
    const { indexUrls, redisUrls } = this.servers;
    const answers = new Map<string, string | null>();
    const ask = async (url: string): Promise<void> => {
      try {
        answers.set(url, await this.servers.clientOf(url).hget(this.connection.key("placement"), this.epoch));
        this.failing.delete(url);
      } catch {
        this.failing.add(url);
      }
    };
    const urls = [...new Set([...indexUrls, ...redisUrls])];
    await Promise.all(urls.map((url) => (this.failing.has(url) ? waitFor(ask(url), FAILING_WAIT_MS) : ask(url))));
    return new Map(answers);
  }

  private async follow(answers: ReadonlyMap<string, string | null>): Promise<void> {
    const { indexUrls } = this.servers;
    const url = this.epoch ? indexUrls.find((each) => answers.get(each)) : indexUrls[0];
    if (url === undefined) return;
    if (this.epoch && !(await this.activate(url, this.hasUsedIndex || answers.get(url) !== ACTIVE))) return;
    // Wait for the other replicas to follow: each invalidates the new index, which would restart a rebuild.
    if (this.hasUsedIndex) await pause(CHECK_MS);
    this.connection.attach(url);
    this.attached = this.epoch;
    if (this.hasUsedIndex) this.onMoved(url);
    this.hasUsedIndex = true;
  }

  /** Marks the epoch as active on a server. Returns false when the server has failed meanwhile. */
  private async activate(url: string, invalidates: boolean): Promise<boolean> {
    const { key } = this.connection;
    const redis = this.servers.clientOf(url);
    try {
      // Deleting the claim `rebuilder` keeps a running rebuild from marking the index ready.
      if (invalidates) await redis.del(key("ready"), key("rebuilder"));
      await redis.hset(key("placement"), this.epoch, ACTIVE);
      return true;
    } catch {
      return false;
    }
  }

  /** Begins an epoch on the first of `targets` that takes a write. The next check follows it. */
  private async moveTo(targets: readonly string[]): Promise<void> {
    const number = Number(this.epoch.split(".")[1] ?? 0) + 1;
    const epoch = `index.${String(number).padStart(10, "0")}.${randomBytes(8).toString("hex")}`;
    for (const url of targets.filter((each) => !this.servers.evicts(each))) {
      const [chosen] = await Promise.allSettled([
        this.servers.clientOf(url).hset(this.connection.key("placement"), epoch, CHOSEN),
      ]);
      if (chosen.status === "rejected") continue;
      if ((await this.peers.epoch()) === this.epoch) await this.peers.publish(epoch);
      return;
    }
  }
}
