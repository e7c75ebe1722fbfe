import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileClient, SafefileError } from "@safefile/client";
import type { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { begin } from "./site.js";

/** The refusals that a failover may cause. None of them has changed anything. */
const PASSING = ["LOCK_UNAVAILABLE", "INDEX_UNAVAILABLE", "LOCK_TIMEOUT", "LOCK_LOST", "LOCK_FENCED", "OVERLOADED"];
/** The pause between two changes of one caller, which leaves the machine to the servers. */
const PAUSE_MS = 20;

/** Two replicas, with callers that append numbered lines and callers that count under a lock. */
export class Load {
  /** The reasons and words of Redis with which calls were refused. */
  readonly refusals = new Set<string>();
  /** The same for appends, which allow a long wait. */
  readonly appendRefusals = new Set<string>();
  /** The operation of each acknowledged append, by its request id, which is also its line. */
  private readonly appended = new Map<string, string>();
  private counted = 0;
  private isOver = false;
  private failure: unknown;
  private readonly callers: Promise<void>[];

  private constructor(
    private readonly volume: string,
    readonly clients: readonly [SafefileClient, SafefileClient],
  ) {
    const steps = [0, 1].flatMap((at) => [(turn: number) => this.append(at, turn), () => this.count(at)]);
    this.callers = steps.map(async (step) => {
      try {
        for (let turn = 0; !this.isOver; turn++) await step(turn).then(() => sleep(PAUSE_MS));
      } catch (error) {
        this.failure ??= error;
      }
    });
  }

  static async start(cleanup: Cleanup, url: string): Promise<Load> {
    const volume = await tempVolume(cleanup);
    const config = { leaseMs: 1_500, heartbeatMs: 200 };
    const replicas = await Promise.all([1, 2].map(() => begin({ cleanup, volume, redis: [url], config })));
    const clients = replicas.map((replica) => connect(cleanup, replica).client) as [SafefileClient, SafefileClient];
    await clients[0].write("counter", Buffer.from("0"));
    const load = new Load(volume, clients);
    cleanup.defer(() => void Object.assign(load, { isOver: true }));
    return load;
  }

  /** Repeats a call, through one replica after the other, until it is not refused for a passing reason. */
  async repeated<T>(first: number, call: (client: SafefileClient) => Promise<T>): Promise<T> {
    for (let at = first, lateMs = performance.now() + 60_000; ; at++) {
      try {
        return await call(this.clients[at % 2] as SafefileClient);
      } catch (error) {
        if (!this.passes(error) || performance.now() > lateMs) throw error;
        await sleep(PAUSE_MS);
      }
    }
  }

  private passes(error: unknown, refusals = this.refusals): boolean {
    if (!(error instanceof SafefileError && PASSING.includes(error.reason ?? ""))) return false;
    refusals.add(`${error.reason} ${/\(([A-Z_]+)\)/.exec(error.message)?.[1] ?? ""}`.trim());
    return true;
  }

  private async appendOnce(first: number, requestId: string): Promise<string> {
    const line = Buffer.from(`${requestId}\n`);
    const { result } = await this.repeated(first, (client) =>
      client.append("lines", line, { requestId, lockWaitMs: 60_000 }).catch((error: unknown) => {
        this.passes(error, this.appendRefusals);
        throw error;
      }),
    );
    return result?.operationId ?? "";
  }

  private async append(at: number, turn: number): Promise<void> {
    const requestId = `line-${at}-${turn}`;
    this.appended.set(requestId, await this.appendOnce(at, requestId));
  }

  /** Reads, adds one and writes, with nothing but the lock against the other caller. Two holders would lose a count. */
  private async count(at: number): Promise<void> {
    const spec = { ttlMs: 2_000, lockWaitMs: 500 };
    const { lockId } = await this.repeated(at, (client) => client.locks.acquire({ path: "counter" }, spec));
    try {
      const next = Number(await readFile(path.join(this.volume, "counter"), "utf8")) + 1;
      await this.clients[1 - at]?.write("counter", Buffer.from(String(next)), { lockId, lockWaitMs: 500 });
      this.counted += 1;
    } catch (error) {
      if (!this.passes(error)) throw error;
    }
    await this.repeated(at, (client) => client.locks.release(lockId));
  }

  /** Waits until both kinds of caller have got on. */
  async goesOn(): Promise<void> {
    const appended = this.appended.size;
    const counted = this.counted;
    await until("changes go on", () => {
      if (this.failure) throw this.failure;
      return this.appended.size >= appended + 10 && this.counted >= counted + 3;
    });
  }

  /** Fails unless the lock on `name` keeps the callers of both replicas out. */
  async assertLocked(name: string): Promise<void> {
    // Changes go on through one replica while the other still looks for the new primary.
    for (const client of this.clients)
      await this.repeated(0, () =>
        client.write(name, Buffer.from("x"), { lockWaitMs: 0 }).then(
          () => assert.fail(`${name} is not locked`),
          (error: unknown) => {
            if (!isReason(error, "LOCK_TIMEOUT")) throw error;
          },
        ),
      );
  }

  /** Ends the load, repeats each request, and finds each acknowledged change exactly once. */
  async check(): Promise<void> {
    await this.goesOn();
    this.isOver = true;
    await Promise.all(this.callers);
    if (this.failure) throw this.failure;
    for (const [at, [requestId, operation]] of [...this.appended].entries())
      assert.equal(await this.appendOnce(at, requestId), operation, `${requestId} was made again`);
    const lines = (await readFile(path.join(this.volume, "lines"), "utf8")).trimEnd().split("\n");
    assert.deepEqual(lines.sort(), [...this.appended.keys()].sort());
    assert.equal(await readFile(path.join(this.volume, "counter"), "utf8"), String(this.counted));
  }
}
