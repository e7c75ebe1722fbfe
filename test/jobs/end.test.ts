/** Only its runner knows how far a job has come since the last entry of its log, so the final entry is repeated. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { JobsDependencies } from "../../services/jobs/dependencies.js";
import type { JobLogEntry, JobRequest } from "../../services/jobs/job.js";
import { type Recorder, SupersededError } from "../../services/jobs/recorder.js";
import { Runner } from "../../services/jobs/runner.js";

class Immediate extends Runner<JobRequest, JobLogEntry> {
  protected attempt = async () => "SUCCEEDED" as const;
  protected summary = () => ({});
}

/** Runs a job whose log fails with each of `failures` in turn. */
async function endWith(...failures: Error[]) {
  const seen = { states: [] as unknown[], warnings: [] as unknown[], error: undefined as unknown };
  const parts = {
    incarnation: { id: "here" },
    jobs: { kind: { noun: "job" }, isCancelled: async () => false },
    warn: (_what: string, _id: string, cause: unknown) => seen.warnings.push(cause),
  } as unknown as JobsDependencies<JobRequest, JobLogEntry>;
  const recorder = {
    job: { id: "one" },
    status: { runner: "here", fruitless: 0 },
    flush: async (_change: unknown, { state }: { state: string }) => {
      if (failures.length > 0) throw failures.shift();
      seen.states.push(state);
    },
  } as unknown as Recorder<JobRequest, JobLogEntry>;
  await new Immediate(parts, recorder, new AbortController().signal).run().catch((error: unknown) => {
    seen.error = error;
  });
  return seen;
}

const [first, second, third] = [new Error("first"), new Error("second"), new Error("third")];

test("a final entry that fails is written again, with a warning", async () => {
  assert.deepEqual(await endWith(first), { states: ["SUCCEEDED"], warnings: [first], error: undefined });
});

test("a log that keeps failing leaves the job to be resumed", async () => {
  assert.deepEqual(await endWith(first, second, third), { states: [], warnings: [first, second], error: third });
});

test("a runner that was superseded writes no further entry", async () => {
  const superseded = new SupersededError();
  assert.deepEqual(await endWith(superseded), { states: [], warnings: [], error: superseded });
});
