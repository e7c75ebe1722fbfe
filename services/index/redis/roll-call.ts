import { until } from "../../model/async/waiting.js";
import type { IncarnationId } from "../../model/operation.js";
import { RedisSettingError } from "../../redis/examination.js";
import { beatMs, membersOf } from "../../storage/journal/members.js";
import type { Volume } from "../../volume/volume.js";
import type { Index } from "./index.js";
import type { ConnectedPeer, Peers } from "./peers.js";
import type { Placement, PlacementServers } from "./placement.js";

/** A peer's heartbeats count as evidence only if they are this far apart. */
const BEAT_MS_MIN = 1_000;
/** A peer that is missing for this many heartbeats may have made changes that this replica's index lacks. */
const BEATS_TO_REBUILD = 2;
const BEATS_TO_YIELD = 4;
/**
 * A replica that has yielded says until then that it reaches Redis. The other side needs ENTRY_BEATS and
 * BEATS_TO_REBUILD to notice the split.
 */
const BEATS_TO_WITHDRAW = 10;
/** An entry counts for this many of the reader's heartbeats. A promoted copy of a server has entries that only age. */
const ENTRY_BEATS = 3;
/** How long a start waits for the heartbeat of a missing peer, which may be dead. Later checks find a slower one. */
const START_BEAT_MS_MAX = 5_000;
const START_POLL_MS = 200;

interface RollCallParts {
  readonly volume: Volume;
  readonly own: IncarnationId;
  readonly index: Index;
  readonly servers: PlacementServers;
  readonly placement: Placement;
  readonly peers: Peers;
  readonly heartbeatMs: number;
  nameOf(incarnation: IncarnationId): Promise<string>;
}

/** A peer that says that it reaches Redis, but is not found there. */
interface Missing {
  readonly what: string;
  readonly beats: number;
  /** The last of those heartbeats by the volume's clock, and when it was seen by the monotonic one. */
  readonly beatMs: number;
  readonly seenMs: number;
}

/** The hash `replicas` of each server that works. */
type Rolls = ReadonlyMap<string, Readonly<Record<string, string>>>;

/**
 * Finds out whether this replica shares its index and a majority of its lock servers with its running peers. URLs cannot
 * show that, since one server has many names. So each replica enters itself in the hash `replicas` of all its servers,
 * as `<its heartbeat on the volume> <number of its lock servers> <roles of that server>`, and looks for the others.
 * If Redis has lost all entries of a replica, its heartbeat or the hash `members` must show that it shares the index.
 *
 * A replica that starts beside a missing peer is refused. Of two that already serve, the younger one yields. When a
 * split ends, the index is rebuilt, which gives it the other side's request ids (I5), and watchers a gap.
 */
export class RollCall {
  /** Why this replica must take no changes, and what to do. */
  problem: string | undefined;
  private missing = new Map<IncarnationId, Missing>();
  private mustRebuild = false;

  constructor(private readonly parts: RollCallParts) {
    parts.peers.isWithdrawn = true;
  }

  /** Call this at the start, also while the index is not found. Throws RedisSettingError. */
  async assertShared(): Promise<void> {
    const patienceMs = Math.min(START_BEAT_MS_MAX, 2 * Math.max(this.parts.heartbeatMs, BEAT_MS_MIN));
    await until({ pauseMs: START_POLL_MS }, async () => {
      if (!(await this.search())) return true;
      const problem = await this.problemAmong([...this.missing]);
      if (problem) throw new RedisSettingError(problem);
      if ([...this.missing.values()].every(({ seenMs }) => performance.now() - seenMs > patienceMs)) return true;
      // The peers may just be moving the index.
      return await this.parts.placement.check().catch(() => undefined);
    });
  }

  /** Call this at each heartbeat. */
  async check(): Promise<void> {
    const { own, index, peers } = this.parts;
    await this.enter();
    if (await this.search()) {
      if (this.mustRebuild) await index.invalidate();
      this.mustRebuild = false;
      this.problem = await this.problemAmong([...this.missing].filter(([id]) => id < own));
    }
    peers.isWithdrawn = [...this.missing].some(([id, { beats }]) => id < own && beats >= BEATS_TO_WITHDRAW);
  }

  private get key(): string {
    return this.parts.index.line.key("replicas");
  }

