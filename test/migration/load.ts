import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import type { SafefileClient } from "@safefile/client";
import { listOf } from "../history/packs/fixture.js";
import { until } from "../support/eventually.js";

/** The last one is too large for a journal. */
const SIZES = [100, 4_096, 300, 90_000];

interface Write {
  readonly path: string;
  readonly requestId: string;
  readonly bytes: Buffer;
  readonly revision: bigint;
  readonly operationId: string;
}

/** A writer for each client, which writes its own files and a shared one until it is stopped or a call fails. */
export class Load {
  readonly acknowledged: Write[] = [];
  readonly failures: unknown[] = [];
  /** The longest call, and the longest time in which no call was answered. */
  callMsMax = 0;
  pauseMsMax = 0;
  private answeredMs: number | undefined;
  private isOver = false;
  private readonly writers: Promise<unknown>[];

  constructor(clients: readonly SafefileClient[]) {
    this.writers = clients.map((client, at) => this.write(client, at).catch((error) => this.failures.push(error)));
  }

  private async write(client: SafefileClient, writer: number): Promise<void> {
    for (let n = 0; !this.isOver; n++) {
      const path = n % 5 === 0 ? "load/shared" : `load/${writer}/${n % 7}`;
      const [requestId, bytes] = [`${writer}-${n}`, randomBytes(SIZES[n % SIZES.length]!)];
      const startMs = performance.now();
      const { revision, operationId } = await client.write(path, bytes, { requestId });
      this.acknowledged.push({ path, requestId, bytes, operationId, revision: revision!.revision });
      const nowMs = performance.now();
      this.callMsMax = Math.max(this.callMsMax, nowMs - startMs);
      this.pauseMsMax = Math.max(this.pauseMsMax, nowMs - (this.answeredMs ?? nowMs));
      this.answeredMs = nowMs;
    }
  }

  /** Waits for so many more acknowledged writes. */
  async goesOn(writes: number): Promise<void> {
    const goal = this.acknowledged.length + writes;
    await until(() => this.failures.length > 0 || this.acknowledged.length >= goal);
    assert.deepEqual(this.failures, []);
  }

  forgetTimes(): void {
    this.callMsMax = this.pauseMsMax = 0;
  }

  async stop(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.writers);
  }
}

/** Each write is its revision and is not made again, and each file is its newest revision and takes the next. */
export async function assertKept(client: SafefileClient, volume: string, writes: readonly Write[]): Promise<void> {
  for (const { path, requestId, bytes, revision, operationId } of writes) {
    assert(bytes.equals((await client.readRevision(path, revision)).bytes), `revision ${revision} of ${path}`);
    assert.equal((await client.write(path, bytes, { requestId })).operationId, operationId, `${requestId} ran again`);
  }
  for (const path of new Set(writes.map((each) => each.path))) {
    const numbers = (await listOf(client.revisions(path))).map(({ revision }) => Number(revision));
    assert.equal(numbers[0], numbers.length, `${path} has the revisions ${numbers}`);
    assert(readFileSync(`${volume}/${path}`).equals((await client.readRevision(path, numbers.length)).bytes), path);
    assert.equal((await client.write(path, "next")).revision?.revision, BigInt(numbers.length + 1), path);
  }
}
