/** Kills one process after another during the same deploy. Each recovers the volume, and gets a step further. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import path from "node:path";
import type { Redis } from "../support/redis.js";
import { flush } from "../support/world.js";
import type { Stop } from "./stops.js";

const VICTIM = path.join(import.meta.dirname, "victim.js");

/** What a process does once it has recovered the volume. */
export interface Order {
  readonly root: string;
  readonly volumeKind: "local" | "network";
  readonly redisUrl: string;
  readonly tasks: readonly ("prepare" | "check" | "retry" | "deploy")[];
  readonly killAt?: string;
}

/** Runs a process with a Redis that has lost everything. Returns which tree its check has found. */
async function live(redis: Redis, order: Omit<Order, "redisUrl">): Promise<string> {
  await flush(redis);
  const values = [VICTIM, JSON.stringify({ ...order, redisUrl: redis.url })];
  const { error, found } = await new Promise<{ error: (Error & { signal?: unknown }) | null; found: string }>((end) =>
    execFile(process.execPath, values, (error, found) => end({ error, found })),
  );
  if (error && !(order.killAt && error.signal === "SIGKILL")) throw error;
  assert(error || !order.killAt, `the step ${order.killAt} did not come`);
  return found;
}

export interface Location {
  /** Where each host has the volume. The processes take them in turn. */
  readonly roots: readonly string[];
  readonly volumeKind: Order["volumeKind"];
  /**
   * Recovers a copy of the volume, and tells which tree it has. Without it, the kills of the publication share the
   * check at the end.
   */
  checkCopy?(): Promise<string>;
}

/** Only a kill before the commit makes the next process stage the files again. `say` gets a line for each kill. */
export async function killAtEachStop(
  redis: Redis,
  place: Location,
  stops: readonly Stop[],
  say: (line: string) => void,
): Promise<void> {
  const { roots, volumeKind } = place;
  let lives = 0;
  const next = (order: Pick<Order, "tasks" | "killAt">) =>
    live(redis, { root: roots[lives++ % roots.length] as string, volumeKind, ...order });
  let hasCommitted = false;
  for (const { name, outcome } of stops) {
    if (hasCommitted) await next({ tasks: [], killAt: name });
    else if (lives === 0) await next({ tasks: ["prepare", "deploy"], killAt: name });
    else assert.equal(await next({ tasks: ["check", "deploy"], killAt: name }), "old", `before ${name}`);
    say(`killed at ${name}`);
    hasCommitted = outcome !== "old";
    if (hasCommitted && place.checkCopy && name !== stops.at(-1)?.name)
      assert.equal(await place.checkCopy(), "new", name);
  }
  assert.equal(await next({ tasks: ["check", "retry"] }), hasCommitted ? "new" : "old");
}
