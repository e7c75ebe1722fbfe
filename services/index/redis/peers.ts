import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import { beatMs, membersOf } from "../../storage/journal/members.js";
import { identityOf } from "../../storage/protocol/incarnation.js";
import { thisHost } from "../../volume/process.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { succeeded, type Volume } from "../../volume/volume.js";

const DIRECTORY = "redis";
const CONNECTED = "connected.";
const EPOCH = /^index\.[0-9]{10}\.[0-9a-f]{16}$/;
/** A replica that has missed this many heartbeats is ignored. */
const BEATS_MISSED_MAX = 3;

/** What this replica knows about its peers, the other running replicas of the volume. */
export interface PeerSummary {
  readonly count: number;
  /**
   * The time of the newest heartbeat among the peers that reach both the index and a majority of the lock servers; 0 if
   * no peer does.
   */
  readonly connectedMs: number;
}

export interface ConnectedPeer {
  readonly id: IncarnationId;
  /** Its last heartbeat, by the volume's clock. */
  readonly beatMs: number;
}

/**
 * What replicas tell each other about Redis, by empty files below `.safefile/redis/`. The volume is the one thing that
 * they still share when Redis fails.
 *
 * - `connected.<incarnation>`: that replica reaches Redis. It reports a loss by an unlink, which works on a full
 *   volume.
 * - `index.<number>.<nonce>`: an epoch of the index's placement. The highest name is current.
 */
export class Peers {
  /** While true, this replica does not say that it reaches Redis: its servers may not be those of its peers. */
  isWithdrawn = false;
  private isMarked = false;

  constructor(
    private readonly volume: Volume,
    private readonly own: IncarnationId,
    private readonly heartbeatMs: number,
  ) {}

  async summary(): Promise<PeerSummary> {
    const { volume, own } = this;
    const names = await this.names();
    // Use this replica's own heartbeat as the current time, so that all compared times come from the volume's clock.
    const sinceMs = (await beatMs(volume, own)) - BEATS_MISSED_MAX * this.heartbeatMs;
    const summary = { count: 0, connectedMs: 0 };
    for (const id of await membersOf(volume)) {
      const lastMs = await beatMs(volume, id);
      if (id === own || lastMs < sinceMs) continue;
      summary.count += 1;
      if (names.includes(CONNECTED + id)) summary.connectedMs = Math.max(summary.connectedMs, lastMs);
    }
    return summary;
  }

  /** The peers that say that they reach Redis, and are not known to be dead. */
  async connected(): Promise<ConnectedPeer[]> {
    const { volume, own } = this;
    const names = await this.names();
    const found: ConnectedPeer[] = [];
    for (const id of await membersOf(volume)) {
      if (id === own || !names.includes(CONNECTED + id)) continue;
      const identity = await identityOf(volume, id);
      if (!identity || !thisHost(volume.bootId).isProvenDead(identity))
        found.push({ id, beatMs: await beatMs(volume, id) });
    }
    return found;
  }

  async setConnected(reachesRedis: boolean): Promise<void> {
    const isConnected = reachesRedis && !this.isWithdrawn;
    if (isConnected === this.isMarked) return;
    if (isConnected) await this.removeMarksOfEnded();
    await (isConnected ? this.create(CONNECTED + this.own) : this.remove(CONNECTED + this.own));
    this.isMarked = isConnected;
  }

  /**
   * The newest epoch. Each move of the index to another Redis server starts an epoch; "" means that it has never moved.
   */
  async epoch(): Promise<string> {
    return (await this.epochs()).at(-1) ?? "";
  }

  async publish(epoch: string): Promise<void> {
    await orFromReserve(() => this.create(epoch));
    for (const name of [".", DIRECTORY]) await this.volume.syncDirectory(this.volume.control(name));
    for (const older of await this.epochs()) if (older < epoch) await this.remove(older);
  }

  private async removeMarksOfEnded(): Promise<void> {
    // List the `connected.*` files before the registered replicas (members). A replica registers before it creates its
    // file. So a listed file whose replica is not in the later list belongs to an ended replica, never to a starting
    // one.
    const marked = (await this.names()).map((name) => name.slice(CONNECTED.length)).filter(isIncarnationId);
    const members = await membersOf(this.volume);
    for (const id of marked) if (!members.includes(id)) await this.remove(CONNECTED + id);
  }

  private async epochs(): Promise<string[]> {
    return (await this.names()).filter((name) => EPOCH.test(name)).sort();
  }

  private async names(): Promise<string[]> {
    return (await this.volume.list(this.volume.control(DIRECTORY))) ?? [];
  }

  private async create(name: string): Promise<void> {
    const { volume } = this;
    await succeeded(volume.makeDirectory(volume.control(DIRECTORY)), ["EEXIST"]);
    await succeeded(volume.createWith(volume.control(`${DIRECTORY}/${name}`), "", false), ["EEXIST"]);
  }

  private async remove(name: string): Promise<void> {
    await succeeded(this.volume.unlink(this.volume.control(`${DIRECTORY}/${name}`)), ["ENOENT"]);
  }
}
