import type { Redis } from "ioredis";
import { IndexUnavailableError, RedisFailure, redisServer } from "../../errors/index.js";
import { AutoPipeline } from "../../redis/auto-pipeline.js";
import { type Connect, failingFast } from "../../redis/connecting.js";
import { RedisErrors, reconnectToPrimary } from "../../redis/errors.js";
import type { Script } from "./scripts.js";

/** The connection of the index to Redis, and the names of its keys. */
export class IndexConnection {
  redis!: Redis;
  readonly prefix: string;
  /** Incremented on each connect and detach. A changed value tells callers that Redis may have lost recent writes. */
  connections = 0;
  /**
   * Whether a failed index is expected back soon, on this server or another. `Placement` sets this flag. While it is
   * true, `Index` retries failed reads.
   */
  expectsRecovery = false;
  private gathering!: AutoPipeline;
  private errors!: RedisErrors;
  private isDetached = false;
  private isClosed = false;

  constructor(
    public url: string,
    volumeId: string,
    private readonly commandTimeoutMs: number,
    private readonly onError: (error: Error) => void,
    private readonly connect: Connect,
  ) {
    this.prefix = `safefile:{${volumeId}}:`;
    this.attach(url);
  }

  /** Disconnects. Commands in flight fail, and so do all new commands until `attach` is called. */
  detach(): void {
    if (this.isDetached) return;
    this.isDetached = true;
    this.connections += 1;
    this.disconnect();
    // Destroy the socket, because a frozen server would never complete an orderly close.
    this.redis.stream?.destroy();
  }

  attach(url: string): void {
    if (this.isClosed) return;
    this.url = url;
    this.isDetached = false;
    this.redis = this.open(this.commandTimeoutMs);
    this.gathering = new AutoPipeline(this.redis);
    this.errors = new RedisErrors(redisServer(url), this.redis, this.onError);
    this.redis.on("connect", () => {
      this.connections += 1;
    });
  }

  /** Opens a second connection, for blocking commands such as XREAD BLOCK. The caller must close it. */
  openAnother(commandTimeoutMs: number): Redis {
    const redis = this.open(commandTimeoutMs);
    new RedisErrors(redisServer(this.url), redis, this.onError);
    return redis;
  }

  private open(commandTimeout: number): Redis {
    return this.connect(this.url, { ...failingFast(commandTimeout), reconnectOnError: reconnectToPrimary() });
  }

  readonly key = (name: string): string => this.prefix + name;

  /** Runs `call`, and turns any failure of Redis into INDEX_UNAVAILABLE. */
  async ask<T>(call: (redis: Redis, key: (name: string) => string) => Promise<T>): Promise<T> {
    if (this.isDetached) throw new IndexUnavailableError(new RedisFailure(redisServer(this.url), "CLOSED"));
    try {
      return await call(this.redis, this.key);
    } catch (error) {
      if (error instanceof IndexUnavailableError) throw error;
      const failure = this.errors.of(error);
      this.errors.reportFailure(failure);
      throw new IndexUnavailableError(failure);
    }
  }

  carryOut(script: Script, ...args: (string | number | Buffer)[]): Promise<unknown> {
    return this.ask(() => this.gathering.evaluate(script.sha1, script.text, this.prefix, args));
  }

  async connected(): Promise<void> {
    if (this.redis.status !== "ready") await new Promise<void>((resolve) => this.redis.once("ready", resolve));
  }

  close(): void {
    this.isClosed = true;
    this.disconnect();
  }

  private disconnect(): void {
    this.redis.removeAllListeners("error").on("error", () => undefined);
    this.redis.disconnect();
  }
}
