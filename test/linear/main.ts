/**
 * `make linear`: records histories and judges them. RUNS (1) is their number, MINUTES (1) the length of each, CALLERS
 * (10), PATHS (6), KILL_SECONDS (6) the time between two kills. All are kept in .tools/histories, with a picture of
 * each that is not linearizable.
 */
import { mkdir } from "node:fs/promises";
import { enterOwnNetwork } from "../availability/network.js";
import { Cleanup } from "../support/cleanup.js";
import { recordFailover } from "./failover.js";
import { Judge } from "./judge.js";
import { record } from "./record.js";

const number = (name: string, normal: number): number => Number(process.env[name] || normal);
const recording = {
  seconds: number("MINUTES", 1) * 60,
  callers: number("CALLERS", 10),
  paths: number("PATHS", 6),
  killSeconds: number("KILL_SECONDS", 6),
};
const runs = number("RUNS", 1);
const isFailover = process.env.FAILOVER === "1";
const KEPT = ".tools/histories";
const JUDGE_SECONDS_MAX = 300;

const say = (line: string) => process.stdout.write(`${line}\n`);

/** Records one history. Returns whether the answers to all callers and watchers are consistent. */
async function run(judge: Judge, number: number): Promise<boolean> {
  const cleanup = new Cleanup();
  try {
    const { history, kills, warmed, failures, misheard, gaps, transfers } = await (isFailover
      ? recordFailover
      : record)(cleanup, recording);
    const name = `${KEPT}/${new Date().toISOString().replaceAll(":", "")}`;
    await history.save(`${name}.jsonl`);
    const verdict = judge.judge(history, { seconds: JUDGE_SECONDS_MAX, picture: `${name}.html` });
    const failed = [...failures].map(([reason, count]) => `${count} ${reason}`).join(", ") || "none";
    const { length } = history.calls;
    say(
      `run ${number}: ${length} calls, ${history.grouped} changes joined a group, ${kills} ${isFailover ? "events" : "kills"}, ${warmed} times cold and hot again, failed: ${failed}; ${verdict.isLinearizable ? "linearizable" : `NOT linearizable: ${name}.jsonl`}; watcher: ${gaps} gaps, ${misheard.length} paths misheard`,
    );
    if (!verdict.isLinearizable) say(verdict.reasons);
    say(`${transfers.summary}: ${transfers.problems.length > 0 ? "WRONG" : "linearizable, with one total"}`);
    for (const problem of [...misheard, ...transfers.problems]) say(problem);
    return verdict.isLinearizable && misheard.length === 0 && transfers.problems.length === 0;
  } finally {
    await cleanup.end();
  }
}

const judge = Judge.build();
if (typeof judge === "string") {
  process.stderr.write(`${judge}\n`);
  process.exit(1);
}
if (isFailover) enterOwnNetwork();
await mkdir(KEPT, { recursive: true });
let bad = 0;
for (let number = 1; number <= runs; number++) if (!(await run(judge, number))) bad += 1;
say(`${runs} histories, ${bad} with answers that cannot be`);
process.exit(bad > 0 ? 1 : 0);
