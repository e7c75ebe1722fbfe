/** Fails each call that an RPC makes to the volume or to Redis, as SQLite's tests of I/O errors do. */
import assert from "node:assert/strict";
import { after, describe, type TestContext, test } from "node:test";
import { RPC_TABLE, type RpcName } from "../../../services/access/rpc-table.js";
import { Cleanup } from "../../support/cleanup.js";
import { eventually } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { type Call, mayEndReplica, REDIS, suits } from "../fault.js";
import type { Scenario } from "./scenario.js";
import { SCENARIOS } from "./scenarios.js";
import { Subject } from "./subject.js";
import { type Failure, type Result, Trial } from "./trial.js";

type Choice = (all: Failure[]) => Failure[];

export const RPCS = Object.keys(RPC_TABLE) as RpcName[];

/** Much of a sweep is waiting for the replica's own retries, so several run at once. */
const SWEEPS_AT_ONCE = 4;
/** Some RPCs make more calls in a larger volume, which shifts their numbers. So a new volume follows so many scenes. */
const SCENES_MAX = 100;
const PROBLEMS_MAX = 10;
const SWEEP_MS_MAX = 3 * 3_600_000;

const cleanup = Cleanup.of({ after });
const redis = await startRedis({ cleanup });
/** The replicas that can serve another RPC. */
const idle: Subject[] = [];

/** Each call fails once, and for good. A command to Redis also loses its reply. A flush fails only once (I10). */
function failuresAt(call: Call, index: number, calls: readonly Call[]): Failure[] {
  const once: Failure = { do: "fail", at: index + 1, code: "EIO", carriedOut: false, lasting: false };
  if (mayEndReplica(call)) {
    // The fault waits for this call from halfway after the last one of its name, in case that the numbers shift.
    const previous = calls.slice(0, index).findLastIndex(({ name }) => name === call.name);
    return suits(once, call) ? [{ ...once, at: Math.ceil((previous + index) / 2) + 1, only: call.name }] : [];
  }
  const spared = { ...once, sparesReplica: true, ...(call.name === REDIS && { only: REDIS }) };
  return [spared, { ...spared, lasting: true }, ...(call.name === REDIS ? [{ ...spared, carriedOut: true }] : [])];
}

/** Sweeps each of `rpcs` with the failures that `choose` takes from all its possible ones. */
export function testSweep(rpcs: readonly RpcName[], choose: Choice): void {
  test("the injector sees node:fs, native calls, those of worker threads, and Redis", async () => {
    const subject = await Subject.start(cleanup, redis, {});
    const scene = subject.newScene();
    await subject.victim.arm({ do: "count", at: 0 });
    await eventually(() => scene.write(scene.file, "one"));
    await eventually(() => scene.call("GetStatus", { path: scene.tree }));
    const seen = new Set((await subject.victim.disarm()).calls.map(({ name }) => name));
    for (const name of ["rename", "openat2", "statx", "getdents", REDIS]) assert(seen.has(name), name);
    idle.push(subject);
  });
  describe("a failed call gives an error or the usual answer", {
    concurrency: SWEEPS_AT_ONCE,
    timeout: SWEEP_MS_MAX,
  }, () => {
    for (const rpc of rpcs) test(rpc, { timeout: SWEEP_MS_MAX }, (t) => sweep(t, rpc, choose));
  });
}

async function sweep(t: TestContext, rpc: RpcName, choose: Choice): Promise<void> {
  const scenario = SCENARIOS[rpc] as Scenario<RpcName>;
  // The calls of a long task grow with the volume, so it gets a new one.
  const shares = !RPC_TABLE[rpc].task && !scenario.settings && !scenario.hasMirror && !scenario.endsReplica;
  let trial = new Trial(rpc, scenario, (shares && idle.pop()) || (await Subject.start(cleanup, redis, scenario)));
  await trial.rehearse();
  const { calls } = trial;
  const results: Record<Result, number> = { usual: 0, error: 0, admitted: 0, exit: 0, missed: 0 };
  const problems: string[] = [];
  for (const [at, failure] of choose(calls.flatMap(failuresAt)).entries()) {
    if (problems.length >= PROBLEMS_MAX) break;
    const hasGrown = !scenario.isRepeatable && (at + 1) % SCENES_MAX === 0;
    if (hasGrown || trial.subject.exit || scenario.endsReplica) {
      await trial.subject.end();
      trial = new Trial(rpc, scenario, await Subject.start(cleanup, redis, scenario));
      if (!scenario.endsReplica) await trial.rehearse();
    }
    try {
      results[await trial.run(failure)] += 1;
    } catch (error) {
      const [call] = trial.failed;
      const how = failure.lasting ? "for good" : failure.carriedOut ? "after its work" : "once";
      problems.push(`call ${failure.at} (${call?.name} ${call?.at}) fails ${how}: ${(error as Error).message}`);
    }
  }
  t.diagnostic(`${rpc}: ${calls.length} calls, ${JSON.stringify(results)}`);
  assert(problems.length === 0, problems.join("\n\n"));
  await trial.conclude();
  if (shares && !trial.subject.mayExit) idle.push(trial.subject);
  else await trial.subject.end();
}
