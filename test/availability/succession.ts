import type { SafefileClient } from "@safefile/client";
import { until } from "../../services/model/async/waiting.js";
import type { Caller } from "./caller.js";
import { leaderOf, leadPaths, stand } from "./recipes.js";

const STEP = { pauseMs: 200, msMax: 60_000 };

/**
 * Kills or freezes the process of `leader`, which appends its fencing token to a file all the time. `successor` must
 * take over. A leader that wakes must stand again, and none of its old writes may follow one of the successor.
 */
export async function runSuccession(
  { leader, successor, reader }: { leader: Caller; successor: Caller; reader: SafefileClient },
  signal: "SIGKILL" | "SIGSTOP",
  ttlMs: number | undefined,
): Promise<void> {
  const { target } = leadPaths(leader);
  const tokens = async () => (await reader.readText(target)).text.split("\n").filter(Boolean).map(Number);
  const expect = async (what: string, isSo: () => Promise<boolean>): Promise<void> => {
    if (!(await until(STEP, isSo))) throw new Error(`${what}; the leader has noticed [${leader.noticed.failures}]`);
  };
  const hasTerms = (count: number) => async () => new Set(await tokens()).size >= count;
  const leadsBeforeRival = (owner: string) => async () => {
    const lock = await leaderOf(successor);
    return lock?.owner.name === owner && Boolean(lock.waiters);
  };

  await reader.write(target, "");
  const resignLeader = stand(leader, "leader", { pauseMs: 100, ttlMs });
  await expect("nobody leads", hasTerms(1));
  const resignSuccessor = stand(successor, "successor", { pauseMs: 100 });
  await expect("the successor does not stand", leadsBeforeRival("leader"));
  leader.driver.signal(signal);
  const failedMs = performance.now();
  await expect("the successor has not taken over", hasTerms(2));
  successor.notePause("succession", failedMs);
  if (signal === "SIGSTOP") {
    leader.driver.signal("SIGCONT");
    await expect("the deposed leader does not stand again", leadsBeforeRival("successor"));
  }
  if ((await resignSuccessor()) !== 1) successor.noticed.lostLocks += 1;
  if (signal === "SIGSTOP") {
    await expect("the deposed leader does not lead again", hasTerms(3));
    await resignLeader();
    successor.noticed.failures.push(...leader.noticed.failures);
  }
  const all = await tokens();
  if (all.some((token, at) => token < (all[at - 1] ?? 0)))
    successor.noticed.miscounts.push(`a deposed leader has written after its successor: ${all}`);
}
