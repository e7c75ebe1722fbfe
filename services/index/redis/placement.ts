import { randomBytes } from "node:crypto";
import type { Redis } from "ioredis";
import { pause } from "../../model/async/waiting.js";
import type { Verdicts } from "../../redis/verdicts.js";
import { ignoreRefusal } from "../../volume/volume.js";
import type { IndexConnection } from "./connection.js";
import type { Peers } from "./peers.js";

/** How often `check` is called. */
const CHECK_MS = 500;
/**
 * How long the index's Redis server must fail before the index moves to another server. This is longer than
 * an ordinary reconnect.
 */
const MOVE_AFTER_MS = 1_500;
/**
 * How long a replica must be without Redis before it may conclude that it alone is cut off. If the failure affects the
 * other replicas too, they have reported it by then.
 */
const CUT_OFF_AFTER_MS = 3_000;
/**
 * The states of an epoch (one placement of the index on a server) in that server's hash `placement`. An epoch is CHOSEN
 * first, and becomes ACTIVE once any stale index on the server has been invalidated.
 */
const CHOSEN = "chosen";
const ACTIVE = "active";

/** The Redis servers of a replica. */
export interface PlacementServers {
  /** The servers that may hold the index. With one, the index never moves. */
  readonly indexUrls: readonly string[];
  readonly redisUrls: readonly string[];
  readonly verdicts: Verdicts;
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
 * only an old epoch. Without an epoch the index is on the first server.
 *
 * A replica begins a new epoch when it has lost the index, reaches a majority of the servers, and no running replica
 * reaches the index. If another replica still reaches the index, this replica is *cut off*, and sends its callers to
 * the others. If two replicas begin an epoch at once, all end up with the higher one.
 *
 * Invariant (I5): a move loses no request id. A replica first stops using the old server, then invalidates the index on
 * the new server, and only then uses it. So however late a replica switches, the new index is rebuilt from the volume
 * after that replica's last use of the old index. Until it switches, its old index lacks only the newest changes of
 * other replicas. A change still finds those on the volume, because it walks its path's records back to the last
 * indexed revision.
 */
export class Placement {
  /** Whether this replica reaches the index and a majority of the lock servers. */
  isConnected = false;
  /** Whether this replica has lost Redis while another one still reaches it. */
  isCutOff = false;
  /** `epoch` is the newest epoch seen. `attached` is the epoch whose server this replica uses. */
  private epoch = "";
  private attached: string | undefined;
  private hasUsedIndex = false;
  /** When this replica lost Redis, and the newest heartbeat of a connected peer at that moment. */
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

  /** The server of the index; undefined while this replica has not found it. */
  get url(): string | undefined {
    return this.attached === this.epoch ? this.connection.url : undefined;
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
      return;
    }
    connection.expectsRecovery &&= hasMajority;
    await peers.setConnected(false);
    const { connectedMs } = await peers.summary();
    this.loss ??= { sinceMs: beganMs, connectedMs };
    const awayMs = beganMs - this.loss.sinceMs;
    const targets = indexUrls.filter((url) => answers.has(url));
    // Count a peer as connected only if it has sent a heartbeat since the loss. A peer that died together with the
    // server is still marked as connected on the volume.
    this.isCutOff = connectedMs > this.loss.connectedMs && awayMs >= CUT_OFF_AFTER_MS;
    connection.expectsRecovery = isMovable && hasMajority && targets.length > 0 && !this.isCutOff;
    if (connection.expectsRecovery && connectedMs === 0 && awayMs >= MOVE_AFTER_MS) await this.moveTo(targets);
  }

  private async readEpoch(): Promise<void> {
    const epoch = await this.peers.epoch();
    // Epochs only grow. If the volume shows an older epoch, another program has removed the file, so write it again.
    if (epoch < this.epoch) await this.peers.publish(this.epoch);
    if (epoch <= this.epoch) return;
    this.epoch = epoch;
    this.connection.detach();
  }

  /** Maps each server that works to its state for the newest epoch: CHOSEN, ACTIVE, or null if it lacks the epoch. */
  private async probe(): Promise<Map<string, string | null>> {
    const { servers, connection, epoch } = this;
    const { verdicts } = servers;
    await verdicts.renew();
    const answers = new Map<string, string | null>();
    const ask = async (url: string) =>
      answers.set(url, epoch ? await servers.clientOf(url).hget(connection.key("placement"), epoch) : null);
    await Promise.allSettled(verdicts.urls.filter((url) => verdicts.works(url)).map(ask));
    return answers;
  }

  private async follow(answers: ReadonlyMap<string, string | null>): Promise<void> {
    const { indexUrls } = this.servers;
    const url = this.epoch ? indexUrls.find((each) => answers.get(each)) : indexUrls[0];
    if (url === undefined) return;
    if (this.epoch && !(await this.activate(url, this.hasUsedIndex || answers.get(url) !== ACTIVE))) return;
    // Give the other replicas one check interval to switch too. Each replica invalidates the new index when it
    // switches, so a rebuild that began now would only have to start over.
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
      // Deleting `ready` marks the index as incomplete. Also delete `rebuilder`, the lock of a running rebuild, so that
      // this rebuild cannot set `ready` again.
      if (invalidates) await redis.del(key("ready"), key("rebuilder"));
      await redis.hset(key("placement"), this.epoch, ACTIVE);
      return true;
    } catch {
      return false;
    }
  }

  /** Begins an epoch on the first of `targets` that accepts a write. The next `check` switches to that server. */
  private async moveTo(targets: readonly string[]): Promise<void> {
    const number = Number(this.epoch.split(".")[1] ?? 0) + 1;
    for (const url of targets.filter((each) => !this.servers.evicts(each))) {
      // Each server gets a name of its own. A write whose answer was lost may have happened, and with one epoch on two
      // servers, replicas would use two indexes.
      const epoch = `index.${String(number).padStart(10, "0")}.${randomBytes(8).toString("hex")}`;
      const [chosen] = await Promise.allSettled([
        this.servers.clientOf(url).hset(this.connection.key("placement"), epoch, CHOSEN),
      ]);
      if (chosen.status === "rejected") continue;
      if ((await this.peers.epoch()) === this.epoch) await this.peers.publish(epoch);
      return;
    }
  }
}
