import type { Redis } from "ioredis";
import { type RedisFailure, redisServer } from "../errors/index.js";
import { waitFor } from "../model/async/waiting.js";
import { RedisErrors } from "./errors.js";

/** How long a round waits for a server that has failed before, so that a frozen one does not delay every round. */
const FAILING_WAIT_MS = 100;

/** `sinceMs` is when the server began to fail, by the monotonic clock. */
export type Verdict =
  | { readonly latencyMs: number; readonly failure?: undefined }
  | { readonly latencyMs?: undefined; readonly failure: RedisFailure; readonly sinceMs: number };

interface Judged {
  readonly client: Redis;
  readonly errors: RedisErrors;
  verdict?: Verdict;
}

/**
 * A replica's one verdict on each Redis server: it works if it takes a write in time. A server that is full, cannot
 * save, or has been demoted still answers reads. The place of the index, health, outages, incidents and metrics all
 * follow this verdict.
 */
export class Verdicts {
  private readonly servers = new Map<string, Judged>();

  /** The commands of `clients`, which has one for each URL, must fail fast. `prefix` begins the volume's keys. */
  constructor(
    clients: Iterable<readonly [string, Redis]>,
    private readonly prefix: string,
  ) {
    for (const [url, client] of clients)
      this.servers.set(url, { client, errors: new RedisErrors(redisServer(url), client, () => undefined) });
  }

  get urls(): string[] {
    return [...this.servers.keys()];
  }

  /** Undefined before the first round. */
  of(url: string): Verdict | undefined {
    return this.servers.get(url)?.verdict;
  }

  works(url: string): boolean {
    return this.of(url)?.latencyMs !== undefined;
  }

  /** Judges all servers anew. */
  async renew(): Promise<void> {
    const round = [...this.servers.values()].map((each) =>
      each.verdict?.failure ? waitFor(this.judge(each), FAILING_WAIT_MS) : this.judge(each),
    );
    await Promise.all(round);
  }

  private async judge(server: Judged): Promise<void> {
    const askedMs = performance.now();
    try {
      // Redis refuses this like any write. But the key never exists, so there is nothing to save or to replicate.
      await server.client.set(`${this.prefix}probe`, "", "PX", 1, "XX");
      server.verdict = { latencyMs: performance.now() - askedMs };
    } catch (error) {
      const sinceMs = server.verdict?.failure ? server.verdict.sinceMs : performance.now();
      server.verdict = { failure: server.errors.of(error), sinceMs };
    }
  }
}
