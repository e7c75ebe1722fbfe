import type { Redis } from "ioredis";

/**
 * Sends the Redis commands of one event loop turn in a single socket write. This saves system calls, both here and at
 * the server.
 */
export class AutoPipeline {
  private isUnderWay = false;

  constructor(private readonly client: Redis) {}

  /** Runs a Lua script, which gets `key` as its only key. Its text is sent only to a server that lacks it. */
  async evaluate(sha1: string, text: string, key: string, args: (string | number | Buffer)[]): Promise<unknown> {
    this.begin();
    try {
      return await this.client.evalsha(sha1, 1, key, ...args);
    } catch (error) {
      if (!(error instanceof Error && error.message.startsWith("NOSCRIPT"))) throw error;
      return await this.client.eval(text, 1, key, ...args);
    }
  }

  private begin(): void {
    const { stream } = this.client;
    if (this.isUnderWay || !stream?.cork) return;
    this.isUnderWay = true;
    stream.cork();
    // Each request arrives in a callback of its own, so `nextTick` would send their commands one by one.
    setImmediate(() => {
      this.isUnderWay = false;
      stream.uncork();
    });
  }
}
