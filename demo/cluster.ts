import { mkdir } from "node:fs/promises";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { SafefileClient } from "@safefile/client";
import type { Cleanup } from "../test/support/cleanup.js";
import { type OtlpSink, startOtlpSink } from "../test/support/otlp.js";
import { type Redis, startRedis } from "../test/support/redis.js";
import { type Replica, startReplica } from "../test/support/replica.js";

/** Shorter than the default of 10 s, so that nobody has to wait long for the leases of a killed replica. */
export const LEASE_MS = 2_000;

const SETTINGS = { SAFEFILE_LEASE_MS: String(LEASE_MS), SAFEFILE_HEARTBEAT_MS: "500" };

/** Clients repeat their calls with the same request id for this long, which is enough for a lease to end. */
const RETRY = { attemptsMax: 100, timeMsMax: 30_000, backoffMsMin: 50, backoffMsMax: 500 };

/** Two replicas, A and B, on this machine. They serve one volume, share one Redis, and keep a mirror. */
export class Cluster {
  private constructor(
    readonly volume: string,
    readonly mirrorUrl: string,
    readonly redis: Redis,
    readonly sink: OtlpSink,
    public a: Replica,
    public b: Replica,
    private readonly cleanup: Cleanup,
  ) {}

  static async start(cleanup: Cleanup, volume: string, mirror: string): Promise<Cluster> {
    await mkdir(mirror);
    const mirrorUrl = pathToFileURL(mirror).href;
    const env = { ...SETTINGS, SAFEFILE_MIRROR_URL: mirrorUrl };
    const sink = await startOtlpSink({ cleanup });
    const redis = await startRedis({ cleanup, appendonly: true });
    const start = () => startReplica({ cleanup, volume, redis: [redis.url], env });
    const [a, b] = await Promise.all([start(), start()]);
    return new Cluster(volume, mirrorUrl, redis, sink, a, b, cleanup);
  }

  /** Starts a replica again at its address, as a new incarnation. B then exports its traces. */
  async startAgain(name: "a" | "b"): Promise<void> {
    const { volume, cleanup, redis, sink } = this;
    const own = { SAFEFILE_LISTEN: this[name].address, ...(name === "b" && sink.env) };
    const env = { ...SETTINGS, SAFEFILE_MIRROR_URL: this.mirrorUrl, ...own };
    this[name] = await startReplica({ cleanup, volume, redis: [redis.url], env });
  }

  /** Starts replica A again on a rebuilt volume, which the old mirror would refuse. */
  async startA(): Promise<void> {
    const { volume, cleanup, redis } = this;
    this.a = await startReplica({ cleanup, volume, redis: [redis.url], env: SETTINGS });
  }

  /** A client of one replica. With a second one given, it continues there when the first is gone. */
  client(first: Replica, second?: Replica): SafefileClient {
    const address = second ? `ipv4:${first.address},${second.address}` : first.address;
    const client = new SafefileClient({ address, retry: RETRY });
    this.cleanup.defer(() => client.close());
    return client;
  }

  /** The path of a file of the volume on this machine. */
  local(relative: string): string {
    return path.join(this.volume, relative);
  }
}
