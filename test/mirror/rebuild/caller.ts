import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type SafefileClient, SafefileError } from "@safefile/client";

const PAUSE_MS = 100;
/** So many numbered files exist at once. */
const KEPT = 3;
/** Above `inlineBytesMax`, so that some contents are objects. */
const LARGE_REPEATS = 20_000;

const isTransaction = (number: number): boolean => number % 2 === 0;
const contentOf = (number: number): Buffer => Buffer.from(`${number} `.repeat(number % 10 === 4 ? LARGE_REPEATS : 1));

/**
 * Makes numbered changes in a directory of its own, each after the answer to the one before, through the replicas in
 * turn. Odd ones write one file. Even ones are transactions, and the first of each life of the volume is a large one.
 * So the number of the last change tells what every file must hold.
 */
export class Caller {
  /** The last change that the volume is known to have. */
  private number = 0;
  /** By the number of a change, since the last rebuild. */
  private readonly times = new Map<number, { readonly begunMs: number; acknowledgedMs?: number }>();

  constructor(private readonly directory: string) {}

  async run(clients: readonly SafefileClient[], signal: AbortSignal): Promise<void> {
    for (let turn = 0; !signal.aborted; await sleep(Math.random() * 2 * PAUSE_MS)) {
      const number = this.number + 1;
      const requestId = randomUUID();
      const times: { begunMs: number; acknowledgedMs?: number } = { begunMs: Date.now() };
      this.times.set(number, times);
      for (;;) {
        try {
          await this.change(clients[turn++ % clients.length]!, number, { requestId, signal });
          break;
        } catch (error) {
          if (signal.aborted) return;
          if (!(error instanceof SafefileError) || error.reason === "INTERNAL") throw error;
          await sleep(PAUSE_MS);
        }
      }
      // An answer from a volume that is being deleted promises nothing.
      if (signal.aborted) return;
      times.acknowledgedMs = Date.now();
      this.number = number;
    }
  }

  private change(client: SafefileClient, number: number, options: { requestId: string; signal: AbortSignal }) {
    const data = contentOf(number);
    const at = (name: string | number) => `${this.directory}/${name}`;
    if (!isTransaction(number)) return client.write(at("single"), data, options);
    const steps = [
      ...[at("left"), at("deep/right"), at(number)].map((path) => ({ action: "write" as const, path, data })),
      ...(number > 2 * KEPT ? [{ action: "remove" as const, path: at(number - 2 * KEPT) }] : []),
    ];
    // More of them could invalidate every consistent cut on a slow machine, so that the mirror gets no state.
    const isLarge = number <= Math.min(...this.times.keys()) + 1;
    return isLarge ? client.changeTree(steps, options) : client.transaction(steps, options);
  }

  /**
   * Asserts that the rebuilt volume has the files of one change, and goes on from there. Returns when that change
   * began, and when the first that is lost was acknowledged.
   */
  resumeFrom(root: string): { begunMs: number; lostMs: number } {
    const cwd = path.join(root, this.directory);
    const names = globSync("**", { cwd, withFileTypes: true }).filter((entry) => entry.isFile());
    const files = new Map(
      names
        .map((entry) => path.join(entry.parentPath, entry.name))
        .map((name) => [path.relative(cwd, name), readFileSync(name)]),
    );
    const number = Math.max(0, ...[...files.values()].map((bytes) => Number.parseInt(bytes.toString(), 10)));
    assert.deepEqual(files, filesAfter(number), `${this.directory} is as after no change; its last is ${number}`);
    const first = Math.min(this.number + 1, ...this.times.keys());
    assert.ok(number >= first - 1, `${this.directory} lacks change ${first - 1}, which the volume began with`);
    const found = {
      begunMs: this.times.get(number)?.begunMs ?? 0,
      lostMs: this.times.get(number + 1)?.acknowledgedMs ?? Number.POSITIVE_INFINITY,
    };
    this.number = number;
    this.times.clear();
    return found;
  }

  get changes(): number {
    return this.number;
  }
}

function filesAfter(number: number): Map<string, Buffer> {
  const files = new Map<string, Buffer>();
  const even = number - (number % 2);
  if (number > 0) files.set("single", contentOf(isTransaction(number) ? number - 1 : number));
  if (even > 0) for (const name of ["left", "deep/right"]) files.set(name, contentOf(even));
  for (let each = even; each > Math.max(0, even - 2 * KEPT); each -= 2) files.set(String(each), contentOf(each));
  return files;
}
