import { SafefileClient } from "@safefile/client";
import type { Cleanup } from "../support/cleanup.js";
import { type Redis, startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

/** Short terms, so that many rounds fit into a test. The promises do not depend on them. */
const SETTINGS = { heartbeatMs: 250, incarnationDeadMs: 20_000, leaseMs: 1_000, logLevel: "warn" };

/** Callers that load a small machine leave little time for a replica that starts. */
const READY_MS_MAX = 90_000 * Number(process.env.SLOWNESS || 1);

const NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --import ${new URL("./fast-path-counter.js", import.meta.url)}`;

export interface Running {
  readonly replica: Replica;
  readonly client: SafefileClient;
}

/** Where a replica runs. */
export interface Placement {
  /** The directory where it sees the volume. */
  readonly volume: string;
  /** The main module of another version. */
  readonly main?: string;
  /** The beginning of the command that runs it. */
  readonly under?: readonly string[];
  /**
   * For a replica in another network namespace: the Unix sockets of Redis, the same for all placements, and its own.
   */
  readonly sockets?: { readonly redis: string; readonly own: string };
}

/** Replicas over one volume and one Redis, with a client for each. */
export class Cluster {
  readonly running: Running[] = [];
  private readonly started: Replica[] = [];

  private constructor(
    private readonly cleanup: Cleanup,
    readonly redis: Redis,
    private readonly config: Readonly<Record<string, unknown>>,
    /** Replicas take these placements in turn. */
    private readonly places: readonly Placement[],
  ) {}

  /** Starts replicas over a new volume, or over the given directory or placements. */
  static async start(
    cleanup: Cleanup,
    replicas: number,
    config: Readonly<Record<string, unknown>> = {},
    where?: string | readonly Placement[],
  ): Promise<Cluster> {
    const places = typeof where === "object" ? where : [{ volume: where ?? (await tempVolume(cleanup)) }];
    const redis = await startRedis({ cleanup, socket: places[0]?.sockets?.redis });
    const cluster = new Cluster(cleanup, redis, { ...SETTINGS, ...config }, places);
    for (let at = 0; at < replicas; at++) await cluster.add();
    return cluster;
  }

  /** The volume as the first replica sees it. */
  get volume(): string {
    return this.placeOf(0).volume;
  }

  private placeOf(at: number): Placement {
    return this.places[at % this.places.length] as Placement;
  }

  get clients(): readonly SafefileClient[] {
    return this.running.map(({ client }) => client);
  }

  /** How many changes the fast path's thread has finished at least, in all replicas so far. */
  get onFastPath(): number {
    const countOf = (replica: Replica) => Number([...replica.logs().matchAll(/"onLane":(\d+)/g)].at(-1)?.[1] ?? 0);
    return this.started.reduce((sum, replica) => sum + countOf(replica), 0);
  }

  /** Begins to start a replica that may be killed before it is ready. */
  start(): { kill(): Promise<unknown> } {
    const kill = new AbortController();
    const started = this.spawn(kill.signal).catch((error: unknown) => error);
    return {
      kill: () => {
        kill.abort();
        return started;
      },
    };
  }

  private async spawn(kill?: AbortSignal): Promise<Replica> {
    const { cleanup, volume, redis, config } = this;
    const env = { SAFEFILE_LOG_LEVEL: "info" };
    const replica = await startReplica({ cleanup, volume, redis: [redis.url], config, env, ...(kill ? { kill } : {}) });
    return replica;
  }

  /** Starts a replica, in place of the one at `at` if given, and with other settings if given. */
  async add(at = this.running.length, other: Readonly<Record<string, unknown>> = {}): Promise<Running> {
    const { cleanup, redis } = this;
    const config = { ...this.config, ...other };
    const { sockets, ...place } = this.placeOf(at);
    const replica = await startReplica({
      cleanup,
      ...place,
      redis: [sockets?.redis ?? redis.url],
      config,
      env: { NODE_OPTIONS, SAFEFILE_LOG_LEVEL: "info", ...(sockets && { SAFEFILE_LISTEN: `unix:${sockets.own}` }) },
      readyMsMax: READY_MS_MAX,
    });
    this.started.push(replica);
    // The client makes no repeats, because the test must see every answer.
    const client = this.cleanup.closing(new SafefileClient({ address: replica.address, retry: { attemptsMax: 1 } }));
    this.running[at]?.client.close();
    this.running[at] = { replica, client };
    return { replica, client };
  }
}
