import assert from "node:assert/strict";
import { once } from "node:events";
import { readdir, rm } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface, type Interface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient } from "@safefile/client";
import { Redis as Client } from "ioredis";
import { Cleanup } from "../support/cleanup.js";
import { endLeases } from "../support/leases.js";
import { ordinaryTemp } from "../support/ordinary-user.js";
import { type Redis, startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import type { Fault, Reach, State } from "./fault.js";

/**
 * With these settings no replica is declared dead for its silence, and no lease expires. So everything that ends was
 * ended by a fault.
 */
const SETTINGS = {
  incarnationDeadMs: 600_000,
  leaseMs: 60_000,
  wakeUpMsMax: 20,
  journalGrowBytes: 65_536,
  segmentBytesMax: 1_048_576,
};
export const SETTLE_MS_MAX = 30_000;
const SURVIVOR = { ...SETTINGS, heartbeatMs: 50 };
/** Heartbeats of a victim would be counted among the calls of its operation. */
const VICTIM = { ...SETTINGS, heartbeatMs: 60_000 };

/** A replica whose file-system calls can be made to fail. */
export class Victim {
  private constructor(
    private readonly cleanup: Cleanup,
    readonly replica: Replica,
    readonly client: SafefileClient,
    private readonly socket: Socket,
    private readonly lines: Interface,
  ) {
    this.gone = once(lines, "close").then(() => Promise.reject(new Error("the victim is gone")));
    this.gone.catch(() => undefined);
  }

  private readonly gone: Promise<never>;

  static async start(
    volume: string,
    redis: Redis,
    config: Readonly<Record<string, unknown>>,
    reach: Reach = "commits",
  ): Promise<Victim> {
    const cleanup = new Cleanup();
    try {
      const directory = await temporary(cleanup, "victim");
      const at = path.join(directory, "injector.sock");
      const replica = await startReplica({
        cleanup,
        volume,
        redis: [redis.url],
        config: { ...VICTIM, ...config },
        env: {
          NODE_OPTIONS: `--import ${new URL("./injector.js", import.meta.url).href}`,
          SAFEFILE_TEST_INJECTOR: at,
          SAFEFILE_TEST_INJECTOR_REACH: reach,
          SAFEFILE_LOG_LEVEL: "info",
        },
      });
      const socket = connect(at).on("error", () => undefined);
      cleanup.defer(() => socket.destroy());
      await once(socket, "connect");
      const client = cleanup.closing(new SafefileClient({ address: replica.address, retry: { attemptsMax: 1 } }));
      return new Victim(cleanup, replica, client, socket, createInterface({ input: socket }));
    } catch (error) {
      await cleanup.end();
      throw error;
    }
  }

  /** Starts to count calls, and lets `fault` happen at one of them. */
  async arm(fault: Fault): Promise<void> {
    await this.ask({ arm: fault });
  }

  /** Stops, and returns what happened since `arm`. */
  async disarm(): Promise<State> {
    return this.ask({ disarm: true });
  }

  /** How often the armed fault has happened so far. */
  async hits(): Promise<number> {
    return this.ask({ hits: true });
  }

  private async ask<T>(request: unknown): Promise<T> {
    const answer = once(this.lines, "line");
    answer.catch(() => undefined);
    this.socket.write(`${JSON.stringify(request)}\n`);
    const [line] = (await Promise.race([answer, this.gone])) as string[];
    return JSON.parse(line as string) as T;
  }

  end(): Promise<void> {
    return this.cleanup.end();
  }
}

/** A volume with one lasting replica, the survivor, and others that come and go, the victims. */
export class Site {
  private constructor(
    readonly volume: string,
    readonly redis: Redis,
    readonly survivor: SafefileClient,
    /** The survivor's process. */
    readonly replica: Replica,
    private readonly leases: Client,
  ) {}

  static async start(cleanup: Cleanup, directory?: string): Promise<Site> {
    const volume = directory ?? (await tempVolume(cleanup));
    const redis = await startRedis({ cleanup });
    const replica = await startReplica({ cleanup, volume, redis: [redis.url], config: SURVIVOR });
    const client = cleanup.closing(new SafefileClient({ address: replica.address }));
    const leases = new Client(redis.url);
    cleanup.defer(() => leases.disconnect());
    return new Site(volume, redis, client, replica, leases);
  }

  /** Ends every lease at once, as time would. Only the order among waiting operations may depend on leases. */
  async endLeases(): Promise<void> {
    await endLeases(this.leases);
  }

  /** I7: resolves when the survivor has ended the incarnation of a dead victim. */
  async ended({ replica: { incarnation } }: Victim): Promise<void> {
    await this.endLeases();
    const untilMs = performance.now() + SETTLE_MS_MAX;
    while ((await readdir(this.control("incarnations"))).includes(incarnation)) {
      assert(performance.now() < untilMs, `I7: nobody has ended ${incarnation} in ${SETTLE_MS_MAX} ms`);
      await sleep(5);
    }
  }

  victim(config: Readonly<Record<string, unknown>> = {}): Promise<Victim> {
    return Victim.start(this.volume, this.redis, config);
  }

  /** The path of a name in `.safefile/`. */
  control(name: string): string {
    return path.join(this.volume, ".safefile", name);
  }
}

async function temporary(cleanup: Cleanup, what: string): Promise<string> {
  const directory = ordinaryTemp(path.join(tmpdir(), `safefile-${what}-`));
  cleanup.defer(() => rm(directory, { recursive: true, force: true, maxRetries: 3 }));
  return directory;
}
