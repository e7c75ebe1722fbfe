import type { Redis } from "ioredis";
import type { Connect } from "./connecting.js";

/**
 * Knows the open connections of a replica to Redis. When an address leads to another server, the former one may go on
 * answering the connections that it has. They must all move, or leases, index and watches would use different servers.
 */
export class Connections {
  private readonly open = new Map<Redis, { readonly url: string; readonly sinceMs: number }>();

  constructor(private readonly inner: Connect) {}

  readonly connect: Connect = (url, options) => {
    const client = this.inner(url, options);
    client.on("connect", () => this.open.set(client, { url, sinceMs: performance.now() }));
    client.on("close", () => this.open.delete(client));
    return client;
  };

  /** Makes the connections to `url` anew that are older than `timeMs`, by the monotonic clock. */
  renew(url: string, timeMs: number): void {
    for (const [client, each] of this.open) if (each.url === url && each.sinceMs < timeMs) client.stream.destroy();
  }
}
