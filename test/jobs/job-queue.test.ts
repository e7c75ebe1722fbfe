import assert from "node:assert/strict";
import { test } from "node:test";
import { QUOTAS } from "../../services/admission/quotas.js";
import type { Permit } from "../../services/admission/shares.js";
import { JobQueue, type JobTurn } from "../../services/jobs/job-queue.js";

/** A job's name begins with the letter of its lane. */
function queueOf(restoresMax: number) {
  const queue = new JobQueue("restores", { restoresMax });
  const turns = new Map<string, JobTurn>();
  const running = () => [...turns].flatMap(([name, { granted }]) => (granted.aborted ? name : [])).join(" ");
  const enter = (names: string, isUrgent = false): string => {
    for (const name of names.split(" ")) turns.set(name, queue.enter(name.replace(/\d/g, ""), isUrgent));
    return running();
  };
  const leave = (name: string): string => {
    turns.get(name)?.leave();
    turns.delete(name);
    return running();
  };
  return { queue, enter, leave };
}

test("an identity runs half of the jobs, and a free slot goes to the one that runs the fewest", () => {
  const { queue, enter, leave } = queueOf(4);
  assert.equal(enter("a1 a2 a3 a4"), "a1 a2");
  assert.equal(enter("b1 b2 b3 c1 c2"), "a1 a2 b1 b2");
  assert.equal(leave("a1"), "a2 b1 b2 c1");
  assert.equal(leave("b1"), "a2 a3 b2 c1", "of equals, the one that was served longest ago");
  assert.equal(leave("a2"), "a3 b2 b3 c1");
  assert.equal(leave("a4"), "a3 b2 b3 c1", "a job that leaves while it waits frees no slot");
  for (const name of ["a3", "b2", "b3", "c1", "c2"]) leave(name);
  assert.deepEqual([queue.running, queue.sizeOf("a")], [0, 0]);
});

test("anonymous callers use all slots, and an urgent job is the next of its lane", () => {
  const { enter, leave } = queueOf(2);
  assert.equal(enter("1 2 3"), "1 2");
  enter("4 5", true);
  assert.equal(leave("1"), "2 4");
  enter("a1");
  assert.equal(leave("2"), "4 a1");
  assert.equal(leave("4"), "5 a1");
});

test("I14: the queue has a limit, of which one identity gets half", () => {
  const { queue } = queueOf(2);
  const fill = (identity: string): number => {
    for (let count = 0; ; count++)
      try {
        queue.admit({ identity } as Permit, identity);
        queue.enter(identity, false);
      } catch (error) {
        assert.match(String(error), /wait for their turn/);
        return count;
      }
  };
  const half = QUOTAS.waitingJobs.limit / 2;
  assert.deepEqual(["a", "b", "c"].map(fill), [1 + half, 1 + half, 0]);
});
