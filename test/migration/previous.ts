import assert from "node:assert/strict";
import { releasedVersion } from "../redis/first-version.js";
import type { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { type Replica, type ReplicaOptions, startReplica } from "../support/replica.js";

export const WAITING = "waiting until the replicas of the earlier release have stopped";

/** The last release of an earlier format. `modules` of its repository are compiled with it. */
export const previousRelease = async (cleanup: Cleanup, ...modules: string[]): Promise<string> =>
  (await releasedVersion(cleanup, "0.8.0", modules)) ?? assert.fail("version 0.8.0 is built from the git history");

/** Starts a replica of this version beside an old one, and resolves when its log says that it waits. */
export async function startWaiting(options: ReplicaOptions) {
  const spawned = Promise.withResolvers<Pick<Replica, "pid" | "logs">>();
  const ready = startReplica({ ...options, onSpawn: spawned.resolve });
  const starting = await spawned.promise;
  let hasEnded = false;
  const end = () => (hasEnded = true);
  ready.then(end, end);
  await until(() => hasEnded || starting.logs().includes(WAITING));
  assert(!hasEnded, `The replica did not wait:\n${starting.logs()}`);
  return { ...starting, ready };
}
