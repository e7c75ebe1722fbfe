import assert from "node:assert/strict";
import test from "node:test";
import { availabilityOf, type JudgedReplica } from "../../services/monitoring/report/availability.js";

type State = JudgedReplica["state"];

/** A run from `startMs` to `seenMs`, whose last report had the state `reported`. */
function run(host: string, startMs: number, seenMs: number, state: State, reported: State = "SERVING"): JudgedReplica {
  const status = { host, address: `${host}:1`, version: "", state: reported, startMs, timeMs: seenMs, journalBytes: 0 };
  return { incarnation: `${host}${startMs}`, status, state, seenMs, isSilent: false };
}
const serving = (host: string, startMs: number) => run(host, startMs, 100, "SERVING");
const stopped = (host: string, seenMs: number) => run(host, 0, seenMs, "STOPPED", "STOPPED");
const DEAD = run("a", 0, 10, "DEAD");

const CASES: Record<string, [replicas: JudgedReplica[], missing: string[]]> = {
  "a replica that ran before a death is no replacement": [[DEAD, serving("b", 5)], ["a0"]],
  "a replacement may have a new address": [[DEAD, serving("b", 11)], []],
  "a restart replaces the run at its own address": [[DEAD, run("b", 0, 20, "DEAD"), serving("a", 30)], ["b0"]],
  "the restart of a healthy replica hides no death": [[DEAD, stopped("b", 20), serving("c", 30)], ["a0"]],
  "an earlier stop does not take the replacement": [[DEAD, stopped("b", 5), serving("c", 30)], []],
  "a crash loop is one outage": [[DEAD, run("a", 11, 12, "DEAD"), run("a", 13, 14, "DEAD")], ["a13"]],
  "a failed start changes nothing": [[DEAD, run("b", 11, 12, "DEAD", "RECOVERING")], ["a0"]],
  "a replica that was told to stop is not missed": [[stopped("a", 5), run("b", 0, 9, "DEAD", "DRAINING")], []],
  "a replacement that stops in order retires a dead replica": [[DEAD, run("b", 11, 12, "STOPPED", "STOPPED")], []],
};

for (const [name, [replicas, missing]] of Object.entries(CASES))
  test(name, () => {
    const found = availabilityOf(replicas).outages.map(({ incarnation }) => incarnation);
    assert.deepEqual(found, missing);
  });

test("a replica before 0.5.0 is named by its host and incarnation", () => {
  const { outages } = availabilityOf([{ ...DEAD, status: { ...DEAD.status, address: undefined } }]);
  assert.match(outages[0]!.message, /^Replica a\/a0 is dead/);
});
