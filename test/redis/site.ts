import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { isReason, RestoreState, type SafefileClient } from "@safefile/client";
import type { Redis as RedisClient } from "ioredis";
import type { Cleanup } from "../support/cleanup.js";
import { type Redis, redisClient } from "../support/redis.js";
import { type Replica, type ReplicaOptions, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

export const POLICIES = ["volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"] as const;

/** Starts a replica with a long time limit, because several replicas start at once on a slow machine. */
export const begin = (options: ReplicaOptions): Promise<Replica> => startReplica({ readyMsMax: 160_000, ...options });

/** Two replicas with what a Redis that loses keys might break: a removed tree, a repeated request and a client lock. */
export class Site {
  private operation = "";
  private lockId = "";
  private rounds = 0;

  private constructor(
    readonly volume: string,
    readonly client: SafefileClient,
    readonly other: SafefileClient,
    readonly redis: RedisClient,
  ) {}

  /** Each check uses the other replica, so that it does not test what the first one remembers. */
  static async start(cleanup: Cleanup, redis: Redis, adminUrl = redis.url): Promise<Site> {
    const volume = await tempVolume(cleanup);
    const config = { volumeLeaseMs: 0, leaseKeepMs: 0, heartbeatMs: 200 };
    const replicas = await Promise.all([1, 2].map(() => begin({ cleanup, volume, redis: [redis.url], config })));
    const [one, two] = replicas.map((replica) => connect(cleanup, replica).client) as [SafefileClient, SafefileClient];
    const client = redisClient(cleanup, adminUrl);
    return new Site(volume, one, two, client);
  }

  /** Makes a tree and removes it, appends with a request id, and takes a lock. */
  async prepare(): Promise<void> {
    this.rounds += 1;
    for (const name of ["a", "b/c", "b/d"])
      await withRetries(() => this.client.write(`tree/${name}`, Buffer.from(name)));
    const { result } = await this.client.append("log.txt", Buffer.from("line\n"), { requestId: this.requestId });
    this.operation = result?.operationId ?? "";
    for (const name of ["a", "b/c", "b/d"]) await this.client.remove(`tree/${name}`);
    const lock = await this.client.locks.acquire({ path: "locked", subtree: true }, { ttlMs: 60_000 });
    this.lockId = lock.lockId;
    // Redis is updated only after the callers have their answers.
    const [key = ""] = await this.redis.keys("safefile:*}:paths");
    while ((await this.redis.zcard(key)) < 4) await new Promise((resolve) => setTimeout(resolve, 10));
    await new Promise((resolve) => setTimeout(resolve, 100));
  }

  /** How many files a restore of the whole tree brings back. A restore that fails is started again. */
  private async restored(): Promise<bigint> {
    for (const untilMs = performance.now() + 60_000; ; ) {
      const options = { tree: true, asOf: { operation: this.operation } };
      const { restoreId } = await withRetries(() => this.other.startRestore("tree", options));
      for await (const { event } of this.other.watchRestore(restoreId)) {
        if (event.case !== "progress" || event.value.state === RestoreState.RUNNING) continue;
        if (event.value.state === RestoreState.SUCCEEDED) return event.value.filesRestored;
        assert.ok(performance.now() < untilMs, `the restore ended as ${RestoreState[event.value.state]}`);
      }
    }
  }

  private get requestId(): string {
    return `pay-${this.rounds}`;
  }

  /** Fails when the loss has changed an answer, or when a request was executed twice. */
  async check(what: string): Promise<void> {
    const { client, other } = this;
    const again = await withRetries(() =>
      other.append("log.txt", Buffer.from("line\n"), { requestId: this.requestId }),
    );
    assert.equal(again.result?.operationId, this.operation, `${what}: the repeated append was another one`);
    const lines = (await readFile(path.join(this.volume, "log.txt"), "utf8")).split("\n").length - 1;
    assert.equal(lines, this.rounds, `${what}: lines of ${this.rounds} appends`);

    for (const each of [client, other])
      for (const spec of [{ path: "locked", subtree: true }, { path: "locked/below" }])
        await assert.rejects(
          withRetries(() => each.locks.acquire(spec, { lockWaitMs: 0 })),
          (error) => isReason(error, "LOCK_TIMEOUT"),
          `${what}: two have the lock`,
        );
    await client.locks.renew(this.lockId, { ttlMs: 60_000 });

    assert.equal(await this.restored(), 3n, `${what}: files restored`);
    await client.locks.release(this.lockId);
  }
}

/** Repeats a call while the index is being rebuilt, which INDEX_UNAVAILABLE announces rightly. */
export async function withRetries<T>(call: () => Promise<T>): Promise<T> {
  for (const untilMs = performance.now() + 60_000; ; ) {
    try {
      return await call();
    } catch (error) {
      if (!isReason(error, "INDEX_UNAVAILABLE") || performance.now() > untilMs) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}
