import assert from "node:assert/strict";
import { SafefileClient } from "@safefile/client";
import { Redis as RedisClient } from "ioredis";
import { AdminService } from "#gen/admin_service_pb.js";
import { until, waitFor } from "../../services/model/async/waiting.js";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import type { Cleanup } from "../support/cleanup.js";
import { giveToOrdinaryUser, ORDINARY_USER } from "../support/ordinary-user.js";
import { type Redis, startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { CELLS, type CellName } from "../tour/cell.js";
import type { Names } from "./names.js";

export const THREE = [0, 1, 2] as const;

/** Where a replica listens, and by which address it reaches Redis. So its packets can be told from the others'. */
export const hostOf = (replica: number): string => `127.0.1.${replica + 1}`;
export const redisHostOf = (replica: number): string => `127.0.2.${replica + 1}`;
const redisPortOf = (server: number): number => 6380 + server;
/** The number of a host to which a replica can move. */
export const SPARE_HOST = 3;
const HOSTS = [...THREE, SPARE_HOST];
const movedRedisHostOf = (host: number): string => `127.0.3.${host + 1}`;
const redisNameOf = (server: number, host: number): string => `redis-${server}.host-${host}.test`;
/** Has an address for each replica, as a headless Service does. */
const REPLICAS_NAME = "replicas.test";
export const NAMED_ADDRESS = `${REPLICAS_NAME}:7420`;

/** The grace period of Kubernetes. A drain may take all of `drainMs` while a standby waits. */
const STOP_MS_MAX = 30_000;

export interface SiteOptions {
  /** With them, replicas and Redis servers have names, and can move. */
  readonly names?: Names | undefined;
  readonly hasMetrics?: boolean;
}

async function mountVolume(cleanup: Cleanup): Promise<readonly string[]> {
  const cell = (process.env.ON || "ext4") as CellName;
  // The uploads of a whole trial would fill the tour's tight disk.
  if (cell === "ext4" && !whyNoDisk("ext4")) return [SmallDisk.make(cleanup, "ext4", { sizeMiB: 4096 }).live];
  return (await CELLS[cell](cleanup)).mounts;
}

/** Three replicas of an ordinary user, and three Redis servers. Their ports are fixed, so it needs its own network. */
export class Site {
  /** The host of each replica. */
  private readonly hosts: number[] = [...THREE];
  readonly replicas: Replica[] = [];
  readonly redis: Redis[] = [];

  private constructor(
    readonly cleanup: Cleanup,
    /** Where the hosts see the volume. */
    private readonly mounts: readonly string[],
    private readonly config: Readonly<Record<string, unknown>>,
    private readonly options: SiteOptions,
  ) {}

  static async start(cleanup: Cleanup, config: object, options: SiteOptions = {}): Promise<Site> {
    const site = new Site(cleanup, await mountVolume(cleanup), { ...config }, options);
    options.names?.set(REPLICAS_NAME, THREE.map(hostOf));
    for (const at of THREE) site.nameRedis(at, redisHostOf);
    giveToOrdinaryUser(site.volume);
    for (const at of THREE) await site.startRedis(at);
    for (const at of THREE) await site.startReplica(at);
    return site;
  }

  get volume(): string {
    return this.mounts[0]!;
  }

  get addresses(): string[] {
    return this.hosts.map((host) => `${hostOf(host)}:7420`);
  }

  get metricsAddresses(): string[] {
    return this.hosts.map((host) => `${hostOf(host)}:9464`);
  }

  async startRedis(at: number): Promise<void> {
    const args = [
      "--bind",
      "127.0.0.1",
      ...HOSTS.map(redisHostOf),
      ...HOSTS.map(movedRedisHostOf),
      "--protected-mode",
      "no",
    ];
    this.redis[at] = await startRedis({ cleanup: this.cleanup, port: redisPortOf(at), args });
  }

  async startReplica(at: number): Promise<void> {
    const { cleanup, mounts, config } = this;
    const volume = mounts[at % mounts.length]!;
    const { names, hasMetrics } = this.options;
    const host = this.hosts[at]!;
    const redis = THREE.map(
      (server) => `redis://${names ? redisNameOf(server, host) : redisHostOf(host)}:${redisPortOf(server)}`,
    );
    const env = {
      SAFEFILE_LISTEN: this.addresses[at]!,
      ...(hasMetrics && { SAFEFILE_METRICS_LISTEN: this.metricsAddresses[at]! }),
    };
    this.replicas[at] = await startReplica({
      cleanup,
      volume,
      redis,
      config,
      env,
      uid: ORDINARY_USER.uid,
    });
  }

  /** Throws when the replica has to be killed. */
  async stopReplica(at: number): Promise<void> {
    const replica = this.replicas[at]!;
    replica.signal("SIGTERM");
    if (await waitFor(replica.exited, STOP_MS_MAX)) return;
    await replica.kill();
    throw new Error(`${this.addresses[at]} did not stop:\n${replica.logs().slice(-6_000)}`);
  }

  /** Starts a replica that has ended on another host. */
  async moveReplica(at: number, host: number): Promise<void> {
    this.hosts[at] = host;
    await this.startReplica(at);
    this.options.names!.set(REPLICAS_NAME, this.hosts.map(hostOf));
  }

  /** Starts a Redis server that has ended, and gives its name another address. */
  async moveRedis(at: number): Promise<void> {
    await this.startRedis(at);
    this.nameRedis(at, movedRedisHostOf);
  }

  private nameRedis(at: number, addressFor: (host: number) => string): void {
    for (const host of HOSTS) this.options.names?.set(redisNameOf(at, host), [addressFor(host)]);
  }

  async askRedis(at: number, command: string, ...args: string[]): Promise<unknown> {
    const client = new RedisClient(this.redis[at]!.url);
    return await client.call(command, ...args).finally(() => client.disconnect());
  }

  async indexServer(): Promise<number> {
    const index = (await this.redisSeenBy(0)).find(({ role }) => role.includes("index"));
    return THREE.find((at) => index?.address.includes(`:${redisPortOf(at)}`)) ?? assert.fail("no server has the index");
  }

  /** Waits until each replica uses all three Redis servers. */
  async untilAllVote(): Promise<void> {
    for (const at of THREE) {
      const allVote = async () => (await this.redisSeenBy(at)).every(({ reachable, voting }) => reachable && voting);
      assert(
        await until({ pauseMs: 500, msMax: 60_000 }, allVote),
        `${this.addresses[at]} lacks a Redis server that is back`,
      );
    }
  }

  private async redisSeenBy(at: number) {
    const client = new SafefileClient({ address: this.addresses[at]! });
    return (await client.call(AdminService.method.getReport, {}).finally(() => client.close())).redis;
  }

  /** Waits until each replica takes changes. */
  async untilHealthy(): Promise<void> {
    for (const address of this.addresses) {
      const client = new SafefileClient({ address });
      const takesChanges = () =>
        client.health().then(
          (health) => health.takesChanges ?? health.serving,
          () => false,
        );
      const isHealthy = await until({ pauseMs: 100, msMax: 60_000 }, takesChanges);
      client.close();
      assert(isHealthy, `${address} takes no changes, although all parts are back`);
    }
  }

  /** A client of all replicas, which begins with the one at `first`. */
  connect(first = 0): SafefileClient {
    const client = new SafefileClient({ addresses: THREE.map((at) => this.addresses[(first + at) % THREE.length]!) });
    this.cleanup.defer(() => client.close());
    return client;
  }
}
