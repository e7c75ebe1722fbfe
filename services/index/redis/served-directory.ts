import { hash } from "node:crypto";
import { within } from "../../model/async/waiting.js";
import type { Connect } from "../../redis/connecting.js";
import { IndexConnection } from "./connection.js";

/** How long a connection may take. A start asks before its recovery, which must not depend on Redis. */
const CONNECT_MS_MAX = 2_000;

/**
 * The key in Redis that names the volume which was last served under one name from one directory. An empty directory
 * has no volume id, so the key has a hash tag of its own. In a cluster it may lie on another node than the volume's
 * keys, and so each call makes its own connection. All methods throw INDEX_UNAVAILABLE.
 */
export class ServedDirectory {
  private readonly tag: string;

  constructor(
    volumeName: string,
    absolutePath: string,
    private readonly commandTimeoutMs: number,
    private readonly connectFor: (tag: string) => Connect,
  ) {
    this.tag = `directory-${hash("sha256", JSON.stringify([volumeName, absolutePath])).slice(0, 32)}`;
  }

  async volumeIdAt(url: string): Promise<string | undefined> {
    return (await this.ask(url, (redis, key) => redis.get(key("volume")))) ?? undefined;
  }

  async record(url: string, volumeId: string): Promise<void> {
    await this.ask(url, (redis, key) => redis.set(key("volume"), volumeId));
  }

  private async ask(url: string, call: Parameters<typeof IndexConnection.prototype.ask<string | null>>[0]) {
    const failed = Promise.withResolvers<void>();
    const line = new IndexConnection(
      url,
      this.tag,
      this.commandTimeoutMs,
      () => failed.resolve(),
      this.connectFor(this.tag),
    );
    try {
      await within(CONNECT_MS_MAX, Promise.race([failed.promise, line.connected()])).catch(() => undefined);
      // Without a connection the command fails at once, with the cause.
      return await line.ask(call);
    } finally {
      line.close();
    }
  }
}
