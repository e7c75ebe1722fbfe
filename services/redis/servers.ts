import { setTimeout as sleep } from "node:timers/promises";
import type { Redis } from "ioredis";
import {
  IndexUnavailableError,
  LockUnavailableError,
  RedisFailure,
  redisServer,
  type SafeOperationError,
} from "../errors/index.js";
import type { Connect } from "./connecting.js";
import { examine, isEvicting, RedisSettingError, settingsOf } from "./examination.js";

const RETRY_MS = 500;

/** A server, and a connection that only reads its settings. */
interface Watched {
  readonly url: string;
  readonly client: Redis;
  isEvicting: boolean;
}

export interface ServersLimits {
  readonly redisUrls: readonly string[];
  readonly indexUrl: string;
  readonly timeoutMs: number;
}

/**
 * Checks the Redis servers of a replica before it starts, and their settings as long as it runs. A lock server that may
 * evict any key loses its vote. Changes are refused while the server of the index may do so, or so many lock servers
 * that no majority is left.
 */
export class Servers {
  private readonly watched = new Map<string, Watched>();

  constructor(
    private readonly limits: ServersLimits,
    private readonly volumeId: string,
    private readonly onError: (error: Error) => void,
    private readonly connect: Connect,
  ) {
    const { redisUrls, indexUrl, timeoutMs } = limits;
    for (const url of new Set([indexUrl, ...redisUrls])) {
      const client = connect(url, {
        commandTimeout: timeoutMs,
        enableOfflineQueue: false,
        maxRetriesPerRequest: 0,
        autoResendUnfulfilledCommands: false,
        retryStrategy: (attempt) => Math.min(50 * attempt, 1000),
      });
      client.on("error", () => undefined); // the connections that do the work report errors
      this.watched.set(url, { url, client, isEvicting: false });
    }
  }

  /**
   * Resolves once the server of the index and a majority of the lock servers can be used. Throws RedisSettingError when
   * an operator has to change something on any of them; waits for what may pass by itself.
   */
  async usable(): Promise<void> {
    const { indexUrl, redisUrls, timeoutMs } = this.limits;
    const examined = new Set<string>();
    const reported = new Set<string>();
    for (;;) {
      const left = [...this.watched.keys()].filter((url) => !examined.has(url));
      const answers = await Promise.allSettled(left.map((url) => examine(url, this.volumeId, timeoutMs, this.connect)));
      for (const [at, answer] of answers.entries()) {
        if (answer.status === "fulfilled") examined.add(left[at] as string);
        else if (answer.reason instanceof RedisSettingError) throw answer.reason;
        else if (!reported.has(String(answer.reason))) {
          reported.add(String(answer.reason));
          this.onError(answer.reason as Error);
        }
      }
      const voters = redisUrls.filter((url) => examined.has(url)).length;
      if (examined.has(indexUrl) && voters > redisUrls.length / 2) return;
      await sleep(RETRY_MS);
    }
  }

  /** How many milliseconds one of the servers takes to answer. Throws when it does not. */
  async ping(url: string): Promise<number> {
    const startMs = performance.now();
    await this.watched.get(url)!.client.ping();
    return performance.now() - startMs;
  }

  /** Reads the settings of all servers again, since operators may change them at any time. */
  async look(): Promise<void> {
    await Promise.all([...this.watched.values()].map((each) => this.lookAt(each)));
  }

  private async lookAt(each: Watched): Promise<void> {
    const info = await each.client.info().catch(() => undefined);
    if (info === undefined) return; // a server that does not answer cannot give wrong answers
    const { policy, isReplica } = settingsOf(info);
    // After a failover the address leads to another server, whose settings count.
    if (isReplica) {
      each.client.disconnect(true);
      return;
    }
    const wasEvicting = each.isEvicting;
    each.isEvicting = isEvicting(policy);
    if (!each.isEvicting) return;
    if (!wasEvicting) this.onError(new RedisFailure(redisServer(each.url), "EVICTS"));
    await this.takeVote(each.client).catch(() => undefined); // the next look tries again
  }

  /** Takes the vote of a lock server, as after a restart: it may have evicted leases. */
  private async takeVote(client: Redis): Promise<void> {
    const prefix = `safefile:{${this.volumeId}}:lock:`;
    await client.del(`${prefix}ready`, `${prefix}since`);
  }

  /** The error with which changes are refused because of a server's settings; undefined when they are allowed. */
  get refusal(): SafeOperationError | undefined {
    const { indexUrl, redisUrls } = this.limits;
    const evicting = new Set([...this.watched.values()].filter((each) => each.isEvicting).map(({ url }) => url));
    const failureOf = (url: string): RedisFailure => new RedisFailure(redisServer(url), "EVICTS");
    if (evicting.has(indexUrl)) return new IndexUnavailableError(failureOf(indexUrl));
    const lost = redisUrls.filter((url) => evicting.has(url));
    if (lost.length < redisUrls.length / 2) return undefined;
    return new LockUnavailableError({ path: "" }, failureOf(lost[0] as string));
  }

  close(): void {
    for (const { client } of this.watched.values()) client.disconnect();
  }
}
