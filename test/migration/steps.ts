import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Fault } from "../faults/fault.js";
import { type Replica, type ReplicaOptions, startReplica } from "../support/replica.js";

const STOPS: Fault = { do: "stop", at: 1 };
const STEPS_MS_MAX = 600_000;

/** Whether all threads have stopped, so that no call is under way. */
function hasStopped(pid: number): boolean {
  try {
    const isStopped = (thread: string | number) => readFileSync(`/proc/${pid}/task/${thread}/stat`).includes(") T ");
    return isStopped(pid) && readdirSync(`/proc/${pid}/task`).every(isStopped);
  } catch {
    // A thread has just ended.
    return false;
  }
}

/**
 * Starts a replica that stands still after each call that changes its volume, and calls `atStep` then. The volume is as
 * a kill at that moment would leave it. When `atStep` returns true, the replica is killed.
 */
export async function stepThrough(options: ReplicaOptions, atStep: () => boolean): Promise<void> {
  const spawned = Promise.withResolvers<Pick<Replica, "pid" | "logs">>();
  const kill = new AbortController();
  const env = {
    // Each thread is looked at for each step.
    UV_THREADPOOL_SIZE: "4",
    NODE_OPTIONS: `--import ${new URL("../faults/injector.js", import.meta.url).href}`,
    SAFEFILE_TEST_FAULT: JSON.stringify(STOPS),
  };
  let hasEnded = false;
  const ended = startReplica({ ...options, env, readyMsMax: STEPS_MS_MAX, kill: kill.signal, onSpawn: spawned.resolve })
    .then(({ exited }) => exited)
    .catch(() => undefined)
    .finally(() => (hasEnded = true));
  const { pid, logs } = await spawned.promise;
  try {
    for (const endMs = Date.now() + STEPS_MS_MAX; ; await sleep(2)) {
      if (hasEnded || Date.now() > endMs) throw new Error(`The replica did not reach the last step:\n${logs()}`);
      if (!hasStopped(pid)) continue;
      if (atStep()) return;
      process.kill(pid, "SIGCONT");
    }
  } finally {
    kill.abort();
    await ended;
  }
}

/** Equal for two volumes with the same names and bytes. */
export const digestOf = (volume: string): string =>
  execFileSync("sh", ["-c", "{ find . ! -type f; find . -type f -exec cksum {} +; } | sort | sha256sum"], {
    cwd: volume,
    encoding: "utf8",
  });
