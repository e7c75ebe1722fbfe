import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type { SafefileClient } from "@safefile/client";
import type { Cleanup } from "../../test/support/cleanup.js";
import { startRedis } from "../../test/support/redis.js";
import { startReplica } from "../../test/support/replica.js";
import { tempVolume } from "../../test/support/volume.js";
import { connect } from "../../test/support/world.js";
import { CALLS, type CallName } from "./calls.js";
import { Tree } from "./tree.js";

export const WRITERS = 2;
export const WRITE_PAUSE_MS = 20;
/** Far above each wait that the service limits itself. The calls of maintenance would wait for an hour. */
const CALL_MS_MAX = 120_000;

export interface Placed {
  readonly name: CallName;
  /** 0 is the oldest replica, which does the background work. */
  readonly replica: number;
  readonly delayMs?: number;
}

export interface Timed {
  /** From the start of the first call to the end of the last. */
  readonly ms: number;
  readonly eachMs: readonly number[];
  readonly slowestWriteMs: number;
  readonly failures: readonly string[];
}

/** A volume with a mirror, and replicas with the default settings. No client repeats a call. */
export class Site {
  #trees = 0;

  private constructor(
    private readonly volume: string,
    private readonly clients: readonly SafefileClient[],
  ) {}

  static async start(cleanup: Cleanup, replicaCount: number): Promise<Site> {
    const [volume, mirror, redis] = await Promise.all([
      tempVolume(cleanup),
      tempVolume(cleanup),
      startRedis({ cleanup }),
    ]);
    const env = { SAFEFILE_MIRROR_URL: pathToFileURL(mirror).href };
    const clients: SafefileClient[] = [];
    while (clients.length < replicaCount)
      clients.push(connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url], env })).client);
    await clients[0]!.waitForMirror();
    return new Site(volume, clients);
  }

  /** Runs the calls together, each on a new tree, beside writers, and judges them afterwards. */
  async time(calls: readonly Placed[]): Promise<Timed> {
    const failures: string[] = [];
    const failed = (who: string) => (error: Error) => void failures.push(`${who}: ${error.message}`);
    const runs = await Promise.all(calls.map((call) => CALLS[call.name](this.#treeFor(call))));

    const over = new AbortController();
    const writers = Array.from({ length: WRITERS }, (_, at) => this.#write(at, over.signal).catch(failed("a writer")));
    const startMs = performance.now();
    const ended = await Promise.all(
      calls.map(async ({ name, delayMs = 0 }, at) => {
        await sleep(delayMs);
        const fromMs = performance.now();
        const late = sleep(CALL_MS_MAX, undefined, { signal: over.signal }).then(() => assert.fail("it has not ended"));
        const judge = await Promise.race([runs[at]!(), late]).catch(failed(name));
        return { name, judge, ms: performance.now() - fromMs };
      }),
    );
    const ms = performance.now() - startMs;
    over.abort();
    const slowestWriteMs = Math.max(...(await Promise.all(writers)).map((each) => each ?? 0));

    for (const { name, judge } of ended) await judge?.().catch(failed(name));
    return { ms, eachMs: ended.map((each) => each.ms), slowestWriteMs, failures };
  }

  #treeFor({ name, replica }: Placed): Tree {
    return new Tree(this.clients[replica]!, this.volume, `${name.replace(" ", "-")}/${++this.#trees}`);
  }

  /** Overwrites a file of its own until `over`. Returns the time of its slowest write. */
  async #write(writer: number, over: AbortSignal): Promise<number> {
    const client = this.clients[writer % this.clients.length]!;
    const path = `writers/${writer}`;
    let slowestMs = 0;
    let text = "";
    do {
      const fromMs = performance.now();
      text = `${fromMs}`;
      await client.write(path, text);
      slowestMs = Math.max(slowestMs, performance.now() - fromMs);
      await sleep(WRITE_PAUSE_MS);
    } while (!over.aborted);
    assert.equal((await client.readText(path)).text, text);
    return slowestMs;
  }
}