  private get working(): string[] {
    const { verdicts } = this.parts.servers;
    return verdicts.urls.filter((url) => verdicts.works(url));
  }

  private async enter(): Promise<void> {
    const { volume, own, servers, placement } = this.parts;
    const head = `${await beatMs(volume, own)} ${servers.redisUrls.length}`;
    const entryAt = (url: string): string =>
      `${head}${servers.redisUrls.includes(url) ? " lock" : ""}${url === placement.url ? " index" : ""}`;
    await Promise.allSettled(this.working.map((url) => servers.clientOf(url).hset(this.key, own, entryAt(url))));
  }

  /** Reads the entries, and removes those of ended replicas. */
  private async read(): Promise<Rolls> {
    const { volume, servers } = this.parts;
    const rolls = new Map<string, Record<string, string>>();
    await Promise.allSettled(
      this.working.map(async (url) => rolls.set(url, await servers.clientOf(url).hgetall(this.key))),
    );
    // A replica becomes a member before it enters itself, so the members are listed second.
    const members: string[] = await membersOf(volume);
    for (const [url, roll] of rolls) {
      const ended = Object.keys(roll).filter((id) => !members.includes(id));
      if (ended.length > 0)
        servers
          .clientOf(url)
          .hdel(this.key, ...ended)
          .catch(() => undefined);
    }
    return rolls;
  }

  /** Updates `missing`. Returns false if a server fails that may hold the index: nothing can be said then. */
  private async search(): Promise<boolean> {
    const { servers, placement, peers } = this.parts;
    const connected = await peers.connected();
    const rolls = await this.read();
    const { url } = placement;
    if (!(url ? [url] : servers.indexUrls).every((each) => rolls.has(each))) return false;
    const missing = new Map<IncarnationId, Missing>();
    for (const peer of connected) {
      const what = await this.unsharedWith(peer, rolls, url);
      if (!what) continue;
      const before = this.missing.get(peer.id);
      const next = { what, beats: before ? before.beats + 1 : 0, beatMs: peer.beatMs, seenMs: performance.now() };
      missing.set(peer.id, before && Math.abs(peer.beatMs - before.beatMs) < BEAT_MS_MIN ? before : next);
    }
    for (const [id, { beats }] of this.missing) this.mustRebuild ||= beats >= BEATS_TO_REBUILD && !missing.has(id);
    this.missing = missing;
    return true;
  }

  private async unsharedWith(peer: ConnectedPeer, rolls: Rolls, indexUrl: string | undefined) {
    const { servers, index, heartbeatMs } = this.parts;
    const { redisUrls } = servers;
    if (!indexUrl) return "index";
    const wordsAt = (url: string): string[] => rolls.get(url)?.[peer.id]?.split(" ") ?? [];
    if ([...rolls.keys()].every((url) => wordsAt(url).length === 0)) {
      const client = servers.clientOf(indexUrl);
      // `members` is written seldom, and a heartbeat may be evicted. A failure proves nothing.
      const asked = [client.hget(index.line.key("members"), peer.id), client.get(index.line.key(`alive:${peer.id}`))];
      return (await Promise.all(asked).catch(() => [true])).some(Boolean) ? undefined : "index";
    }
    const sinceMs = peer.beatMs - ENTRY_BEATS * Math.max(heartbeatMs, BEAT_MS_MIN);
    const uses = (url: string, role: string) => Number(wordsAt(url)[0]) >= sinceMs && wordsAt(url).includes(role);
    if (!uses(indexUrl, "index")) return "index";
    const shared = redisUrls.filter((url) => !rolls.has(url) || uses(url, "lock")).length;
    return 2 * shared > Math.max(redisUrls.length, Number(wordsAt(indexUrl)[1])) ? undefined : "lock servers";
  }

  private async problemAmong(missing: readonly [IncarnationId, Missing][]): Promise<string | undefined> {
    const found = missing.find(([, { beats }]) => beats >= BEATS_TO_YIELD);
    if (!found) return undefined;
    const { nameOf, own } = this.parts;
    return (
      this.problem ??
      `Replica ${await nameOf(own)} takes no changes: it does not share its ${found[1].what} in Redis with the running replica ${await nameOf(found[0])}. ` +
        "Give all replicas the same redisUrls and indexUrl, in the same order, or stop the wrong one. docs/reference/redis.md says how to replace a Redis server."
    );
  }
}
