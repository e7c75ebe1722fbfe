import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { SafefileClient } from "@safefile/client";
import { Redis } from "ioredis";
import type { Rng } from "../../test/locks/leases/rng.js";
import type { Cleanup } from "../../test/support/cleanup.js";
import { startRedis } from "../../test/support/redis.js";
import { credentialsOf, type Keys, writeGuards } from "./guards.js";
import { Member, type MemberOptions } from "./member.js";
import type { Kill, Usage } from "./recording.js";
import { environmentOf, type Settings, workerNamesOf } from "./settings.js";
import { storeSizeOf } from "./store-size.js";

/** Two replicas are killed again and again. The third one never is, so it shows whether memory stays flat. */
export const MEMBERS = ["killed-1", "killed-2", "steady"] as const;
const MORTAL = 2;
/** How many logs of killed replicas are kept. The newest ones stay. */
const DEAD_LOGS_MAX = 8;
const MiB = 2 ** 20;

/** Replicas on one volume, with one Redis that syncs every write. */
export class Cluster {
  /** One client per replica, which may do everything. */
  readonly clients: readonly SafefileClient[];
  /** Rejects when a replica ends by itself. */
  readonly failed: Promise<never>;
  readonly volume: string;
  readonly mirrorUrl: string | undefined;
  private deaths = 0;
  private readonly dead: (readonly [name: string, logs: string])[] = [];

  private constructor(
    private readonly members: readonly Member[],
    private readonly redis: Redis,
    private readonly options: MemberOptions,
    /** Undefined if the replicas have no guards. */
    readonly keys: Keys | undefined,
  ) {
    this.volume = options.volume;
    this.mirrorUrl = options.env.SAFEFILE_MIRROR_URL;
    this.clients = this.clientsOf("admin");
    this.failed = Promise.race(members.map((member) => member.failed));
    this.failed.catch(() => undefined);
  }

  /** Keeps the volume, the data of Redis, any mirror and the files of any guards in `base`. */
  static async start(cleanup: Cleanup, base: string, settings: Settings): Promise<Cluster> {
    const volume = path.join(base, "volume");
    const dir = path.join(base, "redis");
    for (const directory of [volume, dir]) await mkdir(directory);
    const guards = settings.isProduction ? await writeGuards(cleanup, base, workerNamesOf(settings)) : undefined;
    const env: Record<string, string> = { ...environmentOf(settings), ...guards?.env };
    if (Number.isFinite(settings.mirrorMs)) {
      await mkdir(path.join(base, "mirror"));
      env.SAFEFILE_MIRROR_URL = pathToFileURL(path.join(base, "mirror")).href;
    }
    const { url } = await startRedis({ cleanup, appendonly: true, dir });
    const redis = new Redis(url);
    cleanup.defer(() => redis.disconnect());
    const options = { cleanup, volume, redis: url, env };
    const members: Member[] = [];
    for (const name of MEMBERS) members.push(await Member.start(name, options));
    return new Cluster(members, redis, options, guards?.keys);
  }

  get addresses(): readonly string[] {
    return this.members.map(({ address }) => address);
  }

  /** One client per replica. Their callers turn to another replica when one is dead. */
  clientsOf(subject: string, lifeSeconds?: number): SafefileClient[] {
    const options = { ...credentialsOf(this.keys, subject, lifeSeconds), retry: { attemptsMax: 5 } };
    const clients = this.addresses.map((address) => new SafefileClient({ ...options, address }));
    this.options.cleanup.defer(() => clients.map((client) => client.close()));
    return clients;
  }

  /** Starts a replica with default settings for another volume. */
  async serve(volume: string): Promise<SafefileClient> {
    const { address } = await Member.start("rebuilt", { ...this.options, volume, env: {} });
    const client = new SafefileClient({ address });
    this.options.cleanup.defer(() => client.close());
    return client;
  }

  /** The highest resident size of each member so far, in MiB. */
  async highestMb(): Promise<number[]> {
    await Promise.all(this.members.map((member) => member.usage()));
    return this.members.map(({ highestBytes }) => highestBytes / MiB);
  }

  async usage(atMs: number): Promise<Usage> {
    const usages = await Promise.all(this.members.map((member) => member.usage()));
    const used = Number(/^used_memory:(\d+)/m.exec(await this.redis.info("memory"))?.[1]);
    return {
      atMs,
      residentMb: usages.map((usage) => usage && usage.residentBytes / MiB),
      descriptors: usages.map((usage) => usage?.descriptors),
      redisMb: used / MiB,
      ...(await storeSizeOf(this.volume)),
    };
  }

  /** Kills a random replica at a random moment in the middle of each period, and starts it again at once. */
  async killAll(rng: Rng, periodMs: number, untilMs: number, now: () => number, killed: (kill: Kill) => void) {
    for (let period = 0; (period + 1) * periodMs <= untilMs; period++) {
      await sleep(Math.max(0, (period + 0.1 + 0.8 * (rng.below(1_000) / 1_000)) * periodMs - now()));
      const member = this.members[rng.below(MORTAL)] as Member;
      const atMs = now();
      this.deaths += 1;
      this.dead.push([`${member.name}-death-${this.deaths}`, await member.kill()]);
      if (this.dead.length > DEAD_LOGS_MAX) this.dead.shift();
      await member.start();
      killed({ atMs, member: member.name, downMs: now() - atMs });
    }
  }

  /** Writes the logs of all replicas, including killed ones, to `directory`. */
  async keepLogs(directory: string): Promise<void> {
    const living = this.members.map((member) => [member.name, member.logs()] as const);
    for (const [name, logs] of [...living, ...this.dead]) await writeFile(path.join(directory, `${name}.log`), logs);
  }
}
